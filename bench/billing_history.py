"""A large billing database for benchmarks: a year of subscriptions, credits and invoices.

Billing's own functions write the year of 100 subscriptions. Its rows are then copied under other ids, in the
order of time, because to book and issue everything one by one would take a quarter of an hour.
"""

from __future__ import annotations

import random
import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import closing
from datetime import date, timedelta
from itertools import count
from pathlib import Path
from typing import Any

from sqlalchemy import Engine, Table, delete, select, text, update

from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from garant.events import (
    CreditAdjusted,
    CreditGranted,
    JournalPosition,
    MonthClosed,
    SubscriptionCancelled,
    SubscriptionChanged,
    SubscriptionStarted,
)
from garant.events.codec import encode
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.holds.store import store_closed_months
from services.billing.credits.ledger import ReceivedCredit, book_credits
from services.billing.customers.seller.store import store_seller
from services.billing.customers.store import put_customer
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.invoices.issue import issue_through
from services.billing.invoices.settlements import settle_credit
from services.billing.settings import BillingSettings
from services.billing.subscriptions.store import record_event
from services.billing.tables import (
    BILLING_DATABASE,
    credit_outbox,
    credit_queue,
    credit_transfers,
    invoice_emails,
    metadata,
    outbox,
)
from services.billing.transfers.jobs import plan_transfers
from shared.calendar import add_months, day_start, local_date, month_of
from shared.database import open_engine, read_transaction, wall_clock, write_transaction
from tests.kit.chosen_terms import keep_terms_in_billing

ORIGINALS = 100
"""How many subscriptions billing writes itself."""
_MONTHS = 12
_CREDIT_CHANCE = 0.535
"""Of a credit in a month: it gives 13 ledger entries for each subscription."""
_TAG = "K0000-"
"""The part of every id and invoice number that each copy replaces with its own."""
_SEQUENCES = {"sequence", "entry", "through_entry", "reverses", "journal_offset"}
_NOT_COPIED = ("counters", "sellers", "positions", "email_switches", "activity")
_SELLER = Seller.model_validate(
    {
        "name": "Beispiel Software AG",
        "postal_code": "8001",
        "town": "Zürich",
        "vat_number": "CHE-107.787.577 MWST",
        "accounts": {"CHF": "CH44 3199 9123 0008 8901 2"},
        "invoice_prefix": _TAG,
    }
)


def write_originals(file: Path, settings: BillingSettings) -> None:
    """Writes the year until today into a new SQLite file. Nothing is due afterwards.

    Half of the subscriptions are invoiced monthly, half yearly; one in ten changes its price, and one in ten
    ends. One credit in ten is revised, and one in 200 is held. One customer in ten has no email address. One
    subscription waits for its customer's address, and so does the credit note of one that has ended.
    """
    keep_terms_in_billing(url := f"sqlite:///{file}")
    engine = open_engine(url, BILLING_DATABASE)
    year = _Year(engine, settings)
    for month in range(_MONTHS + 1):
        year.pass_month(month)
    with write_transaction(engine) as connection:
        for table in (outbox, credit_outbox):
            connection.execute(update(table).values(sent_at=year.now))
        has_address = invoice_emails.c.recipient.is_not(None)
        connection.execute(update(invoice_emails).where(has_address).values(sent_at=year.now, recipient=None))
        connection.execute(delete(credit_queue))
    engine.dispose()


class _Year:
    def __init__(self, engine: Engine, settings: BillingSettings) -> None:
        self._engine, self._limits = engine, settings.limits
        self._rules = settings.model_copy(update={"quiet_minutes": 0}).rules  # a month passes in one instant
        self._chance, self._offsets = random.Random(1), count(1)
        self._today = local_date(wall_clock(), settings.zone)
        self._first = add_months(month_of(self._today), -_MONTHS)
        self._ends: dict[int, date] = {}
        self._last_credits: dict[int, tuple[date, int]] = {}
        self.now = day_start(self._first, settings.zone)
        self._start()

    def _clock(self) -> Instant:
        return self.now

    def _start(self) -> None:
        with write_transaction(self._engine) as connection:
            store_seller(connection, _SELLER, self._clock)
            for number in range(2, ORIGINALS):
                email = "" if number % 10 == 3 else f"billing@customer-{number}.example"
                customer = Customer(
                    name=f"Muster {number} AG", postal_code="1204", town="Genève", email=email
                )
                put_customer(connection, _ids(number)[0], customer, self._clock)
        for number in range(ORIGINALS):
            starts_on = self._first + timedelta(days=self._chance.randrange(28))
            term: Any = "month" if number % 2 else "year"
            event = SubscriptionStarted(
                *_ids(number), "cloud", ("app",), Amount(120_000), "CHF", term, starts_on, "fr"
            )
            record_event(self._engine, event, self._clock)
            if number % 10 == 0:
                self._ends[number] = add_months(starts_on, 0 if number == 0 else 6 + number // 20)
                record_event(
                    self._engine, SubscriptionCancelled(*_ids(number), self._ends[number]), self._clock
                )
            if number % 20 in (0, 7):
                change = SubscriptionChanged(*_ids(number), starts_on + timedelta(days=45), Amount(110_000))
                record_event(self._engine, change, self._clock)
        self._book(0, self._first, 1, 2_000, 2_000)

    def pass_month(self, index: int) -> None:
        """Closes the month before, with its credits, and issues the invoices of the terms that begin."""
        month = add_months(self._first, index)
        through = min(add_months(month, 1) - timedelta(days=1), self._today)
        self.now = day_start(through, self._rules.zone)
        if index:
            self._close(add_months(month, -1))
        if self._rules.credits_only:
            self._settle_elsewhere(index)
        else:
            issue_through(self._engine, through, self._rules, self._clock)
            issue_credit_notes(self._engine, self._rules, self._clock)

    def _close(self, month: date) -> None:
        running = [one for one in range(ORIGINALS) if self._ends.get(one, date.max) > month and one]
        for number in running:
            if number in self._last_credits and self._chance.random() < 0.1:
                period, total = self._last_credits.pop(number)
                change = self._chance.choice((-total // 2, 500))
                self._book(number, period, 2, change, total + change)
            if self._chance.random() < _CREDIT_CHANCE:
                amount = 2_000_000 if self._chance.random() < 0.005 else self._chance.randrange(500, 6_000)
                self._book(number, month, 1, amount, amount)
                self._last_credits[number] = month, amount
        position = JournalPosition(0, 0, 0, "00")
        closed = [
            MonthClosed(*_ids(one), f"{month:%Y-%m}", 1, 1, 0, 0, 0, "100.000", True, "2023-02-02", position)
            for one in running
        ]
        store_closed_months(self._engine, closed, "sla.credits/0", -1)

    def _book(self, number: int, month: date, revision: int, amount: int, total: int) -> None:
        account, subscription = _ids(number)
        credit = (CreditGranted if revision == 1 else CreditAdjusted)(
            account=account,
            subscription=subscription,
            credit=f"{subscription}/uptime/{month:%Y-%m}",
            revision=revision,
            cause="uptime",
            period=f"{month:%Y-%m}",
            amount=Amount(amount),
            total=Amount(total),
            currency="CHF",
            terms="2023-02-02",
            calculation={},
            journal=JournalPosition(0, next(self._offsets), 0, "0" * 64),
        )
        received = ReceivedCredit(credit, encode(credit), "sla.credits/0/0/0")
        book_credits(self._engine, [received], self._clock, self._limits)

    def _settle_elsewhere(self, index: int) -> None:
        """The other system deducts what was planned, where a term begins."""
        plan_transfers(self._engine, self._clock)
        c = credit_transfers.c
        with read_transaction(self._engine) as connection:
            planned = connection.execute(select(credit_transfers).where(c.next_attempt_at.is_not(None))).all()
        for one in planned:
            number = int(one.subscription[-3:])
            if one.amount and (number % 2 or index == _MONTHS or number in self._ends):
                of_credit = one.subscription, one.credit, one.amount, one.reference
                settle_credit(self._engine, *of_credit, "deducted", self._clock, document=f"{_TAG}{index}")


def _ids(number: int) -> tuple[str, str]:
    """An account and its subscription."""
    return f"A-{_TAG}{number:03d}", f"S-{_TAG}{number:03d}"


def copy_originals(file: Path, engine: Engine, copies: int) -> None:
    """Fills billing's empty tables with so many copies of what `write_originals` has written."""
    with closing(sqlite3.connect(file)) as originals, write_transaction(engine) as connection:
        driver: Any = connection.connection.driver_connection
        for name in _NOT_COPIED:  # migrations have put rows into some of them
            connection.execute(delete(metadata.tables[name]))
        for table in metadata.sorted_tables:
            if table.name in ("change_log", "hash_keys"):  # triggers fill the one, and a migration the other
                continue
            names = ", ".join(f'"{one.name}"' for one in table.c)
            found = originals.execute(f"SELECT {names} FROM {table.name} ORDER BY rowid").fetchall()  # noqa: S608
            rows = found if table.name in _NOT_COPIED else _copy_rows(table, found, copies)
            if engine.dialect.name == "sqlite":
                places = ", ".join("?" for _ in table.c)
                driver.executemany(f"INSERT INTO {table.name} ({names}) VALUES ({places})", rows)  # noqa: S608
                continue
            with driver.cursor().copy(f"COPY {table.name} ({names}) FROM STDIN") as copy:
                for row in rows:
                    copy.write_row(row)
            if (serial := table.autoincrement_column) is not None:
                sequence = f"pg_get_serial_sequence('{table.name}', '{serial.name}')"
                driver.execute(f"SELECT setval({sequence}, max({serial.name})) FROM {table.name}")  # noqa: S608
        connection.execute(text("UPDATE counters SET last = last * :copies"), {"copies": copies})
    if engine.dialect.name == "postgresql":  # as the server would have done by itself during the year
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            connection.execute(text("VACUUM ANALYZE"))
            connection.execute(text("CHECKPOINT"))


def _copy_rows(table: Table, rows: Sequence[Sequence[Any]], copies: int) -> Iterator[list[Any]]:
    numbered = _SEQUENCES | ({"number"} if table is credit_transfers else set())
    numbers = [place for place, column in enumerate(table.c) if column.name in numbered]
    tags = [f"K{copy:04d}-" for copy in range(copies)]
    for row in rows:
        tagged = [place for place, value in enumerate(row) if isinstance(value, str) and _TAG in value]
        for copy, tag in enumerate(tags):
            new = list(row)
            for place in tagged:
                new[place] = row[place].replace(_TAG, tag)
            for place in numbers:
                new[place] = row[place] and (row[place] - 1) * copies + copy + 1
            yield new
