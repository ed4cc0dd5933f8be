"""The changes to credits that some events would cause."""

from datetime import date
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from garant.events import Credit, CreditCause, JournalPosition, QuotaWarned
from shared.terms.credit_periods import period_length

ChangeKind = Literal["new", "changed", "withdrawn", "temporary", "expected"]
"""The kind of change to a credit. Two kinds need explaining:

- temporary: one event raises the credit, and a later one takes that back.
- expected: the credit's month is still open. It is granted at the close, if the targets stay up from now on.
"""


class CreditChange(Struct, frozen=True):
    """A credit's total `before` and `after` the previewed events, and its `highest` in between (hundredths).

    - `month` is like "2026-11". For a longer period, it is the last month.
    - `is_due_to_gaps`: the credit would be smaller if gaps in monitoring counted as uptime.
    - `held`: billing would hold the credit back, because of such gaps, a daily limit, `is_promised` or
      `is_imported`.
    - `has_ended`: the subscription has ended, so no invoice will deduct the credit.
    - `needs_claim`: the customer has to ask for the credit, by the local date `claim_until` if that is set.
    - `is_expired`: that date has passed without a claim.
    - `forfeits`: what is left of the credit is written off when the subscription ends.
    - `payable`: the amount that becomes payable because these restrictions change. It is negative if an
      amount that was payable needs a claim again.
    """

    account: str
    subscription: str
    credit: str
    cause: CreditCause
    period: str
    month: str
    currency: str
    before: int
    after: int
    highest: int
    kind: ChangeKind
    uptime_percent: str | None = None
    is_due_to_gaps: bool = False
    held: bool = False
    has_ended: bool = False
    needs_claim: bool = False
    claim_until: str | None = None
    is_expired: bool = False
    forfeits: bool = False
    payable: int = 0
    is_promised: bool = True
    """False if the credit rests only on built-in terms that never applied. Billing holds it back."""
    limited_by: str | None = None
    """The rule, "cap" or "minimum", that makes `after` less than the earned amount. None if neither does."""
    deducted: int = 0
    """For a credit that decreases, how much of it was already deducted or paid out."""
    is_imported: bool = False
    """Whether more money comes of imported downtime. Billing holds it until staff say whether it is paid."""

    @property
    def is_automatic(self) -> bool:
        """Whether the customer gets the whole credit without a claim, even after the subscription ends."""
        return not (self.needs_claim or self.forfeits)

    @property
    def pays_more(self) -> bool:
        """Whether the customer gets more money that needs no claim or review, and cannot be forfeited."""
        is_owed = self.is_promised and not self.is_imported
        return is_owed and self.is_automatic and max(self.difference, self.payable) > 0

    @property
    def is_written_off(self) -> bool:
        return self.forfeits and self.has_ended

    @property
    def difference(self) -> int:
        return self.after - self.before

    @property
    def overpaid(self) -> int:
        """How much of the decrease the customer has already received. An overpayment left by an earlier
        correction is not counted again."""
        return max(min(self.deducted, self.before) - self.after, 0)


class TerminationChange(Struct, frozen=True, order=True):
    """A right to terminate that the events would give or take away, for the period that ends with `month`."""

    account: str
    subscription: str
    month: str
    may_terminate: bool


class CurrencyTotal(Struct):
    """The sum of the previewed changes in one currency (hundredths). `difference` is the net change. Of that,
    billing would hold back `held`, `on_claim` needs a claim, and `expired` can no longer be claimed.
    `expected` is a separate forecast for periods that are still open."""

    currency: str
    difference: int = 0
    held: int = 0
    expected: int = 0
    on_claim: int = 0
    expired: int = 0
    payable: int = 0
    """Existing credit that becomes payable, as it no longer needs a claim or is no longer written off."""
    unclaimed_again: int = 0
    overpaid: int = 0
    """The part of the decreases that was already deducted or paid out."""


class CreditPreview(Struct, frozen=True):
    """The effects that some events would have on credits, if they were published.

    - `changes` are sorted by account and month, and `revisions` in the order in which billing would get them.
    - `rejected` has the reasons why events would be rejected.
    - `unrecorded` counts the published events that are not in the journal yet. The preview includes them.
    - `knows_holds` says whether billing was asked which credits it would hold.
    - `quota_warnings` would be emailed to customers, one for each subscription.
    - `renewals` pairs a revision's journal position with a new claim deadline, which billing may refuse.
    """

    changes: list[CreditChange] = []
    revisions: list[Credit] = []
    rejected: list[str] = []
    unrecorded: int = 0
    knows_holds: bool = False
    quota_warnings: list[QuotaWarned] = []
    terminations: list[TerminationChange] = []
    renewals: list[tuple[JournalPosition, date]] = []

    @property
    def credited(self) -> set[str]:
        """The subscriptions that would get more credit without a claim. Credit that is forfeited at the end
        counts too: if an earlier invoice could have deducted that credit, billing refunds it."""
        return {change.subscription for change in self.changes if replace(change, forfeits=False).pays_more}

    @property
    def totals(self) -> list[CurrencyTotal]:
        totals: dict[str, CurrencyTotal] = {}
        for change in self.changes:
            total = totals.setdefault(change.currency, CurrencyTotal(change.currency))
            if change.kind == "expected":
                total.expected += change.difference
            else:
                total.difference += change.difference
                total.held += max(change.difference, 0) if change.held else 0
                if change.is_expired:
                    total.expired += max(change.difference, 0)
                elif change.needs_claim:
                    total.on_claim += max(change.difference, 0)
                total.payable += max(change.payable, 0)
                total.unclaimed_again += max(-change.payable, 0)
                total.overpaid += change.overpaid
        return [totals[currency] for currency in sorted(totals)]

    @property
    def expects_quarter(self) -> bool:
        """Whether any expected change belongs to an open quarter or year, rather than a month."""
        return any(one.kind == "expected" and period_length(one.period) != "month" for one in self.changes)

    @property
    def due_to_gaps(self) -> list[CreditChange]:
        """The credits that rise only because so little of their month was measured."""
        return [change for change in self.changes if change.is_due_to_gaps and change.difference > 0]

    @property
    def imported(self) -> list[CreditChange]:
        """The credits for which staff will have to say whether they were paid before Garant."""
        return [change for change in self.changes if change.is_imported and not change.is_expired]

    @property
    def refunded(self) -> list[CreditChange]:
        """The credits for which billing issues and emails a credit note."""
        return [change for change in self.changes if change.has_ended and change.pays_more]
