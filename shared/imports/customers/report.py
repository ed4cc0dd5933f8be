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
from shared.imports.customers.findings import Finding

EmailKind = Literal["invoice", "terms", "quota"]
InvoiceState = Literal["due", "waiting", "approval", "blocked", "later"]
"""When a planned invoice is issued. "due": automatically, within a day. "waiting": staff decide, because its
billing periods began before the import. "approval": after approval, because more than two are due at once.
"blocked": once missing data is added. "later": as the next regular invoice, or after the subscription
ends."""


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
    """The import's result for one row. A row with `problems` is refused as a whole, and has no `changes`."""

    line: int
    subscription: str
    account: str = ""
    is_new: bool = False
    changes: list[Change] = []
    """The changed values. A new subscription lists only its product, end, billing address and contacts."""
    problems: list[Finding] = []
    warnings: list[Finding] = []
    price: Price | None = None
    """The subscription's price after the import."""

    @property
    def outcome(self) -> Literal["refused", "started", "changed", "unchanged"]:
        if self.problems:
            return "refused"
        return "started" if self.is_new else "changed" if self.changes else "unchanged"


class PlannedInvoice(Struct, frozen=True):
    """An invoice or credit note that the import would cause. In state "waiting", "approval" or "blocked", it
    stands for `count` invoices from `term_start` to `term_end` (exclusive), which add up to `total`."""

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
    """The amount that is charged (positive) or refunded (negative) for price changes, without VAT."""
    blocked_by: str | None = None
    email: str | None = None
    """The address to which the document is emailed once it is issued."""
    blocked_code: str | None = None


class PlannedEmail(Struct, frozen=True):
    """An email that the import would trigger. Giving an account its first contact releases any waiting
    "terms" and "quota" emails. The import can also cause a new "quota" warning about support hours."""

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
    """The events that billing would publish, from which the resulting credits are computed. Previews only."""
    is_applied: bool = False

    @property
    def counts(self) -> Counter[str]:
        """The number of rows by outcome."""
        return Counter(row.outcome for row in self.rows)

    @property
    def questions(self) -> list[Finding]:
        """What a person must answer before anything is imported. If one answer serves many rows, only the
        first row's question is listed."""
        asked: dict[tuple[str | None, ...], Finding] = {}
        for one in (*self.warnings, *(problem for row in self.rows for problem in row.problems)):
            if one.is_question:
                subject = map(one.values.get, ("header", "typed", "name", "currency"))
                asked.setdefault((one.code, *subject), one)
        return list(asked.values())

    @property
    def digest(self) -> str:
        """A hash of a preview's rows, invoices and emails, used to detect that the preview is outdated."""
        return sha256(json.encode([self.rows, self.invoices, self.emails])).hexdigest()


def sum_totals(invoices: Iterable[PlannedInvoice]) -> dict[str, str]:
    sums = Counter[str]()
    for one in invoices:
        sums[one.currency] += parse_amount(one.total)
    return {currency: format_amount(sums[currency]) for currency in sorted(sums)}
