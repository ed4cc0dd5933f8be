"""What support publishes for a move makes the ticket count, and earn a credit, for one customer."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from garant import events
from garant.time import DAY, HOUR, MINUTE
from services.audit.reports.report_months import tally_account
from services.support.tickets.find_tickets import list_tickets
from services.support.tickets.move_ticket import reassign_ticket
from shared.database import write_transaction
from shared.requests.support.tickets import TicketFilter
from tests.services.audit.kit.replicas import replica_of
from tests.services.support.kit.resolutions import SUPPORT, TERMS, TICKET, Desk
from tests.services.support.kit.tickets import NOVEMBER, responses


def move(desk, ticket, account):
    with write_transaction(desk.engine) as connection:
        new, _ = reassign_ticket(connection, desk.settings, ticket, account, None, None, desk.clock)
    desk.wait(ticket=new)
    return new


@pytest.mark.slow
@pytest.mark.parametrize("pays", [False, True])
@pytest.mark.parametrize(
    ("answered_after", "moved_after", "outcome"),
    [(2 * HOUR, 0, "late"), (2 * HOUR, 9 * DAY, "late"), (MINUTE, 9 * DAY, "met"), (None, 9 * DAY, "missed")],
)
def test_a_ticket_that_moves_there_and_back_counts_for_its_present_customer(
    engine, monkeypatch, pays, answered_after, moved_after, outcome
):
    if not pays:
        support = replace(SUPPORT, late_credit=None, resolution=None)
        monkeypatch.setattr("tests.services.support.kit.resolutions.TERMS", replace(TERMS, support=support))
    desk, ticket = Desk(engine, "down"), TICKET
    if answered_after:
        desk.wait(answered_after)
        desk.do(events.FirstResponseSent)
    desk.wait(moved_after)  # nine days later November is closed
    for owner, other in (("A-2", "A-1"), ("A-1", "A-2")):
        ticket = move(desk, ticket, owner)
        assert [(one.ticket, one.outcome) for one in responses(desk, owner)] == [(ticket, outcome)]
        assert responses(desk, other) == []
        own, others = (
            tally_account(replica_of(desk.story), one, NOVEMBER)[NOVEMBER] for one in (owner, other)
        )
        assert (own.responses, others.responses, others.resolutions) == ({f"down {outcome}": 1}, {}, {})
        totals = {one.credit: one.total for one in desk.story.emitted if isinstance(one, events.Credit)}
        earned = [(f"S-{owner[-1]}/response/{ticket}", 329)] if pays and outcome != "met" else []
        assert [one for one in totals.items() if one[1]] == earned
        with engine.connect() as connection:
            listed = list_tickets(connection, TicketFilter(moved=False), desk.clock())
        assert [one.ticket for one in listed] == [ticket]


def test_a_move_there_and_back_does_not_hide_the_first_deadline(engine):
    desk = Desk(engine, "down")
    due_at = desk.wait(2 * HOUR).due_at
    desk.do(events.SeverityChanged, "serious")
    desk.do(events.FirstResponseSent)
    desk.do(events.SeverityChanged, "down")
    desk.wait(HOUR)
    there = move(desk, TICKET, "A-2")
    assert "response" not in responses(desk, "A-2")[0].changes.first_deadlines
    move(desk, there, "A-1")
    (back,) = responses(desk, "A-1")
    assert (back.due_at, back.outcome) == (due_at, "late")
    assert [one.severity for one in back.changes.severities] == ["serious", "down"]


def test_a_move_keeps_the_deadline_that_a_severity_got_back(engine):
    desk = Desk(engine, "down")
    due_at = desk.wait(MINUTE).due_at
    desk.do(events.SeverityChanged, "serious")
    desk.wait(20 * MINUTE)
    desk.do(events.SeverityChanged, "down")
    move(desk, TICKET, "A-2")
    assert [one.due_at for one in responses(desk, "A-2")] == [due_at]


def test_a_move_back_keeps_a_severity_that_was_changed_before_a_response_was_entered(engine):
    desk = Desk(engine, "down")
    desk.wait(20 * MINUTE)
    due_at = desk.do(events.SeverityChanged, "serious").due_at
    desk.do(events.FirstResponseSent, ago_ms=10 * MINUTE)
    desk.wait(MINUTE)
    (before,) = responses(desk, "A-1")
    move(desk, move(desk, TICKET, "A-2"), "A-1")
    (back,) = responses(desk, "A-1")
    assert (back.due_at, back.outcome) == (due_at, "no-deadline") == (before.due_at, before.outcome)
