"""Support with a subscription, and the notifications that events cause."""

from __future__ import annotations

from datetime import date
from typing import Any

from sqlalchemy import Engine, select

from garant import events
from garant.client.support.contacts import Contact
from garant.money import Amount
from garant.time import MINUTE, Instant, parse_instant
from services.support.consumer import ConsumedEvent, handle_events
from services.support.mail.reading.parse_email import ParsedEmail, parse_email
from services.support.notifications.write_notifications import write_due_notifications
from services.support.people.contacts.contacts import put_contact
from services.support.settings import SupportSettings
from services.support.tables import notifications, outgoing_emails
from services.support.tickets.requester import Requester
from services.support.tickets.ticket_events import NewTicket, open_ticket, record_event
from shared.database import read_transaction, write_transaction
from shared.topics import TOPIC_OF
from tests.kit.chosen_terms import keep_terms_in_support
from tests.services.support.kit.basics import SetClock

NOW = "2026-11-24T15:21:00.000Z"
DUE = parse_instant("2026-11-24T16:00:00.000Z")
YEAR = date(2026, 1, 1)
ANNA = Contact("C-1", "A-1", ("anna@demo.example",), "Anna Rochat", "fr")
BEAT = Contact("C-2", "A-1", ("beat@demo.example",), "Beat Müller", "de")


class Support:
    """Support without its process: events are consumed, and notifications written, when the test says so."""

    def __init__(self, engine: Engine, *contacts: Contact, **settings: Any) -> None:
        self.engine = engine
        self.clock = SetClock(NOW)
        self.settings = SupportSettings(**{"staff": "staff@garant.example", "vendor": "Acme SA", **settings})
        self.offset = 0
        keep_terms_in_support(engine)
        self.add(*contacts)
        self.consume()  # what is recorded before the first start is history

    def add(self, *contacts: Contact) -> None:
        with write_transaction(self.engine) as connection:
            for contact in contacts:
                put_contact(connection, contact, self.clock)

    def consume(self, *published: Any, recorded_at: str = NOW) -> None:
        """Consume events, each at the next offset of its topic."""
        consumed = []
        for event in published:
            self.offset += 1
            at = parse_instant(recorded_at)
            consumed.append(ConsumedEvent(TOPIC_OF[type(event)], 0, self.offset, event, at))
        handle_events(self.engine, self.settings, consumed, self.clock)

    def open_ticket(self) -> None:
        """Open the ticket T-1 of the account A-1."""
        new = NewTicket(Requester("A-1", None, "fr", "S-1"), "down", self.clock(), "api", ticket="T-1")
        with write_transaction(self.engine) as connection:
            open_ticket(connection, new, self.clock)

    def record(self, event: events.TicketEvent) -> None:
        """Record what happened to a ticket; the SLA service does not know it yet."""
        with write_transaction(self.engine) as connection:
            record_event(connection, event, self.clock)

    def write(self, wait_ms: int = 15 * MINUTE) -> list[str]:
        """Let time pass and write what is due then; returns the ids of all emails."""
        self.clock.now = Instant(self.clock.now + wait_ms)
        write_due_notifications(self.engine, self.settings, self.clock)
        return list(self.emails())

    def emails(self) -> dict[str, ParsedEmail]:
        """Every email that was or will be sent, by id."""
        c = outgoing_emails.c
        with read_transaction(self.engine) as connection:
            rows = connection.execute(select(c.id, c.data).where(c.state != "cancelled").order_by(c.id))
            return {row.id: parse_email(row.data) for row in rows}

    def states(self) -> dict[str, str]:
        """The state of each notification."""
        c = notifications.c
        with read_transaction(self.engine) as connection:
            return {
                row.notification: row.state for row in connection.execute(select(c.notification, c.state))
            }


def at(offset: int, index: int = 0) -> events.JournalPosition:
    return events.JournalPosition(0, offset, index, "00")


def warned(percent: int, used: int, offset: int = 10, index: int = 1) -> events.QuotaWarned:
    return events.QuotaWarned("A-1", "S-1", YEAR, percent, used, 540, at(offset, index))


def notice(offset: int = 1, version: str = "v2") -> events.TermsNoticeDue:
    return events.TermsNoticeDue("A-1", version, date(2027, 1, 1), at(offset))


def subscribed(starts_on: date) -> events.SubscriptionStarted:
    return events.SubscriptionStarted(
        "A-1", "S-1", "cloud", ("shop",), Amount(120_000), "CHF", "year", starts_on, "fr"
    )
