"""Billing that is restored from a dump. Its events go to the restore as Kafka would give them."""

from __future__ import annotations

import sqlite3
from contextlib import closing

from msgspec import json
from sqlalchemy import Engine, select

from garant.events import Credit
from garant.events.codec import encode
from services.billing.credits.limits import CreditLimits
from services.billing.customers.parties import InvoicingRules
from services.billing.restore.database import (
    book_lost_credits,
    restore_credit_events,
    restore_subscription_events,
)
from services.billing.restore.history import note_restore
from services.billing.tables import CREDIT_OUTBOX, EVENT_OUTBOX
from shared.database import write_transaction
from shared.database.event_outbox import EventOutbox
from shared.database.outbox_check import PublishedEvent
from shared.kafka.blocking_reader import Record
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, Billing


class Restorable(Billing):
    """A database, its dump, and what Kafka has."""

    def __init__(self, engine: Engine, clock: SetClock, rules: InvoicingRules = RULES) -> None:
        super().__init__(engine, clock)
        self.rules, self.records = rules, list[Record]()

    def book(self, record: Credit, limits: CreditLimits | None = None) -> str:
        self.records.append(Record(0, len(self.records), self.clock(), None, encode(record), {}))
        return super().book(record, limits)

    def published(self, outbox: EventOutbox = CREDIT_OUTBOX) -> list[PublishedEvent]:
        query = select(outbox.events).order_by(outbox.events.c.sequence)
        rows = self.read(lambda connection: connection.execute(query).all())
        return [
            _published(outbox, row.sequence, row.recorded_at, row.event.encode(), row.author) for row in rows
        ]

    def dump(self) -> None:
        with closing(self.engine.raw_connection()) as connection:
            self._dump = sqlite3.connect(":memory:", check_same_thread=False)
            connection.driver_connection.backup(self._dump)

    def load_dump(self) -> None:
        with closing(self.engine.raw_connection()) as connection:
            self._dump.backup(connection.driver_connection)

    def restore(self, *, as_released: bool = False) -> None:
        """Replaces the database by its dump, and books what Kafka has. `as_released`: the events since the
        dump are those that release 0.1.0 wrote."""
        of_subscriptions, of_credits = self.published(EVENT_OUTBOX), self.published()
        self.load_dump()
        if as_released:
            dumped = len(self.published())
            of_credits[dumped:] = map(_as_released, of_credits[dumped:])
        with write_transaction(self.engine) as connection:
            note_restore(connection, self.clock())
        self.restore_events(of_subscriptions, of_credits)
        book_lost_credits(self.engine, self.records, self.limits, self.clock, self.rules)

    def restore_events(
        self, of_subscriptions: list[PublishedEvent], of_credits: list[PublishedEvent]
    ) -> None:
        with write_transaction(self.engine) as connection:
            restore_subscription_events(connection, of_subscriptions, self.rules)
            restore_credit_events(connection, of_credits, self.rules)


def _published(
    outbox: EventOutbox, sequence: int, at: int, value: bytes, author: str | None = None
) -> PublishedEvent:
    return PublishedEvent(sequence, at, at, value, outbox.decode(value), author)


def _as_released(one: PublishedEvent) -> PublishedEvent:
    fields = {
        name: value for name, value in json.decode(one.value).items() if name not in ("by", "settlement")
    }
    return _published(CREDIT_OUTBOX, one.sequence, one.recorded_at, json.encode(fields))
