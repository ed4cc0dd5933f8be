"""Resolution deadlines and severities without a deadline, with the events of the real projection."""

from decimal import Decimal

import pytest
from msgspec.structs import replace
from sqlalchemy import select

from cli.commands.worklist import format_resolution
from garant import events
from garant.events.codec import decode_emitted_event, decode_event
from garant.terms import BUILT_IN, Allowances, FirstResponseTerms, LateCredit
from garant.time import HOUR, MINUTE, Instant
from services.support import metrics
from services.support.gauges import update_gauges
from services.support.tables import ticket_events
from services.support.tickets.find_tickets import count_tickets
from services.support.tickets.merge_tickets import merge_tickets
from services.support.tickets.move_ticket import reassign_ticket
from services.support.tickets.ticket_queries import read_ticket
from shared.database import write_transaction
from shared.topics import DEADLINES
from tests.kit.stored_terms import store_terms
from tests.services.sla.kit.story import Story, started
from tests.services.support.kit.basics import Inbox, email, support_settings
from tests.services.support.notifications.test_notifications import ANNA, Support
from tests.services.support.tickets.subscriptions.test_plans import mark_all, worklist

RESPONSE, RESOLUTION = Allowances("1h", None, None, None), Allowances("4h", "8h", None, None)
SUPPORT = replace(
    BUILT_IN.support,
    late_credit=LateCredit(hours_of_fee=Decimal(24)),
    always_open=("down", "serious"),
    first_response=FirstResponseTerms(RESPONSE, replace(RESPONSE, serious="2h", moderate="nbd")),
    resolution=FirstResponseTerms(RESOLUTION, RESOLUTION),
)
TERMS, TICKET = replace(BUILT_IN, support=SUPPORT), "T-000001"


class Desk(Support):
    def __init__(self, engine, severity):
        store_terms(engine, TERMS)
        super().__init__(engine, ANNA, staff_language="en")
        self.story, self.sent = Story().at("2026-11-01 00:00"), 0
        starts = started(), started("S-2", "A-2")
        self.story.record(events.terms_event("1", started().starts_on, False, TERMS), *starts)
        self.consume(*starts)
        self.inbox = Inbox(engine, self.clock)
        self.inbox.receive_one(email(subject=f"[{severity}] Export"))
        self.wait()

    def wait(self, ms=0, ticket=TICKET):
        """Lets time pass. All that the projection has ever emitted is delivered again."""
        with self.engine.connect() as connection:
            texts = connection.scalars(select(ticket_events.c.event).order_by(ticket_events.c.sequence)).all()
        self.story.at(self.clock()).record(*(decode_event(one.encode()) for one in texts[self.sent :]))
        self.sent, self.clock.now = len(texts), Instant(self.clock() + ms)
        self.story.at(self.clock()).record(events.ClockAdvanced())
        emitted = map(decode_emitted_event, self.story.emitted_bytes)
        self.consume(*(one for one in emitted if isinstance(one, DEADLINES.records)))
        mark_all(self)
        self.write(0)
        with self.engine.connect() as connection:
            return read_ticket(connection, ticket, self.clock())

    def do(self, event, *values, ago_ms=0):
        self.record(event("A-1", TICKET, *values, Instant(self.clock() - ago_ms)))
        return self.wait()

    def subjects(self):
        return sorted(one.subject.partition(":")[0] for one in self.emails().values())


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
