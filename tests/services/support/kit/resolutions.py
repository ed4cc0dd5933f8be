"""A ticket under terms that promise a resolution time."""

from decimal import Decimal

from msgspec.structs import replace
from sqlalchemy import select

from garant import events
from garant.events.codec import decode_emitted_event, decode_event
from garant.terms import BUILT_IN, Allowances, FirstResponseTerms, LateCredit
from garant.time import Instant
from services.support.tables import ticket_events
from services.support.tickets.ticket_queries import read_ticket
from shared.topics import DEADLINES
from tests.kit.stored_terms import store_terms
from tests.services.sla.kit.story import Story, started
from tests.services.support.kit.basics import Inbox, email
from tests.services.support.kit.notifications import ANNA, Support
from tests.services.support.kit.tickets import mark_all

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
