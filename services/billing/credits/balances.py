"""The balance of each credit: what was granted, used by invoices, settled by hand, and is still open.

A ledger entry is never changed; another one undoes it. So a balance is the sum of a credit's entries. This
module reads no clock and no database.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import date
from typing import Literal, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from garant.choices import CreditStatus
from garant.money import Amount
from garant.time import Instant

EntryKind = Literal["credit", "deduction", "reversal", "settlement", "write-off"]
"""What an entry records:

- credit: by how much a revision changed a credit.
- deduction: what an invoice deducted or, above zero, took back.
- reversal: the undoing of a deduction, because its invoice was voided.
- settlement: what was paid out or waived by hand.
- write-off: what was declined, or forfeited when the subscription ended or, above zero, is no longer.
"""
ReviewReason = Literal["unmeasured", "unconfirmed", "unpromised", "restated"]
"""Why a credit is held whatever its amount:

- unmeasured: it would be smaller if the unmeasured time of its period had been up.
- unconfirmed: it would be smaller without the outages that only a monitor has reported.
- unpromised: it rests on the built-in terms, which the vendor never promised.
- restated: the present rules lead to other revisions, and their total waits in quarantine.
"""
PRICE = "price"
"""The cause of settlements that pay out the difference after a lower price (see price_settlement.py)."""
RESTORED = "restored/"
"""What the keys of settlements and releases begin with where a restore does not know their own."""
OFFSET_NOTE = "offset against other credits of the subscription"
"""The note of settlements that cover a credit below zero with another one."""


class LedgerEntry(Struct, frozen=True):
    """An entry of the ledger. `amount` (hundredths) is added to what the customer is still to get."""

    sequence: int
    kind: EntryKind
    account: str
    subscription: str
    credit: str
    amount: Amount
    currency: str
    booked_at: Instant
    cause: str
    period: str
    revision: int | None = None
    total: Amount | None = None
    invoice: str | None = None
    invoice_line: int | None = None
    reverses: int | None = None
    note: str | None = None
    author: str | None = None
    """Who settled the credit by hand (a staff id)."""
    document: str | None = None
    """The number of another billing system's invoice or credit note that deducted the credit."""
    held: bool = False
    """Whether a daily limit holds this revision."""
    needs_claim: bool = False
    claim_until: date | None = None
    forfeits: bool = False
    claimed: bool = False
    """These four are the conditions of this revision, and whether the credit is claimed by now."""
    review: ReviewReason | None = None
    """Why this revision needs a review, unless somebody has released it."""


class _Conditions(NamedTuple):
    revision: int
    is_grant: bool
    """Whether the revision raised the credit from zero."""
    needs_claim: bool
    claim_until: date | None
    forfeits: bool


class CreditBalance(Struct, frozen=True):
    """The balance of one credit, in hundredths. Its `number` is that of its first ledger entry, so later
    credits have higher ones."""

    account: str
    subscription: str
    credit: str
    cause: str
    period: str
    currency: str
    granted: Amount = Amount(0)
    revisions: tuple[int, ...] = ()
    last_total: Amount = Amount(0)
    used: Amount = Amount(0)
    """What valid invoices have deducted, less what they took back."""
    settled: Amount = Amount(0)
    """What was paid out by hand (above zero) or waived (below)."""
    held_amount: Amount = Amount(0)
    """The sum of its held revisions; zero or less where later revisions took back what was beyond the
    limit."""
    number: int = 0
    booked_at: Instant = Instant(0)
    needs_claim: bool = False
    claim_until: date | None = None
    """The last local date for the claim; None: at any time."""
    claimed: bool = False
    forfeits: bool = False
    """Whether what is left of it is written off when the subscription has ended."""
    written_off: Amount = Amount(0)
    was_earned: bool = False
    """Whether any revision had a total. Only those have conditions."""
    review: ReviewReason | None = None
    """Why its last revision needs a review, unless somebody has released it."""
    conditions: tuple[_Conditions, ...] = ()
    """Those of the revisions that had a total, in the order of the revisions."""

    @property
    def open(self) -> Amount:
        """Above zero: to be deducted from the next invoice. Below zero: to be taken back."""
        return Amount(self.granted - self.used - self.settled - self.written_off - self.claimable)

    @property
    def is_unclaimed(self) -> bool:
        """Whether it waits for a claim. What was deducted while it needed none stays deducted."""
        gone = self.used + self.settled + self.written_off
        return self.needs_claim and not self.claimed and (not gone or self.granted > gone)

    @property
    def was_automatic(self) -> bool:
        """Whether any revision needed no claim, so that the credit may have been approved without one."""
        return not all(one.needs_claim for one in self.conditions)

    @property
    def claimable(self) -> Amount:
        """What the customer has to ask for before it is open."""
        return Amount(self.granted - self.used - self.settled - self.written_off if self.is_unclaimed else 0)

    def is_late(self, day: date) -> bool:
        """Whether a claim on that local date comes after the last day."""
        return self.claim_until is not None and day > self.claim_until

    @property
    def incomplete(self) -> bool:
        """Whether revisions are missing, or do not add up to the total in the last one. An incomplete credit
        is neither deducted nor taken back."""
        every_revision = tuple(range(1, len(self.revisions) + 1))
        return self.revisions != every_revision or self.granted != self.last_total

    @property
    def needs_release(self) -> bool:
        """Whether a daily limit or a review holds whatever is open of the credit, now or after a claim."""
        return self.held_amount > 0 or self.review is not None

    @property
    def is_declined(self) -> bool:
        """Whether somebody wrote it off, because the vendor never promised it."""
        return self.review == "unpromised" and self.written_off > 0

    @property
    def held(self) -> bool:
        """Whether no invoice may deduct the credit until it is released. A credit is held as a whole. One
        below zero is never held, so that it can be taken back."""
        return self.needs_release and self.open > 0

    @property
    def status(self) -> CreditStatus:
        """What became of the credit; only `status_on` knows whether it has expired."""
        if self.claimable:
            return "claimable"
        if self.open:
            return "held" if self.held else "open"
        return "written-off" if self.written_off else "deducted"

    def status_on(self, today: date) -> CreditStatus:
        return "expired" if self.claimable and self.is_late(today) else self.status


def compute_balances(entries: Iterable[LedgerEntry]) -> list[CreditBalance]:
    """The balance of each credit, in the order in which they were first booked."""
    balances: dict[tuple[str, str], CreditBalance] = {}
    for entry in entries:
        if entry.cause == PRICE:
            continue  # a price difference that was paid out belongs to no credit
        key = (entry.subscription, entry.credit)
        before = balances.get(key)
        if entry.kind == "credit":
            balances[key] = _add_revision(before, entry)
        elif before is None:
            raise ValueError(f"ledger entry {entry.sequence} uses {entry.credit}, which was never booked")
        elif entry.kind == "write-off":
            balances[key] = replace(before, written_off=Amount(before.written_off - entry.amount))
        elif entry.kind == "settlement":
            balances[key] = replace(before, settled=Amount(before.settled - entry.amount))
        else:
            balances[key] = replace(before, used=Amount(before.used - entry.amount))
    return list(balances.values())


def _add_revision(before: CreditBalance | None, entry: LedgerEntry) -> CreditBalance:
    if entry.revision is None or entry.total is None:
        raise ValueError(f"ledger entry {entry.sequence} books a credit without revision and total")
    if before is None:
        of_credit = (entry.account, entry.subscription, entry.credit, entry.cause, entry.period)
        before = CreditBalance(*of_credit, entry.currency, number=entry.sequence, booked_at=entry.booked_at)
    is_newest = entry.revision > max(before.revisions, default=0)
    return replace(
        _add_conditions(before, entry) if entry.total else before,
        granted=Amount(before.granted + entry.amount),
        revisions=tuple(sorted((*before.revisions, entry.revision))),
        last_total=entry.total if is_newest else before.last_total,
        review=entry.review if is_newest else before.review,
        held_amount=Amount(before.held_amount + (entry.amount if entry.held else 0)),
    )


def _add_conditions(before: CreditBalance, entry: LedgerEntry) -> CreditBalance:
    """Of the conditions of the first and the last revision, those that are best for the customer count. So a
    backdated change of plan takes away nothing that a credit was granted with, and can be undone. A credit
    that was withdrawn begins anew."""
    added = _Conditions(
        entry.revision or 0, entry.amount == entry.total, entry.needs_claim, entry.claim_until, entry.forfeits
    )
    conditions = tuple(sorted((*before.conditions, added), key=lambda one: one.revision))
    first, last = next((one for one in reversed(conditions) if one.is_grant), conditions[0]), conditions[-1]
    return replace(
        before,
        needs_claim=first.needs_claim and last.needs_claim,
        claim_until=first.claim_until and last.claim_until and max(first.claim_until, last.claim_until),
        claimed=before.claimed or entry.claimed,
        forfeits=first.forfeits and last.forfeits,
        was_earned=True,
        conditions=conditions,
    )


def is_deductible(balance: CreditBalance, account: str, currency: str) -> bool:
    """Whether an invoice of `account` in `currency` may deduct this credit or take it back."""
    fits = balance.account == account and balance.currency == currency
    return fits and not balance.incomplete and not balance.held and not balance.is_unclaimed


UnsettledReason = Literal[
    "over-limit",
    "subscription-ended",
    "cannot-be-taken-back",
    "unknown-subscription",
    "incomplete",
    "other-account-or-currency",
    "price-changed",
]


class UnsettledCredit(Struct, frozen=True):
    """The open amount (hundredths) of a credit that no coming invoice will settle, and why."""

    account: str
    subscription: str
    credit: str
    cause: str
    period: str
    amount: Amount
    currency: str
    reason: UnsettledReason


def find_unsettled(
    balances: Iterable[CreditBalance], *, account: str | None, currency: str | None, ended: bool
) -> list[UnsettledCredit]:
    """The open credits of one subscription that no coming invoice will settle.

    `account` is None for a subscription that was never started, and `ended` is whether all its terms are
    invoiced. A credit below zero counts only as far as the subscription's other open credits do not cover it.
    What is forfeited at the end is not among them.
    """
    unsettled: list[UnsettledCredit] = []
    deductible: list[CreditBalance] = []
    for balance in balances:
        if balance.open == 0 and not balance.incomplete:
            continue
        if balance.held:
            unsettled.append(_unsettled(balance, "over-limit", balance.open))
        elif account is None:
            unsettled.append(_unsettled(balance, "unknown-subscription", balance.open))
        elif balance.incomplete:
            unsettled.append(_unsettled(balance, "incomplete", balance.open))
        elif currency is None or not is_deductible(balance, account, currency):
            unsettled.append(_unsettled(balance, "other-account-or-currency", balance.open))
        else:
            deductible.append(balance)
    net = sum(balance.open for balance in deductible)
    if net < 0:
        below_zero = [balance for balance in deductible if balance.open < 0]
        return unsettled + _spread(below_zero, net, "cannot-be-taken-back")
    if net > 0 and ended:
        above_zero = [balance for balance in deductible if balance.open > 0 and not balance.forfeits]
        return unsettled + _spread(above_zero, net, "subscription-ended")
    return unsettled


def as_price_change(balance: CreditBalance) -> UnsettledCredit:
    """The open price change of a term that was invoiced here before another system took over."""
    return _unsettled(balance, "price-changed", balance.open)


def _unsettled(balance: CreditBalance, reason: UnsettledReason, amount: int) -> UnsettledCredit:
    of_credit = (balance.account, balance.subscription, balance.credit, balance.cause, balance.period)
    return UnsettledCredit(*of_credit, Amount(amount), balance.currency, reason)


def _spread(balances: Sequence[CreditBalance], net: int, reason: UnsettledReason) -> list[UnsettledCredit]:
    """Divides `net` among the credits, beginning with the one that was booked last."""
    sign = 1 if net > 0 else -1
    left = abs(net)
    parts: list[UnsettledCredit] = []
    for balance in reversed(balances):
        part = min(abs(balance.open), left)
        if part:
            parts.append(_unsettled(balance, reason, sign * part))
            left -= part
    return parts[::-1]
