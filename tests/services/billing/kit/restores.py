"""Billing that is restored from a dump. Its events go to the restore as Kafka would give them."""

from __future__ import annotations

import sqlite3
from collections import Counter
from contextlib import closing
from datetime import date
from pathlib import Path

from msgspec import json, structs
from sqlalchemy import Engine, select

from garant.events import Credit
from garant.events.codec import encode
from garant.money import Amount, format_amount, parse_amount
from garant.time import HOUR
from services.billing.credits.limits import CreditLimits
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.store import Invoice
from services.billing.restore.database import (
    book_lost_credits,
    restore_credit_events,
    restore_subscription_events,
)
from services.billing.restore.history import note_restore
from services.billing.restore.lost_invoices import LostInvoice
from services.billing.tables import CREDIT_OUTBOX, EVENT_OUTBOX
from services.billing.transfers.connectors.csv_file.connector import CsvConnector, CsvSettings
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from shared.database import write_transaction
from shared.database.event_outbox import EventOutbox
from shared.database.outbox_check import PublishedEvent
from shared.kafka.blocking_reader import Record
from shared.settings import KafkaSettings
from shared.topics import CREDITS
from tests.cli.kit.archives import publish as publish_outboxes
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import CREDIT, RULES, Billing, credit
from tests.services.billing.kit.seller import close_month, move_to, rules_with_seller
from tests.services.billing.kit.service import publish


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


def end_in_june(it: Restorable, folder: Path) -> None:
    it.rules = rules_with_seller(folder)
    move_to(it, "CH")
    it.issue("2026-01-15", it.rules)
    it.cancel("2026-07-01")
    close_month(it, "2026-06")


PAYOUT = {"settlement": "PAY-2", "credit": CREDIT, "amount": "20.00", "reason": "by transfer"}


def lose_database(it: Restorable, kafka: KafkaSettings) -> None:
    """Kafka gets all that has happened, and the database is its dump again."""
    publish(kafka, CREDITS, [record.value for record in it.records])
    publish_outboxes(kafka, it.engine, EVENT_OUTBOX, CREDIT_OUTBOX)
    it.load_dump()


AMOUNT, DOCUMENT = 5, 8
"""Columns of the file."""


class Bookkeeping:
    """Billing, and a person who works through its CSV file. Each step lasts two hours."""

    def __init__(self, billing, file):
        self.it = Restorable(billing.engine, billing.clock, structs.replace(RULES, credits_only=True))
        self.file, self.connector = file, CsvConnector(CsvSettings(file=file))
        self.total = self.revision = self.documents = 0
        self.it.start()

    def rows(self):
        return [line.split(";") for line in self.file.read_text().splitlines()]

    def step(self, name):
        match name:
            case "raise":
                self.grant(20_00)
            case "lower" if self.open():
                self.grant(-self.open())
            case "decline" | "reinstate":
                getattr(self.it, name)()
            case "pay" if self.open():
                self.it.settle(CREDIT, format_amount(self.open()), f"PAY-{self.it.clock()}")
            case "deduct half" if self.open():
                rows, self.documents = self.rows(), self.documents + 1
                (row,) = [one for one in rows if not one[DOCUMENT] and parse_amount(one[AMOUNT])]
                row[AMOUNT], row[DOCUMENT] = format_amount(self.open() // 2), f"R-{self.documents}"
                self.file.write_text("".join(";".join(one) + "\n" for one in rows))
        for _ in range(2):
            plan_transfers(self.it.engine, self.it.clock)
            transfer_credits(self.it.engine, self.connector, "UTC", self.it.clock)
            plan_transfers(self.it.engine, self.it.clock)
            transfer_credits(self.it.engine, self.connector, "UTC", self.it.clock)
            self.it.clock.now += HOUR

    def grant(self, cents):
        self.total, self.revision = self.total + cents, self.revision + 1
        self.it.book(credit(format_amount(cents), total=format_amount(self.total), revision=self.revision))

    def open(self):
        return parse_amount(self.it.open_amounts()[CREDIT])


def fee_of(invoice: Invoice) -> int:
    return sum(line.amount for line in invoice.lines if line.kind == "fee")


def copy_of(invoice: Invoice) -> LostInvoice:
    """What a person reads on the customer's copy."""
    settlements = Counter[date]()
    for line in (one for one in invoice.lines if one.kind == "price-settlement"):
        settlements[date.fromisoformat(line.period)] += line.amount
    fee = None if invoice.is_final else Amount(fee_of(invoice))
    return LostInvoice(
        invoice.number,
        invoice.subscription,
        invoice.issued_on,
        invoice.term_start,
        fee,
        settlements,
        invoice.total,
    )
