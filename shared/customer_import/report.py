"""What an import did, or would do. Amounts are text with two decimals, and include VAT."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from datetime import date
from fractions import Fraction
from hashlib import sha256
from typing import Literal

from msgspec import Struct, json

from garant.choices import TERM_MONTHS
from garant.decoding import decoded_in_threads
from garant.events import SubscriptionEvent
from garant.money import format_amount, parse_amount, round_half_up
from shared.customer_import.findings import Finding

EmailKind = Literal["invoice", "terms", "quota"]
InvoiceState = Literal["due", "waiting", "approval", "blocked", "later"]
"""due: issued automatically, within a day. waiting: its billing periods began before the import, so a person
decides. approval: more than two are due at once. blocked: something is missing. later: the next regular
invoice, or a document that follows the subscription's end."""


class Change(Struct, frozen=True):
    """A value that changes. `column` is a column of the sheet; `before` is "" where there was none."""

    column: str
    before: str
    after: str


class Price(Struct, frozen=True):
    """What a subscription costs for each billing period (`term`), without VAT."""

    amount: str
    currency: str
    term: str

    @property
    def per_month(self) -> str:
        return format_amount(round_half_up(Fraction(parse_amount(self.amount), TERM_MONTHS[self.term])))


@decoded_in_threads
class RowResult(Struct):
    """What becomes of one row. A row that has `problems` is refused as a whole, and has no `changes`."""

    line: int
    subscription: str
    account: str = ""
    is_new: bool = False
    changes: list[Change] = []
    """Of a new subscription only its product, its end, the billing address and the contacts."""
    problems: list[Finding] = []
    warnings: list[Finding] = []
    price: Price | None = None
    """After the import."""

    @property
    def outcome(self) -> Literal["refused", "started", "changed", "unchanged"]:
        if self.problems:
            return "refused"
        return "started" if self.is_new else "changed" if self.changes else "unchanged"


class PlannedInvoice(Struct, frozen=True):
    """A document that follows from the import. Unless it is `due` or `later`, it stands for `count` invoices
    from `term_start` to `term_end` (exclusive), and `total` is their sum."""

    subscription: str
    account: str
    kind: Literal["invoice", "final-invoice", "credit-note"]
    state: InvoiceState
    term_start: date
    term_end: date
    currency: str
    total: str
    count: int = 1
    price_settlement: str = "0.00"
    """What it charges (above zero) or refunds for price changes, without VAT."""
    blocked_by: str | None = None
    email: str | None = None
    """Where it is sent once it is issued."""
    blocked_code: str | None = None


class PlannedEmail(Struct, frozen=True):
    """An email that follows from the import without anybody's doing. terms and quota are notifications that
    have been waiting for the account to have a contact, or a support hours warning that a change causes."""

    kind: EmailKind
    account: str
    to: str
    subscription: str | None = None


class Report(Struct):
    """The result of an import or its preview. `rows` are in the order of the file, and `warnings` are about
    the file as a whole. Only a preview has `invoices` and `emails`."""

    rows: list[RowResult]
    warnings: list[Finding] = []
    invoices: list[PlannedInvoice] = []
    emails: list[PlannedEmail] = []
    events: list[SubscriptionEvent] = []
    """Of a preview: what billing would publish, for whoever computes the credits that follow."""
    is_applied: bool = False

    @property
    def counts(self) -> Counter[str]:
        """The number of rows by outcome."""
        return Counter(row.outcome for row in self.rows)

    @property
    def digest(self) -> str:
        """Of a preview: differs as soon as anything that it shows does."""
        return sha256(json.encode([self.rows, self.invoices, self.emails])).hexdigest()


def sum_totals(invoices: Iterable[PlannedInvoice]) -> dict[str, str]:
    """The sum of the totals in each currency."""
    sums = Counter[str]()
    for one in invoices:
        sums[one.currency] += parse_amount(one.total)
    return {currency: format_amount(sums[currency]) for currency in sorted(sums)}
