"""What was recorded late, and what it changed."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Literal

from garant.client.endpoint import Endpoint
from garant.client.fields import Money, Time

LateKind = Literal[
    "state", "correction", "import", "maintenance", "start", "price", "plan", "targets", "change", "end",
    "terms", "severity", "response", "closing", "reopening", "withdrawal", "requests",
]  # fmt: skip
"""`change`: of more than one of price, plan and targets, or any event that has no kind of its own."""
FieldValue = bool | int | str | None


@dataclass(frozen=True)
class FieldChange:
    """A right, a condition of payment or another result that a late fact changed. What is false is null."""

    field: str
    """Such as `may_terminate`, `claim`, `is_forfeited`, `quota_minutes` or `uncovered`."""
    before: FieldValue
    after: FieldValue
    credit: str | None = None
    """The credit whose condition it is."""


@dataclass(frozen=True)
class LateFact:
    """What a late event, or several that were recorded together, did to one month of a subscription or to one
    ticket. "Before" is what would stand today without it and without the late facts after it."""

    kind: LateKind
    recorded_at: Time
    stated_at: Time
    """The earliest time that it states."""
    subscription: str
    month: str
    missed_before: bool
    missed_after: bool
    """Whether the promised uptime, or the ticket's first response, is missed."""
    down_before_ms: int
    down_after_ms: int
    credit_before: Money
    credit_after: Money
    """The sum of the credits for the month, the outages that began in it and the responses due in it."""
    currency: str
    credits: tuple[str, ...] = ()
    """The ids of the credits that it changed."""
    ticket: str | None = None
    targets: tuple[str, ...] = ()
    authors: tuple[str, ...] = ()
    reasons: tuple[str, ...] = ()
    resolution_missed_before: bool = False
    resolution_missed_after: bool = False
    changes: tuple[FieldChange, ...] = ()
    """What it did to all other results. A quota year belongs to the month in which it began."""
    detail: str = ""
    """Narrows `kind`: a count that is `overruling` measured downtime or ends in the `future`, the `lowering`
    of a severity, the closing of an `unanswered` ticket, `work` on one, or the `extension` of a past end."""


def for_customer(fact: LateFact) -> LateFact:
    """The fact without what only staff may see."""
    return replace(fact, targets=(), authors=(), reasons=())


LIST_LATE_FACTS = Endpoint("GET", "/accounts/{account}/late-facts", list[LateFact])
