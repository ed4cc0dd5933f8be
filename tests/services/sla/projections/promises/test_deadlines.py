"""First-response deadlines: due, at risk, met, missed, late."""

from __future__ import annotations

from datetime import date

import pytest

from garant import events
from garant.terms import BUILT_IN, HolidayHours
from services.sla.projections.engine.tickets import Tickets
from tests.services.sla.kit.story import Story, cancelled, changed, instant, published, reasons, started
from tests.services.sla.kit.support_story import (
    answered,
    classified,
    opened,
    severity,
    subscribed,
    summarize,
    support_with,
    withdrawn,
)

FRIDAY = "2026-11-20"
SEVERITIES = ("down", "serious", "moderate", "limited")
ROWS = {
    # received at: due by severity, on cloud and on premises
    "2026-11-20 16:00": (
        ("2026-11-20 17:00", "2026-11-23 11:00", "2026-11-23 16:00", "2026-11-24 16:00"),
        ("2026-11-23 11:00", "2026-11-23 16:00", "2026-11-24 16:00", "2026-11-25 16:00"),
    ),
    "2026-11-20 16:30": (
        ("2026-11-23 08:30", "2026-11-23 11:30", "2026-11-23 16:30", "2026-11-24 16:30"),
        ("2026-11-23 11:30", "2026-11-23 16:30", "2026-11-24 16:30", "2026-11-25 16:30"),
    ),
    "2026-11-20 17:00": (
        ("2026-11-23 09:00", "2026-11-23 12:00", "2026-11-23 17:00", "2026-11-24 17:00"),
        ("2026-11-23 12:00", "2026-11-23 17:00", "2026-11-24 17:00", "2026-11-25 17:00"),
    ),
    "2026-11-21 11:00": (  # Saturday
        ("2026-11-23 09:00", "2026-11-23 12:00", "2026-11-23 17:00", "2026-11-24 17:00"),
        ("2026-11-23 12:00", "2026-11-23 17:00", "2026-11-24 17:00", "2026-11-25 17:00"),
    ),
    "2027-03-26 16:30": (  # the Friday before summer time
        ("2027-03-29 08:30", "2027-03-29 11:30", "2027-03-29 16:30", "2027-03-30 16:30"),
        ("2027-03-29 11:30", "2027-03-29 16:30", "2027-03-30 16:30", "2027-03-31 16:30"),
    ),
    "2026-12-25 10:00": (  # a holiday, a Friday
        ("2026-12-28 09:00", "2026-12-28 12:00", "2026-12-28 17:00", "2026-12-29 17:00"),
        ("2026-12-28 12:00", "2026-12-28 17:00", "2026-12-29 17:00", "2026-12-30 17:00"),
    ),
    "2026-12-24 11:30": (  # a half-day until 12:00, the holiday after it
        ("2026-12-28 08:30", "2026-12-28 11:30", "2026-12-28 16:30", "2026-12-29 16:30"),
        ("2026-12-28 11:30", "2026-12-28 16:30", "2026-12-29 16:30", "2026-12-30 16:30"),
    ),
}
HOLIDAYS = (date(2026, 12, 25), HolidayHours(date(2026, 12, 24), (("08:00", "12:00"),)))


@pytest.mark.parametrize("deployment", ["cloud", "on-premises"])
@pytest.mark.parametrize("received_at", ROWS)
def test_each_row_of_the_page(received_at: str, deployment: str) -> None:
    """Both tables, at the hours that are hard: closing time, the weekend, summer time, holidays."""
    story = Story().at("2026-11-01 00:00")
    story.record(published(support_with(holidays=HOLIDAYS)), started())
    story.record(changed("2026-11-02", deployment=deployment))
    story.at(received_at)
    due = ROWS[received_at][deployment == "on-premises"]
    for row, expected in zip(SEVERITIES, due, strict=True):
        (line,) = summarize(story.record(opened(received_at, row, ticket=row)))
        assert line.startswith(f"{row} due {expected}, ")


def test_an_answer_at_the_due_instant_is_in_time() -> None:
    story = subscribed().at("2026-11-20 16:00")
    assert summarize(story.record(opened("2026-11-20 16:00"))) == [
        "down due 2026-11-20 17:00, at risk 2026-11-20 16:45 (1)"
    ]
    assert summarize(story.pass_time("2026-11-20 16:45")) == ["at risk of 2026-11-20 17:00"]
    story.at("2026-11-20 17:00")
    assert summarize(story.record(answered("2026-11-20 17:00"))) == [
        "met 2026-11-20 17:00 at 2026-11-20 17:00"
    ]
    assert summarize(story.pass_time("2026-12-20 17:00")) == []


def test_a_deadline_is_missed_strictly_after_the_grace_time() -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"))
    story.pass_time("2026-11-20 09:45")
    assert summarize(story.pass_time("2026-11-20 10:05")) == []
    assert story.projection.next_due == instant("2026-11-20 10:05:00.001")
    assert summarize(story.pass_time("2026-11-20 10:05:00.001")) == ["missed 2026-11-20 10:00"]


def test_a_ticket_that_is_recorded_late_is_at_once_at_risk_and_missed() -> None:
    story = subscribed().at("2026-11-24 12:00")
    assert summarize(story.record(opened("2026-11-20 09:00"))) == [
        "down due 2026-11-20 10:00, at risk 2026-11-20 09:45 (1)",
        "at risk of 2026-11-20 10:00",
        "missed 2026-11-20 10:00",
    ]


def test_an_answer_in_time_that_is_recorded_late_turns_the_miss_into_met() -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"))
    story.pass_time("2026-11-20 12:00")
    assert summarize(story.record(answered("2026-11-20 09:59"))) == [
        "met 2026-11-20 10:00 at 2026-11-20 09:59"
    ]


def test_a_late_answer_is_late_by_open_time() -> None:
    """Due on Friday at 17:00, answered on Monday at 08:30: half an hour late."""
    story = subscribed().at("2026-11-20 16:00")
    story.record(opened("2026-11-20 16:00"))
    story.at("2026-11-23 08:30")
    assert summarize(story.record(answered("2026-11-23 08:30"))) == [
        "at risk of 2026-11-20 17:00",
        "missed 2026-11-20 17:00",
        "late for 2026-11-20 17:00 at 2026-11-23 08:30 by 30 min",
    ]


def test_of_several_answers_the_earliest_counts_in_whatever_order_they_are_recorded() -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"))
    story.at("2026-11-20 11:30")
    assert summarize(story.record(answered("2026-11-20 11:00")))[-1].startswith("late for")
    assert summarize(story.record(answered("2026-11-20 11:20"))) == []
    assert summarize(story.record(answered("2026-11-20 10:30"))) == [
        "late for 2026-11-20 10:00 at 2026-11-20 10:30 by 30 min"
    ]
    assert summarize(story.record(answered("2026-11-20 09:30"))) == [
        "met 2026-11-20 10:00 at 2026-11-20 09:30"
    ]
    assert summarize(story.record(answered("2026-11-20 09:20"))) == [
        "met 2026-11-20 10:00 at 2026-11-20 09:20"
    ]


@pytest.mark.parametrize(
    ("before", "after", "at", "due", "at_risk"),
    [
        # Raised: the change and an hour, at risk after three quarters of it.
        ("moderate", "down", "10:00", "2026-11-20 11:00", "2026-11-20 10:45"),
        # Raised too late to help; at the same instant the old deadline stays, with when it is at risk.
        ("serious", "down", "12:30", "2026-11-20 13:00", "2026-11-20 12:00"),
        ("serious", "down", "12:00", "2026-11-20 13:00", "2026-11-20 12:00"),
        ("serious", "down", "11:59:59.999", "2026-11-20 12:59:59.999", "2026-11-20 12:44:59.999"),
        # Lowered: it counts from the receipt, for a change up to the deadline.
        ("down", "moderate", "09:00", "2026-11-23 09:00", "2026-11-20 15:45"),
        ("down", "moderate", "10:00", "2026-11-23 09:00", "2026-11-20 15:45"),
        ("down", "moderate", "10:00:00.001", "2026-11-20 10:00", "2026-11-20 09:45"),
    ],
)
def test_a_higher_severity_never_moves_the_deadline_later_and_a_lower_one_never_earlier(
    before: str, after: str, at: str, due: str, at_risk: str
) -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00", before))
    changed = summarize(story.at(f"2026-11-20 {at}").record(severity(after, f"2026-11-20 {at}")))
    assert f"{after} due {due}, at risk {at_risk} (2)" in changed


def test_a_deadline_that_comes_back_is_at_risk_once() -> None:
    """Raised again with effect from the beginning, the first deadline is back and already over."""
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"))
    assert summarize(story.pass_time("2026-11-20 09:50")) == ["at risk of 2026-11-20 10:00"]
    story.at("2026-11-20 09:55").record(severity("serious", "2026-11-20 09:55"))
    assert summarize(story.pass_time("2026-11-20 12:00")) == ["at risk of 2026-11-20 13:00"]
    assert summarize(story.record(severity("down", "2026-11-20 09:00"))) == [
        "down due 2026-11-20 10:00, at risk 2026-11-20 09:45 (3)",
        "missed 2026-11-20 10:00",
    ]


def test_a_severity_change_after_the_deadline_does_not_move_it() -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00", "down"))
    story.pass_time("2026-11-20 10:02")
    assert summarize(story.record(severity("limited", "2026-11-20 10:01"))) == [
        "limited due 2026-11-20 10:00, at risk 2026-11-20 09:45 (2)"
    ]
    assert summarize(story.pass_time("2026-11-20 10:06")) == ["missed 2026-11-20 10:00"]


def test_the_same_severity_again_causes_no_event() -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00", "down"))
    assert summarize(story.record(severity("down", "2026-11-20 09:30"))) == []


def test_no_response_counts_after_a_withdrawal() -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"), withdrawn("2026-11-20 09:10"))
    assert summarize(story.pass_time("2026-11-30 09:00")) == []
    assert summarize(story.record(answered("2026-11-20 09:05"))) == []


def test_a_withdrawal_recorded_after_the_miss_does_not_undo_it() -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"))
    assert summarize(story.pass_time("2026-11-20 11:00"))[-1] == "missed 2026-11-20 10:00"
    assert summarize(story.record(withdrawn("2026-11-20 09:10"), answered("2026-11-20 09:05"))) == []


def test_closing_is_no_answer_and_reopening_starts_no_new_wait() -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"))
    closed = events.TicketClosed("A-1", "T-1", instant("2026-11-20 09:01"))
    reopened = events.TicketReopened("A-1", "T-1", instant("2026-11-20 09:02"))
    assert summarize(story.record(closed, reopened)) == []
    assert summarize(story.pass_time("2026-11-20 10:06"))[-1] == "missed 2026-11-20 10:00"
    assert summarize(story.record(reopened)) == []
    assert summarize(story.pass_time("2026-12-20 10:06")) == []


@pytest.mark.parametrize(
    ("received_at", "subscription"),
    [
        ("2026-11-20 09:00", None),
        ("2026-11-20 09:00", "S-9"),
        ("2026-11-20 09:00", "S-2"),  # someone else's
        ("2026-10-31 23:59", "S-1"),  # not begun
        ("2026-12-01 00:00", "S-1"),  # over
    ],
)
def test_a_ticket_without_an_active_subscription_is_accepted_and_uncovered(
    received_at: str, subscription: str | None
) -> None:
    story = subscribed()
    story.record(started("S-2", "A-2"), cancelled("2026-12-01"))
    story.at("2026-12-02 09:00")
    assert summarize(story.record(opened(received_at, subscription=subscription))) == ["uncovered T-1"]
    assert (
        summarize(story.record(severity("limited", received_at), answered(received_at), classified("bug")))
        == []
    )
    assert summarize(story.pass_time("2027-01-20 09:00")) == []


def test_the_terms_known_when_it_was_recorded_apply_to_a_ticket() -> None:
    """A holiday added after the due was given leaves it, also for a later change of the severity."""
    story = subscribed().at("2026-11-20 16:30")
    story.record(published(BUILT_IN, "first", "2026-11-20"))
    assert summarize(story.record(opened("2026-11-20 16:30", "limited")))[0].startswith(
        "limited due 2026-11-24 16:30"
    )
    story.record(published(support_with(holidays=(date(2026, 11, 23),)), "shut", "2026-11-20"))
    assert summarize(story.record(severity("moderate", "2026-11-20 16:30")))[0].startswith(
        "moderate due 2026-11-23 16:30"
    )
    (line,) = summarize(story.record(opened("2026-11-20 16:30", "moderate", ticket="T-2")))
    assert line.startswith("moderate due 2026-11-24 16:30")


@pytest.mark.parametrize(
    ("event", "reason"),
    [
        (answered("2026-11-20 09:00", ticket="T-9"), "ticket T-9 was never opened"),
        (answered("2026-11-20 09:00", account="A-2"), "ticket T-1 does not belong to account A-2"),
        (opened("2026-11-20 09:00", account="A-2"), "ticket T-1 was opened before"),
        (severity("down", "2026-11-20 09:00", ticket="T-9"), "ticket T-9 was never opened"),
        (withdrawn("2026-11-20 09:00", ticket="T-9"), "ticket T-9 was never opened"),
    ],
)
def test_what_is_invalid_is_rejected_with_a_reason(event: events.TicketEvent, reason: str) -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"))
    assert reasons(story.record(event)) == [reason]


@pytest.mark.parametrize("over", [answered("2026-11-20 09:30"), withdrawn("2026-11-20 09:30"), None])
def test_a_severity_change_after_a_response_a_withdrawal_or_a_miss_does_not_move_the_deadline(
    over: events.TicketEvent | None,
) -> None:
    story = subscribed().at("2026-11-20 09:00")
    story.record(opened("2026-11-20 09:00"), *([over] if over else []))
    story.pass_time("2026-11-20 11:00")
    assert summarize(story.record(severity("limited", "2026-11-20 09:35"))) == [
        "limited due 2026-11-20 10:00, at risk 2026-11-20 09:45 (2)"
    ]
    assert summarize(story.pass_time("2026-12-20 11:00")) == []


def test_coverage_is_that_known_when_the_ticket_is_recorded() -> None:
    story = subscribed().at("2026-11-20 09:00")
    assert summarize(story.record(opened("2026-11-20 09:00", subscription="S-2"))) == ["uncovered T-1"]
    story.record(started("S-2", starts_on="2026-11-01"))
    assert summarize(story.pass_time("2026-11-20 12:00")) == []


def test_the_deployment_is_that_of_the_day_of_receipt() -> None:
    story = subscribed().at("2026-11-20 00:00")
    story.record(changed("2026-11-20", deployment="on-premises"))
    story.at("2026-11-20 10:00")
    assert summarize(story.record(opened("2026-11-19 09:00", "down", ticket="a")))[0].startswith(
        "down due 2026-11-19 10:00"
    )
    assert summarize(story.record(opened("2026-11-20 09:00", "down", ticket="b")))[0].startswith(
        "down due 2026-11-20 13:00"
    )


def test_tickets_can_be_applied_to_a_history_without_timers() -> None:
    history = subscribed().projection.history
    (due,) = Tickets(history).apply(opened(f"{FRIDAY} 16:00"))
    assert due.due_at == history.tickets["T-1"].due_at == instant(f"{FRIDAY} 17:00")
