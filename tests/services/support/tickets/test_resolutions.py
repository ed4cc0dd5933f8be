"""Resolution deadlines and severities without a deadline, with the events of the real projection."""

import pytest

from cli.commands.worklist import format_resolution
from garant import events
from garant.time import HOUR, MINUTE
from services.support import metrics
from services.support.gauges import update_gauges
from services.support.tickets.find_tickets import count_tickets
from services.support.tickets.merge_tickets import merge_tickets
from services.support.tickets.move_ticket import reassign_ticket
from shared.database import write_transaction
from tests.services.support.kit.basics import support_settings
from tests.services.support.kit.resolutions import TICKET, Desk
from tests.services.support.kit.tickets import worklist


def test_staff_are_warned_of_a_resolution_whatever_becomes_of_the_response(engine):
    desk = Desk(engine, "down")
    assert desk.wait(3 * HOUR).resolution == "at-risk"
    assert desk.subjects() == ["Deadline missed", "Re", "Resolution at risk"]
    ticket = desk.do(events.FirstResponseSent, ago_ms=3 * HOUR)
    assert desk.subjects() == ["Re", "Resolution at risk"]
    update_gauges(engine, desk.clock())
    sample = metrics.REGISTRY.get_sample_value
    assert sample("garant_support_resolutions", {"resolution": "at-risk"}) == 1
    assert sample("garant_support_next_resolution_timestamp_seconds") * 1_000 == ticket.received_at + 4 * HOUR

    assert format_resolution(desk.wait(2 * HOUR)).endswith("(missed)")
    assert desk.subjects() == ["Re", "Resolution overdue"]
    with engine.connect() as connection:
        assert count_tickets(connection, None, desk.clock()).overdue == 1
    assert desk.do(events.TicketClosed, ago_ms=HOUR).resolution == "met"
    assert desk.subjects() == ["Re"]
    # Dated before the closing, as an email that was still in the mailbox is.
    assert desk.do(events.TicketReopened, ago_ms=2 * HOUR).resolution == "missed"
    assert desk.subjects() == ["Re", "Resolution overdue"]
    assert desk.do(events.TicketWithdrawn).resolution is None


@pytest.mark.parametrize(("severity", "at_once"), [("limited", True), ("serious", True), ("moderate", False)])
def test_a_ticket_without_a_response_time_is_acknowledged_and_stays_unanswered(engine, severity, at_once):
    desk = Desk(engine, severity)
    assert desk.subjects() == ["Re"] * at_once
    desk.wait(5 * MINUTE)
    assert desk.subjects() == ["Re"]
    (ticket,) = worklist(desk, 100 * HOUR).waiting
    assert (ticket.sla_status, ticket.without_support, ticket.due_at) == ("uncovered", True, None)


def test_a_severity_brings_deadlines_and_lifts_them(engine):
    desk = Desk(engine, "limited")
    raised = desk.do(events.SeverityChanged, "down")
    assert (raised.due_at, raised.resolution_due_at) == (desk.clock() + HOUR, desk.clock() + 4 * HOUR)
    desk.wait(50 * MINUTE)
    assert desk.do(events.SeverityChanged, "serious").due_at is None
    desk.wait(6 * HOUR)
    assert desk.subjects() == ["Re", "Resolution at risk"]
    assert desk.do(events.SeverityChanged, "limited").resolution_due_at is None
    assert desk.subjects() == ["Re"]


def test_merging_and_moving_keep_the_verdict_and_pay_a_late_credit_once(engine):
    desk = Desk(engine, "limited")
    desk.open_ticket()
    desk.wait(2 * HOUR)
    desk.record(events.FirstResponseSent("A-1", "T-1", desk.clock()))
    desk.wait()
    with write_transaction(engine) as connection:
        assert merge_tickets(connection, support_settings(), TICKET, "T-1", desk.clock)[0] == "T-1"
    desk.record(events.TicketClosed("A-1", "T-1", desk.clock()))
    desk.wait(9 * HOUR)
    with write_transaction(engine) as connection:
        new, _ = reassign_ticket(connection, desk.settings, "T-1", "A-2", None, None, desk.clock)
    assert desk.wait(ticket=new).resolution == "met"
    totals = {one.account: one.total for one in desk.story.emitted if isinstance(one, events.Credit)}
    assert totals == {"A-1": 0, "A-2": 329}
