"""What customers see when the corrected rules change a ticket's result."""

from __future__ import annotations

import pytest

from garant import events
from services.audit.figures.account_month import read_account_month
from shared.figures.late_wording import is_harmless, word_late_fact
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.late_facts import late
from tests.services.sla.kit.story import cancelled, instant, started
from tests.services.sla.kit.support_story import opened
from tests.services.sla.kit.ticket_rules import (
    MARKER,
    Desk,
    duplicated,
    lapsed,
    move_back,
    on,
)


def worded(desk):
    facts = [word_late_fact(one, "en", "UTC") for one in late(desk) if not is_harmless(one)]
    return [" ".join(f"{one.what}: {one.effect}".split()) for one in facts]


@pytest.mark.parametrize(
    ("merged_into", "what"),
    [
        ("T-1", "Merge of a ticket into another about the same request"),
        (None, "Withdrawal of a ticket as spam"),
    ],
)
def test_a_miss_and_a_credit_that_are_taken_away_are_shown(merged_into, what):
    desk = duplicated()
    desk.tell("10:30", events.FirstResponseSent, ticket="T-2")
    desk.tell("10:40", events.TicketWithdrawn, ticket="T-2", merged_into=merged_into, void=True)
    assert worded(desk) == [
        f"{what}, on 23 Nov 2026: Credit CHF 0.00 instead of CHF 13.70.",
        f"{what}, on 23 Nov 2026: The deadline no longer counts as missed.",
    ]


@pytest.mark.parametrize(("marked", "at"), [(True, "09:30"), (False, "10:40")])
def test_a_merge_that_takes_nothing_away_is_not_shown(marked, at):
    desk = duplicated(marked=marked)
    desk.tell(at, events.TicketWithdrawn, ticket="T-2", merged_into="T-1", void=True)
    desk.do("30 09:00", MARKER)
    assert late(desk) == []


@pytest.mark.parametrize(("marked", "facts"), [(True, 0), (False, 2)])
def test_a_slip_of_the_severity_is_shown_only_where_it_moved_the_deadline(marked, facts):
    desk = Desk(marked=marked)
    desk.open("09:00")
    desk.set(("09:50", "limited"), ("09:51", "down"))
    desk.tell("10:30", events.FirstResponseSent)
    desk.tell("10:30", events.TicketClosed)
    desk.do("30 09:00", MARKER)
    assert len(late(desk)) == facts


@pytest.mark.parametrize("renewal", [cancelled(None), started("S-2", starts_on="2026-11-23")])
def test_a_backdated_response_to_a_ticket_that_was_covered_late_is_shown(renewal):
    desk = lapsed()
    desk.do("10:00", renewal)
    desk.do("14:30", events.FirstResponseSent("A-1", "T-1", instant(on("13:50"))))
    [fact] = [one for one in late(desk) if one.kind == "response" and one.ticket]
    assert (fact.subscription, fact.missed_before, fact.missed_after) == (renewal.subscription, True, False)


def test_a_backdated_closing_is_judged_by_the_deadline_that_a_merge_brought():
    desk = Desk()
    desk.open("09:00", "serious", "T-2")
    desk.tell("09:10", events.FirstResponseSent, ticket="T-2")
    desk.open("14:00")
    desk.tell("14:05", events.FirstResponseSent)
    desk.tell("14:10", events.TicketWithdrawn, ticket="T-2", merged_into="T-1", void=True)
    desk.do("15:30", events.TicketClosed("A-1", "T-1", instant(on("14:50"))))
    assert [(one.kind, one.resolution_missed_before) for one in late(desk)] == [("closing", True)]


def test_a_withdrawal_before_the_marker_is_not_described_as_a_merge():
    desk = Desk(marked=False)
    desk.open("09:00")
    desk.do("13:00", events.TicketWithdrawn("A-1", "T-1", instant(on("09:30")), "T-2", void=True))
    desk.pass_time("2026-12-02 00:00")
    assert {(one.kind, one.detail) for one in late(desk)} == {("withdrawal", "")}


def test_a_response_that_a_merge_brings_is_shown_however_soon_it_comes():
    desk = Desk()
    desk.open("09:00")
    desk.open("09:30", ticket="T-2")
    desk.tell("09:55", events.FirstResponseSent, ticket="T-2")
    desk.do("10:08", events.FirstResponseSent("A-1", "T-1", instant(on("09:55"))))
    desk.tell("10:08", events.TicketWithdrawn, ticket="T-2", merged_into="T-1", void=True)
    assert [(one.detail, one.missed_before) for one in late(desk) if one.ticket] == [("merge", True)]


@pytest.mark.parametrize(("told_at", "facts"), [("09:01", 0), ("11:00", 1)])
def test_moving_a_ticket_back_neither_adds_nor_hides_a_late_response(told_at, facts):
    desk = Desk()
    desk.open("09:00")
    desk.do(told_at, events.FirstResponseSent("A-1", "T-1", instant(on("09:01"))))
    move_back(desk, "12:00")
    desk.do("12:00", events.FirstResponseSent("A-1", "T-3", instant(on("09:01"))))
    assert [one.ticket for one in late(desk)].count("T-3") == facts


@pytest.mark.parametrize(
    ("undone_at", "by_staff", "is_shown"),
    [("09:11", True, False), ("09:11", False, True), ("09:40", True, True)],
)
def test_a_raise_by_staff_that_is_undone_at_once_is_no_lowering(undone_at, by_staff, is_shown):
    desk = Desk()
    desk.open("09:00", "limited")
    raised_at = len(desk.entries)
    desk.set(("09:10", "down"), (undone_at, "limited"))
    desk.tell("12:00", events.FirstResponseSent)
    assert bool(late(desk, stated=[raised_at] * by_staff)) == is_shown


@pytest.mark.parametrize("moved_at", ["09:55", "11:00"])
def test_moving_a_ticket_back_hides_no_lowering(moved_at):
    desk = Desk()
    desk.open("09:00", "moderate")
    desk.set(("09:10", "down"), ("09:50", "moderate"))
    move_back(desk, moved_at)
    desk.tell("12:00", events.FirstResponseSent, ticket="T-3")
    assert [(one.detail, one.missed_before) for one in late(desk) if one.ticket == "T-3"] == [
        ("lowering", True)
    ]


def test_spam_is_not_taken_for_a_move_to_a_ticket_of_the_same_second():
    desk = Desk()
    desk.open("09:00")
    desk.do("11:00", opened(on("09:00"), ticket="T-2"))
    desk.tell("11:01", events.TicketWithdrawn, void=True)
    month = read_account_month(replica_of(desk), "A-1", None, desk.now)
    assert [(one.ticket, one.detail) for one in month.late_facts] == [("T-1", "spam")]
