"""The rules for tickets after the marker. The times are those of Monday, 23 November 2026."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from garant import events
from garant.events.codec import encode_state, state_decoder
from garant.terms import BUILT_IN
from services.audit.figures.responses import counted_severity
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.sla_snapshots import Snapshot
from tests.services.sla.kit.story import cancelled, instant, started, totals
from tests.services.sla.kit.support_story import logged, opened, summarize
from tests.services.sla.kit.ticket_rules import MARKER, TERMS, Desk, duplicated, lapsed, move_back, on


def names(emitted):
    return [type(one).__name__ for one in emitted]


# Severity


@pytest.mark.parametrize(
    ("marked", "back_at", "dues"),
    [
        (True, "09:51", ("23 10:00", "23 11:00")),
        (True, "10:50", ("23 10:00", "23 11:00")),
        (True, "10:51", ("23 11:51", "23 12:51")),
        (False, "09:51", ("23 10:51", "23 11:51")),
    ],
)
def test_a_severity_that_returns_within_an_hour_gets_its_deadlines_back(marked, back_at, dues):
    desk = Desk(marked=marked)
    desk.open("09:00")
    desk.set(("09:50", "limited"), (back_at, "down"))
    assert desk.dues() == dues


def test_a_return_by_way_of_other_severities_or_from_a_higher_one_counts_too():
    desk = Desk()
    desk.open("09:00", "limited")
    desk.set(("10:00", "serious"))
    before = desk.dues()
    desk.set(("10:10", "down"), ("10:20", "moderate"), ("10:30", "serious"))
    assert desk.dues() == before == ("23 14:00", "23 16:00")
    desk.set(("10:40", "limited"))
    assert desk.dues() == ("25 09:00", None)


def test_an_answered_ticket_gets_only_its_resolution_deadline_back():
    desk = Desk()
    desk.open("09:00")
    desk.set(("09:10", "serious"))
    desk.tell("09:20", events.FirstResponseSent)
    desk.set(("09:30", "down"))
    assert desk.dues() == ("23 13:00", "23 11:00")


def test_the_marker_corrects_a_running_deadline_and_leaves_a_decided_one():
    desk = Desk(marked=False)
    for ticket in ("T-1", "T-2", "T-3"):
        desk.open("09:00", ticket=ticket)
    for ticket in ("T-1", "T-2"):
        desk.tell("09:50", events.SeverityChanged, "limited", ticket=ticket)
        desk.tell("09:50", events.SeverityChanged, "down", ticket=ticket)
    desk.tell("09:52", events.FirstResponseSent, ticket="T-2")
    assert {one.ticket for one in desk.do("09:53", MARKER)} == {"T-1", "T-2"}
    assert [desk.dues(one) for one in ("T-1", "T-2")] == [("23 10:00", "23 11:00"), ("23 10:50", "23 11:00")]


@pytest.mark.parametrize(
    ("changes", "counted"),
    [
        ([("10:30", "limited")], "down"),
        ([("09:30", "limited")], "limited"),
        ([("09:30", "limited"), ("09:40", "down")], "down"),
    ],
)
def test_a_ticket_counts_under_the_severity_that_set_its_deadline(changes, counted):
    desk = Desk()
    desk.open("09:00")
    desk.set(*changes)
    assert counted_severity(desk.ticket()) == counted


@pytest.mark.parametrize(
    ("marked", "moved", "due"),
    [(True, True, "23 13:00"), (True, False, "23 10:00"), (False, True, "23 10:00")],
)
def test_the_past_events_of_a_moved_ticket_count_before_its_deadline_is_missed(marked, moved, due):
    desk = Desk(marked=marked)
    lowered = events.SeverityChanged("A-1", "T-1", "serious", instant(on("09:30")))
    desk.do("14:00", replace(opened(on("09:00")), moved=moved), lowered)
    assert desk.dues()[0] == due
    desk.pass_time(on("14:01"))
    assert desk.outcomes()[0] == "missed"


# Resolution


@pytest.mark.parametrize(("marked", "outcome"), [(True, "met"), (False, "late")])
def test_thanks_do_not_make_a_resolution_late(marked, outcome):
    desk = Desk(marked=marked)
    desk.open("09:00")
    desk.tell("10:00", events.TicketClosed)
    desk.tell("25 16:30", events.TicketReopened)
    desk.tell("26 08:15", events.TicketClosed)
    assert desk.outcomes()[1] == outcome
    assert desk.dues()[1] == ("26 08:30" if marked else "23 11:00")


def test_closed_time_counts_for_no_severity_and_around_the_clock_where_the_deadline_does():
    desk = Desk(replace(TERMS, support=replace(TERMS.support, always_open=("down",))))
    desk.open("16:00")
    desk.tell("16:30", events.TicketClosed)
    desk.tell("24 09:00", events.TicketReopened)
    assert desk.dues()[1] == "24 10:30"
    desk.set(("24 09:10", "serious"))
    assert desk.dues()[1] == "24 14:30"
    desk.set(("24 11:00", "down"))
    assert desk.dues()[1] == "24 13:00"


def test_closing_a_ticket_without_a_resolution_deadline_gives_no_verdict():
    desk = Desk()
    desk.open("09:00", "limited")
    assert desk.tell("10:00", events.TicketClosed) + desk.tell("11:00", events.TicketReopened) == []


def test_a_ticket_that_was_closed_late_stays_late():
    desk = Desk()
    desk.open("09:00")
    desk.tell("11:01", events.TicketClosed)
    desk.tell("15:00", events.TicketReopened)
    assert (desk.dues()[1], desk.outcomes()[1]) == ("23 11:00", "missed")


def test_the_marker_gives_a_reopened_ticket_its_closed_time():
    desk = Desk(marked=False)
    desk.open("09:00")
    desk.tell("09:30", events.TicketClosed)
    desk.tell("10:30", events.TicketReopened)
    assert names(desk.do("10:31", MARKER))[-1] == "ResolutionDue"
    assert desk.dues()[1] == "23 12:00"


# Spam and merges


@pytest.mark.parametrize("merged_into", ["T-1", None, "T-2", "unknown"])
def test_a_void_ticket_loses_its_misses_and_its_credit(merged_into):
    desk = duplicated()
    desk.tell("12:00", events.FirstResponseSent, ticket="T-2")
    assert list(totals(desk.emitted).values()) == ["13.70"]
    emitted = desk.tell("13:00", events.TicketWithdrawn, ticket="T-2", merged_into=merged_into, void=True)
    assert names(emitted) == ["DeadlineLifted", "DeadlineLifted", "CreditAdjusted"]
    assert totals(desk.emitted) == {}
    assert [desk.outcomes(one) for one in ("T-1", "T-2")] == [("met", "met"), ("withdrawn", None)]


@pytest.mark.parametrize(("marked", "void"), [(False, True), (True, False)])
def test_a_miss_stays_without_the_flag_and_before_the_marker(marked, void):
    desk = duplicated(marked=marked)
    desk.tell("13:00", events.TicketWithdrawn, ticket="T-2", merged_into="T-1", void=void)
    assert desk.outcomes("T-2") == ("missed", "missed")


@pytest.mark.parametrize(("other", "due"), [("serious", "23 15:00"), ("moderate", "23 16:00")])
def test_the_earlier_resolution_deadline_stays(other, due):
    desk = Desk()
    desk.open("09:00", other, "T-2")
    desk.tell("09:10", events.FirstResponseSent, ticket="T-2")
    desk.open("14:00")
    desk.tell("14:10", events.TicketWithdrawn, ticket="T-2", merged_into="T-1", void=True)
    assert desk.dues() == ("23 15:00", due)


def test_a_missed_resolution_that_stays_on_record_is_not_passed_on():
    desk = Desk()
    desk.open("08:00", ticket="T-2")
    desk.open("14:00")
    desk.tell("14:10", events.TicketWithdrawn, ticket="T-2", merged_into="T-1")
    assert [desk.outcomes(one)[1] for one in ("T-1", "T-2")] == ["waiting", "missed"]


@pytest.mark.parametrize(("ends_on", "used"), [("2026-11-20", [10, 20]), (None, [0, 20])])
def test_work_from_before_a_change_of_subscription_still_counts_after_a_merge(ends_on, used):
    desk = Desk()
    desk.open("10 09:00", ticket="T-2")
    desk.do("10 10:00", logged(10, on("10 10:00"), ticket="T-2"))
    desk.do("20 00:00", cancelled(ends_on), started("S-2", starts_on="2026-11-20"))
    desk.open("09:00", subscription="S-2")
    desk.do("09:10", logged(20, on("09:10")))
    desk.tell("09:20", events.TicketWithdrawn, ticket="T-2", merged_into="T-1", void=True)
    zeroed = events.WorkCorrected("A-1", "T-2", "E-1", 0, instant(on("10 10:00")))
    desk.do("09:20", logged(10, on("10 10:00"), "E-2"), zeroed)
    years = [
        year for one in desk.projection.history.subscriptions.values() for year in one.quota_years.values()
    ]
    assert [year.used_minutes for year in years] == used


# Coverage


@pytest.mark.parametrize(
    "renewal", [cancelled(None), started("S-2", price="5000.00", starts_on="2026-11-23")]
)
def test_a_late_renewal_covers_an_open_ticket_from_then_on_with_all_its_work(renewal):
    desk = lapsed()
    snapshot = state_decoder(Snapshot).decode(encode_state(Snapshot(desk.projection.history)))
    desk.projection = SlaProjection(snapshot.history)
    lines = summarize(desk.do("10:00", renewal))
    assert lines[0] == "serious due 2026-11-23 14:00, at risk 2026-11-23 13:00 (1)"
    assert lines[1] in ("2026 used 120 of 300 by T-1", "2026 opens with 300, used 120")
    assert desk.ticket().late_cover.covered_by == renewal.subscription
    assert (desk.ticket().subscription, desk.dues()[1]) == (renewal.subscription, "23 16:00")
    desk.set(("10:10", "moderate"))
    assert desk.dues() == ("24 10:00", "24 13:00")


def test_an_earlier_response_counts_as_in_time():
    desk = lapsed(BUILT_IN)
    desk.tell("25 09:00", events.FirstResponseSent)
    assert names(desk.do("26 09:00", cancelled(None))) == ["ResponseDue", "ResponseMet", "QuotaUsed"]


def test_a_closed_ticket_is_covered_when_it_is_reopened_and_a_withdrawn_one_never():
    desk = lapsed(BUILT_IN)
    desk.open("09:20", ticket="T-2")
    desk.tell("09:30", events.TicketWithdrawn, ticket="T-2")
    desk.tell("09:30", events.TicketClosed)
    assert desk.do("10:00", cancelled(None), started("S-2")) != []
    assert not desk.ticket().covered
    assert names(desk.tell("11:00", events.TicketReopened)) == ["ResponseDue", "QuotaUsed"]
    assert (desk.ticket().subscription, desk.ticket("T-2").covered) == ("S-1", False)


def test_a_reopened_ticket_is_covered_by_the_subscription_that_still_serves_its_day():
    desk = lapsed(BUILT_IN)
    desk.tell("09:30", events.TicketClosed)
    desk.do("10:00", cancelled(None), started("S-2"), cancelled("2026-11-20"))
    desk.do("10:10", cancelled("2026-11-20", "S-2"), cancelled(None, "S-2"))
    desk.tell("11:00", events.TicketReopened)
    assert desk.ticket().subscription == "S-2"


@pytest.mark.parametrize(
    "event", [started("S-2", starts_on="2026-11-24"), started("S-2", "A-2"), cancelled("2026-11-23")]
)
def test_a_subscription_that_did_not_serve_the_tickets_day_covers_nothing(event):
    desk = lapsed()
    desk.do("10:00", event)
    assert not desk.ticket().covered


def test_a_ticket_that_was_opened_without_its_running_subscription_stays_uncovered():
    desk = Desk()
    desk.open("09:00", subscription=None)
    desk.do("10:00", cancelled("2027-06-01"), cancelled(None))
    assert not desk.ticket().covered


def test_a_renewal_before_the_marker_covers_the_ticket_at_the_marker():
    desk = lapsed(marked=False)
    assert summarize(desk.do("10:00", cancelled(None))) == []
    desk.do("11:00", MARKER)
    assert desk.dues()[0] == "23 15:00"


def test_a_ticket_that_is_moved_back_has_the_deadlines_that_a_renewal_and_a_merge_gave_it():
    desk = lapsed()
    desk.do("10:00", cancelled(None))
    desk.open("10:10", ticket="T-2")
    desk.tell("10:20", events.TicketWithdrawn, ticket="T-2", merged_into="T-1", void=True)
    assert names(move_back(desk, "10:30")) == ["ResponseDue", "ResolutionDue"]
    assert desk.dues("T-3") == desk.dues() == ("23 14:00", "23 12:10")
    desk.tell("10:40", events.SeverityChanged, "moderate", ticket="T-3")
    assert desk.dues("T-3")[0] == "24 10:00"


@pytest.mark.parametrize(
    ("is_closed", "is_renewed", "due"), [(True, True, None), (False, False, None), (False, True, "23 16:00")]
)
def test_an_uncovered_ticket_that_is_moved_back_is_covered_no_earlier_than_then(is_closed, is_renewed, due):
    desk = lapsed()
    if is_closed:
        desk.tell("09:30", events.TicketClosed)
    desk.tell("09:40", events.TicketWithdrawn)
    desk.do("10:00", *[cancelled(None)] * is_renewed)
    assert names(move_back(desk, "12:00"))[0] == "TicketUncovered"
    assert (desk.dues("T-3")[0] if desk.ticket("T-3").covered else None) == due


@pytest.mark.parametrize("other", [{"restores": "T-9"}, {"received_at": instant(on("09:01"))}])
def test_another_request_restores_nothing(other):
    desk = lapsed()
    desk.do("10:00", cancelled(None))
    move_back(desk, "10:30", **other)
    assert desk.dues("T-3")[0] < desk.dues()[0]


def test_a_ticket_without_a_promised_time_is_said_to_be_covered_too():
    desk = lapsed(replace(BUILT_IN, support=None))
    assert names(desk.do("10:00", cancelled(None))) == ["DeadlineLifted", "QuotaUsed"]
    assert desk.outcomes() == ("no-deadline", None)
    assert move_back(desk, "10:30") == []
