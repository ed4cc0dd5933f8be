"""Computes the balance of each credit: how much was granted, deducted by invoices and settled by hand, and
how much is still open.

A ledger entry is never changed, only reversed by a later entry, so a balance is the sum of the credit's
entries. This module reads no clock and no database.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from datetime import date
from typing import Literal, NamedTuple, get_args

from msgspec import Struct
from msgspec.structs import force_setattr, replace

from garant.choices import CreditStatus, DocumentKind
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.purposes import Purpose, infer_purpose

EntryKind = Literal["credit", "deduction", "reversal", "settlement", "write-off"]
"""What a ledger entry records:

- credit: a revision raised or lowered a credit.
- deduction: an invoice deducted a credit. With a positive amount, the invoice took back an earlier deduction.
- reversal: a deduction was undone because its invoice was voided.
- settlement: a credit was settled without an invoice from Garant, for example paid out by hand.
- write-off: staff declined a credit, or it was forfeited when the subscription ended. A positive amount
  reverses a write-off.
"""
ReviewReason = Literal[
    "unmeasured", "unconfirmed", "mismatched", "unpromised", "imported", "restated", "claim", "declined"
]
"""Why a credit is held for a person's review, whatever its amount:

- unmeasured: the credit would be smaller if the unmeasured time in its period counted as uptime.
- unconfirmed: the credit would be smaller without the outages that only an external monitor has reported.
- mismatched: the credit rests on a price, billing period or date that billing does not have.
- unpromised: the credit was granted under Garant's built-in terms, which the vendor never promised, or has
  not chosen yet.
- imported: the credit would be smaller without imported downtime, so the vendor may have paid it already.
- restated: the rules have changed and now give different revisions. The new total waits for a decision.
- declined: the credit has risen since staff declined it, or may replace a credit that they declined.
- claim: the customer's claim awaits approval, and no other reason applies.
"""
DECLINE = "decline"
"""The `kind` of a `CreditDecision` that declines a credit, or withdraws a decline."""
OWED = "owed"
"""The `kind` of a `CreditDecision` that a credit from imported history was not paid before Garant."""
PRICE = "price"
"""The `cause` of ledger entries that settle a price change, not an SLA credit (see price_settlement.py)."""
UNDONE = "undone/"
"""An entry that undoes a manual settlement has a key made of this prefix and that settlement's key."""
_DOCUMENT_KINDS = get_args(DocumentKind)


class LedgerEntry(Struct, frozen=True):
    """An entry in the credit ledger. `amount` is in hundredths: a positive amount raises what the vendor owes
    the customer, and a negative amount lowers it."""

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
    """Whether this revision is on hold because of a daily credit limit."""
    needs_claim: bool = False
    claim_until: date | None = None
    forfeits: bool = False
    claimed: bool = False
    """Whether this revision needs a claim and the customer has claimed the credit by now. The three fields
    above come from the terms: `needs_claim`, `claim_until` (the last date for the claim) and `forfeits`
    (whether unused credit is lost when the subscription ends)."""
    review: ReviewReason | None = None
    """Why this revision needs a person's review. None if it needs no review, or if staff have released it."""
    has_claim_hold: bool = False
    """Whether this revision put the customer's claim on hold, and staff have not yet approved the claim."""
    settlement_key: str | None = None
    decline_reason: str | None = None
    """The reason for a decline, if this write-off changes the declined amount. An empty string means that the
    decline is withdrawn."""
    purpose: Purpose | None = None
    """What a settlement or a write-off is for. Other entries have None."""
    credit_note: str | None = None
    """The number of Garant's own credit note that settled the amount."""
    declined_revision: int | None = None
    """The credit's latest revision at the time when this entry changed the declined amount."""
    document_date: date | None = None
    """The date on the other billing system's `document`, if known. The date that was given last for a
    document applies to all of the credit's entries with that document."""
    is_renewed: bool = False
    """Whether the customer got a new period to claim. That happens when a staff decision, such as a
    correction, makes a credit claimable for the first time. The new period counts from that decision."""

    def __post_init__(self) -> None:
        if self.purpose is None and self.kind in ("settlement", "write-off"):
            for name, value in infer_purpose(self.settlement_key or "", self.note or "").items():
                force_setattr(self, name, value)

    @property
    def is_undo(self) -> bool:
        return (self.settlement_key or "").startswith(UNDONE)

    @property
    def is_offset(self) -> bool:
        return self.purpose == "offset"

    @property
    def only_dates(self) -> bool:
        """Whether the entry moves no money, and only corrects the date of its `document`."""
        return self.document is not None and not self.amount

    @property
    def undo_reason(self) -> str | None:
        return self.note if self.is_undo else None


class _Restrictions(NamedTuple):
    revision: int
    is_grant: bool
    """Whether the revision raised the credit from zero."""
    needs_claim: bool
    claim_until: date | None
    forfeits: bool


class CreditBalance(Struct, frozen=True):
    """The balance of one credit, in hundredths. `number` is the sequence number of the credit's first ledger
    entry, so later credits have higher numbers."""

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
    """The amount that valid invoices have deducted, minus the amount that they have taken back."""
    settled: Amount = Amount(0)
    """The amount that was settled without an invoice from Garant. It is positive if staff paid the credit out
    or another billing system deducted it, and negative if a debt of the customer was waived."""
    held_amount: Amount = Amount(0)
    """The net amount of the revisions that are on hold because of a daily credit limit. It is zero or
    negative if later revisions have cancelled the increase that exceeded the limit."""
    number: int = 0
    booked_at: Instant = Instant(0)
    needs_claim: bool = False
    claim_until: date | None = None
    """The last local date on which the customer can claim the credit. None if there is no deadline."""
    claimed: bool = False
    forfeits: bool = False
    """Whether the unused part of the credit is written off when the subscription has ended."""
    written_off: Amount = Amount(0)
    was_earned: bool = False
    """Whether any revision of the credit had a total other than zero. Only such revisions carry restrictions,
    such as a deadline for a claim."""
    review: ReviewReason | None = None
    """Why the credit's last revision needs a person's review. None if it needs no review, or if staff have
    released it."""
    restrictions: tuple[_Restrictions, ...] = ()
    """The restrictions of each revision whose total was not zero, in the order of the revisions."""
    owed: Amount = Amount(0)
    """The unpaid amount that the customer keeps, although the terms forfeit unused credit at the
    subscription's end. The customer keeps what an invoice could have deducted, or everything if the
    subscription has a successor. Only `read_with_owed` fills this field in."""
    has_claim_hold: bool = False
    """Whether staff have yet to approve the claim. Unlike `awaits_approval`, this stays true after a
    decline."""
    declined: Amount = Amount(0)
    """The amount that staff declined. Unlike the amount in `written_off`, no invoice may deduct it."""
    decline_reason: str | None = None
    """Why staff declined the credit, or None. It stays set even if a revision lowers `declined` to 0."""
    declined_revision: int = 0
    """The revision that the credit had reached when the declined amount last changed. If a restored ledger
    has the decline but still lacks this revision, the credit is `incomplete`."""
    uses: tuple[LedgerEntry, ...] = ()
    """The credit's deductions and settlements, and their reversals."""

    @property
    def documents(self) -> dict[tuple[DocumentKind, str], int]:
        """The amount that each document has deducted, by the document's kind and number. The amount is
        negative if the document took a deduction back. A voided invoice cancels out, and is left out."""
        sums = Counter[tuple[DocumentKind, str]]()
        for entry in self.uses:
            for kind in _DOCUMENT_KINDS:
                if number := getattr(entry, kind):
                    sums[kind, number] -= entry.amount
        return {document: amount for document, amount in sums.items() if amount}

    @property
    def invoices(self) -> list[str]:
        """The numbers of the `documents` on which the credit stands as deducted."""
        return [*dict.fromkeys(number for (_, number), amount in self.documents.items() if amount > 0)]

    @property
    def payable(self) -> Amount:
        """The granted amount without the declined part."""
        return Amount(self.granted - self.declined)

    @property
    def open(self) -> Amount:
        """The amount that is still to be settled. The next invoice deducts a positive amount. A negative
        amount means that the customer got too much, which is to be taken back."""
        return Amount(self.payable - self.used - self.settled - self.written_off - self.claimable)

    @property
    def open_at_end(self) -> Amount:
        """The part of the open amount that is not forfeited when the subscription ends."""
        return min(self.open, self.owed) if self.forfeits else self.open

    @property
    def is_unclaimed(self) -> bool:
        """Whether the credit is waiting for the customer's claim. An amount that was deducted before the
        credit needed a claim stays deducted."""
        gone = self.used + self.settled + self.written_off + self.declined
        return self.needs_claim and not self.claimed and (not gone or self.granted > gone)

    @property
    def was_automatic(self) -> bool:
        """Whether at least one revision of the credit was granted without requiring a claim. Such a credit
        may already have been approved for deduction, although the customer never claimed it."""
        return not all(one.needs_claim for one in self.restrictions)

    @property
    def claimable(self) -> Amount:
        """The amount that the customer has to claim before an invoice can deduct it."""
        return Amount(self.payable - self.used - self.settled - self.written_off if self.is_unclaimed else 0)

    def is_late(self, day: date) -> bool:
        """Whether a claim made on the local date `day` misses the credit's deadline."""
        return self.claim_until is not None and day > self.claim_until

    @property
    def incomplete(self) -> bool:
        """Whether revisions of the credit are missing, or their amounts do not add up to the total in the
        last revision. Invoices neither deduct an incomplete credit nor take it back."""
        every_revision = tuple(range(1, max(len(self.revisions), self.declined_revision) + 1))
        return self.revisions != every_revision or self.granted != self.last_total

    @property
    def needs_release(self) -> bool:
        """Whether a daily limit or a review requires staff to release the credit. Unlike `held`, this can be
        true while nothing is open, for example before the customer has claimed the credit."""
        return self.held_amount > 0 or self.review is not None

    @property
    def is_unpromised_write_off(self) -> bool:
        """Whether staff wrote the credit off because the vendor never promised it."""
        return self.review == "unpromised" and self.written_off > 0

    @property
    def held(self) -> bool:
        """Whether no invoice may deduct the credit until staff release it. A credit is always held as a
        whole. A credit with a negative open amount is never held, so that an invoice can take it back."""
        return self.needs_release and self.open > 0

    @property
    def awaits_approval(self) -> bool:
        """Whether the credit is held until staff approve or decline the customer's claim."""
        return self.has_claim_hold and self.held

    @property
    def status(self) -> CreditStatus:
        """The credit's status, ignoring the claim deadline. `status_on` can also return "expired"."""
        if self.claimable:
            return "claimable"
        if self.open:
            return "held" if self.held else "open"
        return "written-off" if self.written_off or self.declined else "deducted"

    def status_on(self, today: date) -> CreditStatus:
        return "expired" if self.claimable and self.is_late(today) else self.status


def compute_balances(entries: Iterable[LedgerEntry]) -> list[CreditBalance]:
    """Returns the balance of each credit, in the order in which the credits were first booked."""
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
        elif entry.decline_reason is not None:
            left, why = Amount(before.declined - entry.amount), entry.decline_reason or None
            revision = entry.declined_revision or 0
            balances[key] = replace(before, declined=left, decline_reason=why, declined_revision=revision)
        elif entry.kind == "write-off":
            balances[key] = replace(before, written_off=Amount(before.written_off - entry.amount))
        elif entry.kind == "settlement":
            settled = Amount(before.settled - entry.amount)
            balances[key] = replace(before, settled=settled, uses=(*before.uses, entry))
        else:
            balances[key] = replace(
                before, used=Amount(before.used - entry.amount), uses=(*before.uses, entry)
            )
    return list(balances.values())


def without_undone(entries: Sequence[LedgerEntry]) -> list[LedgerEntry]:
    """Returns a subscription's entries without the undone settlements and their counter-entries."""
    undos = {one.settlement_key for one in entries if one.is_undo}
    return [one for one in entries if not one.is_undo and f"{UNDONE}{one.settlement_key}" not in undos]


def _add_revision(before: CreditBalance | None, entry: LedgerEntry) -> CreditBalance:
    if entry.revision is None or entry.total is None:
        raise ValueError(f"ledger entry {entry.sequence} books a credit without revision and total")
    if before is None:
        of_credit = (entry.account, entry.subscription, entry.credit, entry.cause, entry.period)
        before = CreditBalance(*of_credit, entry.currency, number=entry.sequence, booked_at=entry.booked_at)
    has_claim_hold = before.has_claim_hold or entry.has_claim_hold
    is_newest = entry.revision > max(before.revisions, default=0)
    return replace(
        _add_restrictions(before, entry) if entry.total else before,
        granted=Amount(before.granted + entry.amount),
        revisions=tuple(sorted((*before.revisions, entry.revision))),
        last_total=entry.total if is_newest else before.last_total,
        review=(entry.review if is_newest else before.review) or ("claim" if has_claim_hold else None),
        has_claim_hold=has_claim_hold,
        held_amount=Amount(before.held_amount + (entry.amount if entry.held else 0)),
    )


def _add_restrictions(before: CreditBalance, entry: LedgerEntry) -> CreditBalance:
    """Returns the balance updated with the restrictions of the revision `entry`: whether the credit must be
    claimed, by when, and whether it is forfeited when the subscription ends.

    For each restriction, the credit's first and last revisions are compared, and the value that is better for
    the customer applies. A backdated change of plan therefore cannot tighten the restrictions that a credit
    was granted with. Revisions in between are ignored, so that a mistaken change of plan can be undone. If a
    credit fell to zero and was granted again, the new grant counts as its first revision.
    """
    added = _Restrictions(
        entry.revision or 0, entry.amount == entry.total, entry.needs_claim, entry.claim_until, entry.forfeits
    )
    restrictions = tuple(sorted((*before.restrictions, added), key=lambda one: one.revision))
    first = next((one for one in reversed(restrictions) if one.is_grant), restrictions[0])
    last = restrictions[-1]
    return replace(
        before,
        needs_claim=first.needs_claim and last.needs_claim,
        claim_until=first.claim_until and last.claim_until and max(first.claim_until, last.claim_until),
        claimed=before.claimed or entry.claimed,
        forfeits=first.forfeits and last.forfeits,
        was_earned=True,
        restrictions=restrictions,
    )


def is_deductible(balance: CreditBalance, account: str, currency: str) -> bool:
    """Whether an invoice of `account` in `currency` may deduct this credit or take it back."""
    fits = balance.account == account and balance.currency == currency
    return fits and not balance.incomplete and not balance.held and not balance.is_unclaimed


UnsettledReason = Literal[
    "over-limit",
    "claim",
    "subscription-ended",
    "cannot-be-taken-back",
    "unknown-subscription",
    "incomplete",
    "other-account-or-currency",
    "price-changed",
    "needs-credit-note",
]


class UnsettledCredit(Struct, frozen=True):
    """A credit that no invoice will settle unless somebody acts, with its open amount (in hundredths) and the
    reason."""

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
    """Returns a subscription's credits that need attention because no invoice will settle them. Only open or
    incomplete credits count. `account` is None if the subscription was never started. `ended` is whether all
    of its billing periods are invoiced. Deductible credits are netted first: credits of -30 and 20 leave -10
    unsettled. After the end, a credit that `forfeits` is reported only if part of it is still `owed`."""
    unsettled: list[UnsettledCredit] = []
    deductible: list[CreditBalance] = []
    for balance in balances:
        if balance.open == 0 and not balance.incomplete:
            continue
        if balance.held:
            unsettled.append(
                _unsettled(balance, "claim" if balance.awaits_approval else "over-limit", balance.open)
            )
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
        above_zero = [balance for balance in deductible if balance.open_at_end > 0]
        return unsettled + _spread(above_zero, net, "subscription-ended")
    return unsettled


def as_price_change(balance: CreditBalance) -> UnsettledCredit:
    """Reports an open price change as unsettled. This is for a billing period that Garant invoiced before
    another system took over the invoicing, so no invoice from Garant will settle the change."""
    return _unsettled(balance, "price-changed", balance.open)


def _unsettled(balance: CreditBalance, reason: UnsettledReason, amount: int) -> UnsettledCredit:
    of_credit = (balance.account, balance.subscription, balance.credit, balance.cause, balance.period)
    return UnsettledCredit(*of_credit, Amount(amount), balance.currency, reason)


def _spread(balances: Sequence[CreditBalance], net: int, reason: UnsettledReason) -> list[UnsettledCredit]:
    """Divides the amount `net` (hundredths) among the credits in `balances`, and returns each part as an
    `UnsettledCredit`. The credit that was booked last is filled first, up to its open amount."""
    sign = 1 if net > 0 else -1
    left = abs(net)
    parts: list[UnsettledCredit] = []
    for balance in reversed(balances):
        part = min(abs(balance.open_at_end), left)
        if part:
            parts.append(_unsettled(balance, reason, sign * part))
            left -= part
    return parts[::-1]
