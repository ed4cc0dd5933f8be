"""Resolution deadlines, the next business day, and severities without a deadline. 20 November is a Friday."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace

from garant import events
from garant.terms import Allowances, FirstResponseTerms, Week
from tests.services.sla.kit.other_terms import promise, subscribed
from tests.services.sla.kit.story import instant, reasons
from tests.services.sla.kit.support_story import hours, local, opened, severity


def table(*allowances):
    return FirstResponseTerms(Allowances(*allowances), Allowances(*allowances))


def ticket(level, **support):
    support = {"first_response": table(*[None] * 4), "resolution": table("8h", "nbd", None, None), **support}
    story = subscribed(promise(uptime=None, support=hours(**support)))
    story.at("2026-11-20 16:00").record(replace(opened(story.now), severity=level))
    return story


def tell(story, when, event):
    return names(story.at(f"2026-11-{when}").record(event("A-1", "T-1", instant(story.now))))


def names(emitted):
    return [type(event).__name__ for event in emitted]


@pytest.mark.parametrize(
    ("level", "holidays", "due", "at_risk"),
    [
        ("down", (), "23 15:00", "23 13:00"),
        ("serious", (), "23 17:00", "23 14:30"),
        ("serious", (date(2026, 11, 23),), "24 17:00", "24 14:30"),
    ],
)
def test_a_resolution_is_due_in_business_hours(level, holidays, due, at_risk):
    (event,) = ticket(level, holidays=holidays).emitted
    assert (local(event.due_at), local(event.at_risk_at)) == (f"2026-11-{due}", f"2026-11-{at_risk}")


@pytest.mark.parametrize(("at", "verdict"), [("15:00", "Met"), ("15:01", "Missed"), ("16:00", "Missed")])
def test_closing_gives_one_verdict(at, verdict):
    assert tell(ticket("down"), f"23 {at}", events.TicketClosed) == [
        "ResolutionAtRisk",
        f"Resolution{verdict}",
    ]


def test_reopening_withdraws_the_verdict_and_keeps_the_deadline():
    story = ticket("down")
    assert tell(story, "23 08:00", events.TicketReopened) == []
    assert tell(story, "23 09:00", events.TicketClosed) == ["ResolutionMet"]
    assert story.record(severity("serious", story.now)) == []
    assert tell(story, "24 09:00", events.TicketReopened) == [
        "ResolutionDue",
        "ResolutionAtRisk",
        "ResolutionMissed",
    ]
    assert {local(event.due_at) for event in story.emitted} == {"2026-11-23 15:00"}


def test_a_withdrawn_ticket_needs_no_resolution():
    story = ticket("down")
    assert (
        tell(story, "23 08:00", events.TicketWithdrawn) + tell(story, "27 08:00", events.TicketClosed) == []
    )


def test_deadlines_come_and_go_with_the_severity():
    story = ticket("limited", first_response=table("1h", "4h", None, None))
    assert story.emitted + story.record(severity("moderate", story.now)) == []
    raised = story.at("2026-11-24 08:00").record(severity("down", story.now))
    assert [(local(one.due_at), one.revision) for one in raised] == [
        ("2026-11-24 09:00", 1),
        ("2026-11-24 16:00", 1),
    ]
    lifted = story.record(severity("limited", story.now))
    assert [(one.deadline, one.revision) for one in lifted] == [("response", 2), ("resolution", 2)]
    assert tell(story, "30 08:00", events.FirstResponseSent) == []
    assert names(story.record(severity("down", story.now))) == ["ResolutionDue"]


def test_a_next_business_day_needs_business_hours():
    support = hours(week=Week(), first_response=table("nbd", None, None, None))
    assert "extend the support hours" in reasons(subscribed(promise(support=support)).emitted)[0]


def test_the_next_business_day_is_at_risk_only_once_the_whole_percentage_has_passed():
    story = ticket("limited").at("2026-11-20 16:00:00.001")
    (due,) = story.record(severity("serious", story.now))
    assert due.at_risk_at == instant("2026-11-23 14:30:00.001")
