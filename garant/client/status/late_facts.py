"""Late facts: events that changed a customer's results after the fact, such as a backdated correction of
downtime."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Literal

from garant.client.endpoint import Endpoint
from garant.client.fields import Money, Time

LateKind = Literal[
    "state", "correction", "import", "maintenance", "start", "price", "plan", "targets", "change", "end",
    "terms", "severity", "response", "closing", "reopening", "withdrawal", "requests",
]  # fmt: skip
"""The kind of event behind a late fact. `change` means that more than one of price, plan and targets changed
at once, or that no other kind fits the event."""
FieldValue = bool | int | str | None


@dataclass(frozen=True)
class FieldChange:
    """One result, such as the right to terminate, that changed because an event was recorded late. It has the
    values before and after the event. The boolean value false is represented as null."""

    field: str
    """The name of the changed result, such as `may_terminate`, `claim`, `is_forfeited`, `quota_minutes` or
    `uncovered`."""
    before: FieldValue
    after: FieldValue
    credit: str | None = None
    """The id of the credit that the changed field belongs to, or None if the field is not about a credit."""


@dataclass(frozen=True)
class LateFact:
    """How an event that was recorded late, such as a backdated correction, changed one month of a
    subscription or one ticket.

    Events that were recorded together, such as an import, form one late fact. The "before" fields hold the
    results as they would be today if neither this late event nor any later late event had been recorded.
    """

    kind: LateKind
    recorded_at: Time
    stated_at: Time
    """The earliest time that the late event refers to, such as the start of a corrected outage."""
    subscription: str
    month: str
    missed_before: bool
    missed_after: bool
    """Whether the uptime target, or the ticket's first-response deadline, is missed after the late event."""
    down_before_ms: int
    down_after_ms: int
    credit_before: Money
    credit_after: Money
    """The sum of the credits after the late event. It covers the month's uptime, the outages that began in
    the month, and the responses that were due in the month."""
    currency: str
    credits: tuple[str, ...] = ()
    """The ids of the credits that the late event changed."""
    ticket: str | None = None
    targets: tuple[str, ...] = ()
    authors: tuple[str, ...] = ()
    reasons: tuple[str, ...] = ()
    resolution_missed_before: bool = False
    resolution_missed_after: bool = False
    changes: tuple[FieldChange, ...] = ()
    """The late event's other effects, for which `LateFact` has no field. A change to a support quota is
    listed under the month in which the quota's year began."""
    detail: str = ""
    """A more specific description of the late event than `kind`. It is empty, or one of these values:

    - `overruling`: a request count overrules measured downtime.
    - `future`: a request count ends in the future.
    - `lowering`: a ticket's severity was lowered.
    - `unanswered`: a ticket was closed without a response.
    - `merge`, `spam`: tickets were merged, or a ticket was withdrawn as spam.
    - `work`: work on a ticket was logged or corrected.
    - `extension`: a subscription's end was moved to a later date, or its cancellation was withdrawn.
    - `exclusion`, `exclusion_withdrawn`: downtime was excluded, or counts again. `kind` is `correction`.
    - `usage`: the usage fee of the month that begins at `stated_at` was lowered. `kind` is `price`.
    """
    cause: str = ""
    """Why the downtime was excluded. Unlike `reasons`, this text is meant for the customer."""


def for_customer(fact: LateFact) -> LateFact:
    """Returns a copy of `fact` without the fields that only staff may see: targets, authors and reasons."""
    return replace(fact, targets=(), authors=(), reasons=())


LIST_LATE_FACTS = Endpoint("GET", "/accounts/{account}/late-facts", list[LateFact])
