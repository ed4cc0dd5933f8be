"""Helpers of billing's tests: events as the SLA service publishes them, and a database with its clock."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from datetime import date
from hashlib import sha256
from pathlib import Path
from typing import Any, Concatenate
from unittest.mock import Mock, patch
from uuid import uuid4

import pytest
from fastapi.testclient import TestClient
from sqlalchemy import Connection, Engine, Row, select

from garant.client.billing.customers import Customer
from garant.client.billing.subscriptions import BillingPeriodChange
from garant.events import (
    Credit,
    CreditAdjusted,
    CreditGranted,
    JournalPosition,
    MonthClosed,
    QuotaRestored,
    QuotaWarned,
    SubscriptionCancelled,
    SubscriptionChanged,
    SubscriptionStarted,
    start_event_type,
)
from garant.events.codec import encode
from garant.money import format_amount, parse_amount
from services.billing import metrics
from services.billing.credits.balances import compute_balances
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.holds.decisions import decide_declines
from services.billing.credits.holds.release import HeldCredit, list_held_credits, release_credit
from services.billing.credits.ledger import ReceivedCredit, book_credits, read_entries
from services.billing.credits.limits import CreditLimits
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.store import put_customers
from services.billing.invoices.billing_period import change_billing_period
from services.billing.invoices.issue import issue_final_invoice, issue_through, void_invoice
from services.billing.invoices.price_waivers import waive_price_rises
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.store import Invoice, read_invoice
from services.billing.invoices.unsettled import list_unsettled
from services.billing.open_items.items import list_open_items
from services.billing.open_items.store import settle_items
from services.billing.settings import BillingSettings
from services.billing.subscriptions.store import record_event
from services.billing.tables import BILLING_DATABASE, customers, subscriptions
from shared.calendar import local_date
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.billing.invoices import SettleOpenItems
from shared.requests.billing.subscriptions import ChangeBillingPeriod
from tests.kit.databases import KINDS, SetClock, migrated_database

UNTAXED_SELLER = Path(__file__).with_name("untaxed_seller.yaml")
RULES = BillingSettings(seller_file=UNTAXED_SELLER).rules
DEFAULT_RULES = BillingSettings().rules
"""The rules without a seller's file. Invoices wait until the test stores a seller."""
ADDRESS = {"postal_code": "1204", "town": "Genève"}
DEFAULT_LIMITS = BillingSettings().limits
ON_BOTH = pytest.mark.parametrize("kind", KINDS)
"""Runs a test on SQLite and on PostgreSQL."""
CREDIT = "S-1/uptime/2025-11"
"""The id of the credit that `credit` grants unless the test wants another."""


def billing_database(kind: str, directory: Path) -> AbstractContextManager[Engine]:
    """A new database with billing's empty tables."""
    return migrated_database(kind, directory, BILLING_DATABASE)


def book_credit(
    engine: Engine, credit: Credit, record: bytes, origin: str, clock: Clock, limits: CreditLimits
) -> str:
    """Books one credit, which arrived as the bytes `record`."""
    return book_credits(engine, [ReceivedCredit(credit, record, origin)], clock, limits)[0]


def book(
    engine: Engine,
    record: Credit,
    clock: Clock,
    limits: CreditLimits = DEFAULT_LIMITS,
    origin: str = "sla.credits/0/7/0",
) -> str:
    """Books a record as if it came from Kafka."""
    return book_credit(engine, record, encode(record), origin, clock, limits)


class Billing:
    """Billing's database and clock, with short names for what the service does. Amounts are written as on an
    invoice ("33.27"), and dates as in JSON."""

    def __init__(self, engine: Engine, clock: SetClock) -> None:
        self.engine, self.clock, self.limits = engine, clock, DEFAULT_LIMITS

    def read[**P, T](
        self, query: Callable[Concatenate[Connection, P], T], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        with read_transaction(self.engine) as connection:
            return query(connection, *args, **kwargs)

    def start(self, subscription: str = "S-1", **fields: str) -> None:
        record_event(self.engine, started(subscription, **fields), self.clock)

    def change_price(self, on: str, price: str, subscription: str = "S-1") -> None:
        event = SubscriptionChanged("A-1", subscription, date.fromisoformat(on), price=parse_amount(price))
        record_event(self.engine, event, self.clock)

    def cancel(self, on: str | None, subscription: str = "S-1") -> None:
        """Ends a subscription; None withdraws the end."""
        ends_on = None if on is None else date.fromisoformat(on)
        event = SubscriptionCancelled("A-1", subscription, ends_on)
        record_event(self.engine, event, self.clock)

    def change_period(
        self,
        on: str,
        term: str = "year",
        price: str = "4000.00",
        subscription: str = "S-1",
        key: str | None = None,
        rules: InvoicingRules = RULES,
        **fields: object,
    ) -> BillingPeriodChange:
        request = ChangeBillingPeriod(effective_on=on, term=term, price=price, **fields)
        return change_billing_period(self.engine, subscription, request, rules, self.clock, key)

    def open_items(
        self, rules: InvoicingRules = RULES, connector: object = None
    ) -> list[tuple[str, str, str]]:
        """The id, kind and amount of what is to be settled by hand."""
        items = self.read(list_open_items, rules, local_date(self.clock(), rules.zone), connector)
        return [(one.item, one.kind, format_amount(one.amount)) for one in items]

    def settle_items(self, *items: tuple[str, str, str], outcome: str = "done", key: str = "") -> list[Row]:
        amounts, key = {id: amount for id, _, amount in items}, key or uuid4().hex
        request = SettleOpenItems(
            items=amounts, outcome=outcome, reason="by transfer", key=key, author="anna"
        )
        return list(settle_items(self.engine, request, RULES, self.clock))

    def book(self, record: Credit, limits: CreditLimits | None = None) -> str:
        return book(self.engine, record, self.clock, limits or self.limits)

    def add_addresses(self) -> None:
        """Gives each account without billing details the address that its invoices need."""
        accounts = select(subscriptions.c.account).except_(select(customers.c.account))
        if missing := self.read(lambda connection: connection.scalars(accounts).all()):
            with write_transaction(self.engine) as connection:
                put_customers(connection, {one: Customer(name=one, **ADDRESS) for one in missing}, self.clock)

    def issue(self, through: str, rules: InvoicingRules = RULES) -> list[Invoice]:
        """Issues the invoices. Only a test that brings its own seller must also enter the addresses."""
        if rules.seller_file == UNTAXED_SELLER:
            self.add_addresses()
        numbers = issue_through(self.engine, date.fromisoformat(through), rules, self.clock)
        return [self.read(read_invoice, number) for number in numbers]

    def issue_without_seller(self, through: str) -> list[Invoice]:
        """Issues invoices as releases up to 0.6.0 did without a seller: no document, due date or email."""
        with patch.multiple(
            "services.billing.invoices.issue",
            write_invoice=lambda *_, **__: Mock(due_on=None),
            encode_with_brand=lambda *_: None,
            queue_email=Mock(),
        ):
            return self.issue(through)

    def void(self, number: str, *, replace: bool = False, rules: InvoicingRules = RULES) -> Invoice | None:
        replacement = void_invoice(self.engine, number, "wrong address", rules, self.clock, replace=replace)
        return None if replacement is None else self.read(read_invoice, replacement)

    def issue_final(self, subscription: str = "S-1", rules: InvoicingRules = RULES) -> Invoice:
        return self.read(read_invoice, issue_final_invoice(self.engine, subscription, rules, self.clock))

    def waive(self, subscription: str = "S-1", amount: str | None = None) -> str:
        seen = None if amount is None else parse_amount(amount)
        return format_amount(
            waive_price_rises(self.engine, subscription, "anna", "goodwill", self.clock, seen)
        )

    def settle(self, credit: str, amount: str, key: str = "PAY-1") -> bool:
        subscription = credit.split("/")[0]
        return settle_credit(
            self.engine, subscription, credit, parse_amount(amount), key, "by transfer", self.clock
        )

    def release(self, credit: str = CREDIT, key: str = "R-1", amount: str | None = None) -> bool:
        seen = None if amount is None else parse_amount(amount)
        subscription = credit.split("/")[0]
        return release_credit(
            self.engine, subscription, credit, seen, key, "anna", "looked at it", self.clock
        )

    def claim(
        self, credit: str = CREDIT, key: str = "C-1", on: str | None = None, reason: str | None = None
    ) -> bool:
        claim = Claim(credit, "anna", date.fromisoformat(on) if on else None, "T-000812", reason)
        return record_claim(self.engine, credit.split("/")[0], claim, key, RULES.zone, self.clock)

    def decline(self, credit: str = CREDIT, reason: str = "Overdue invoices") -> bool:
        return bool(decide_declines(self.engine, {credit: None}, "anna", reason, self.clock))

    def reinstate(self, credit: str = CREDIT) -> bool:
        return self.decline(credit, "")

    def open_amounts(self, subscription: str = "S-1") -> dict[str, str]:
        """What is open of each credit."""
        balances = compute_balances(self.read(read_entries, subscription))
        return {one.credit: format_amount(one.open) for one in balances}

    def held(self) -> list[HeldCredit]:
        return self.read(list_held_credits)

    def held_amounts(self) -> dict[str, str]:
        return {one.credit: format_amount(one.amount) for one in self.held()}

    def unsettled(self) -> list[tuple[str, str, str]]:
        """The credits that no coming invoice settles, with what is open of them and why."""
        unsettled = self.read(lambda connection: list(list_unsettled(connection)))
        return [
            (credit.credit, format_amount(credit.amount), credit.reason)
            for one in unsettled
            for credit in one.credits
        ]

    def invoices_after_end(self) -> list[str]:
        """The numbers of valid invoices for terms that no longer begin."""
        unsettled = self.read(lambda connection: list(list_unsettled(connection)))
        return [invoice.number for one in unsettled for invoice in one.invoices_after_end]


def lines(invoice: Invoice) -> list[tuple[str, str]]:
    """The lines of an invoice: the credit, or else the kind, and the amount."""
    return [(line.credit or line.kind, format_amount(line.amount)) for line in invoice.lines]


def started(
    subscription: str = "S-1",
    *,
    account: str = "A-1",
    price: str = "1200.00",
    term: str = "year",
    starts_on: str = "2025-01-01",
    currency: str = "CHF",
    language: str = "fr",
) -> SubscriptionStarted:
    """A subscription, by default for CHF 1,200 a year from New Year 2025 on."""
    return start_event_type(term)(  # type: ignore[arg-type]
        account=account,
        subscription=subscription,
        deployment="cloud",
        targets=("T-1",),
        price=parse_amount(price),
        currency=currency,
        term=term,  # type: ignore[arg-type]
        starts_on=date.fromisoformat(starts_on),
        language=language,
    )


def credit(
    amount: str,
    *,
    total: str | None = None,
    revision: int = 1,
    period: str = "2025-11",
    cause: str = "uptime",
    subscription: str = "S-1",
    account: str = "A-1",
    currency: str = "CHF",
    at: tuple[int, int, int] | None = None,
    **calculation: object,
) -> Credit:
    """A record of sla.credits. Its journal position follows from the credit and its revision unless given as
    `at`."""
    kind = CreditGranted if revision == 1 else CreditAdjusted
    name = f"{subscription}/{cause}/{period}/{revision}"
    position = at or (0, int.from_bytes(sha256(name.encode()).digest()[:6]), 0)
    return kind(
        account=account,
        subscription=subscription,
        credit=f"{subscription}/{cause}/{period}",
        revision=revision,
        cause=cause,  # type: ignore[arg-type]
        period=period,
        amount=parse_amount(amount),
        total=parse_amount(total or amount),
        currency=currency,
        terms="2023-02-02",
        calculation=calculation,
        journal=JournalPosition(*position, digest="00"),
    )


def quota_warning(
    percent: int = 75, *, at: int = 0, restored: bool = False, subscription: str = "S-1"
) -> QuotaWarned:
    """A record of sla.quota: a threshold crossed, or fallen below again, by the journal entry `at`."""
    kind = QuotaRestored if restored else QuotaWarned
    return kind(
        "A-1", subscription, date(2025, 1, 1), percent, 45, 60, JournalPosition(0, at, 1, digest="00")
    )


def month_closed(month: str, subscription: str = "S-1") -> MonthClosed:
    """A record of sla.months: nothing was down in `month`."""
    position = JournalPosition(0, 7, 0, "00")
    return MonthClosed("A-1", subscription, month, 1, 1, 0, 0, 0, "100.000", True, "2023-02-02", position)


STARTED = {
    "account": "A-1",
    "subscription": "S-1",
    "deployment": "cloud",
    "targets": ["T-1"],
    "price": "1200.00",
    "currency": "CHF",
    "term": "year",
    "starts_on": "2025-01-01",
    "language": "fr",
}


def start(http: TestClient, subscription: str = "S-1", **fields: Any) -> None:
    response = http.post("/subscriptions", json={**STARTED, "subscription": subscription, **fields})
    assert response.status_code == 201, response.text


def gauge(name: str, **labels: str) -> float | None:
    return metrics.REGISTRY.get_sample_value(f"garant_billing_{name}", labels)


def raise_and_cancel(billing: Billing, rules: InvoicingRules = RULES, ends_on: str = "2026-01-01") -> None:
    """1,200 a year, 1,800 from June 2025; the cancellation is recorded on 15 January 2026."""
    billing.start()
    billing.issue("2025-01-01", rules)
    billing.change_price("2025-06-01", "1800.00")
    billing.cancel(ends_on)
