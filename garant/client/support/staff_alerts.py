"""An alert as the status service stores it, posts it to webhooks and hands it to support
(`POST /staff-alerts`). It has ids and figures, and no personal data.

A list has the first `MAX_LISTED` entries; a count beside it says how many there are.
"""

from __future__ import annotations

from typing import Annotated, Any, Literal, get_args, get_type_hints

from garant.client.answer import Field
from garant.client.billing.seller import IbanChange
from garant.client.conditions import ConditionCase, ConditionKind
from garant.client.fields import Money, Time
from garant.client.reading import ReadWith, read
from garant.client.status.account_month import TerminationRight
from garant.client.status.figures import Figures
from garant.client.support.inbox import QuarantinedAccount

MAX_LISTED = 10
SETTLED_MINUTES = 30
"""A flapping target counts as up once it has been up for so long."""


class FailedCheck(Figures):
    check: str
    location: str
    error: str | None


class AlertedTarget(Figures):
    target: str
    name: str
    down_at: Time = Field(description="When the first of the outages began")
    up_at: Time | None = Field(description="Null while it is down or flapping")
    outages: int
    down_ms: int = Field(description="Of all these outages, so far")
    is_flapping: bool
    maintenance_until: Time | None = Field(description="The end of the announced maintenance that covers it")
    outlasts_maintenance: bool
    failed_checks: list[FailedCheck]


class Dependents(Figures):
    """The customers who depend on some targets."""

    customers: int
    least_left_ms: int | None = Field(description="Of their error budgets; null where none has one")


class TargetsChanged(Figures):
    type: Literal["target.down", "target.up"]
    count: int
    targets: list[AlertedTarget] = Field(min_length=1)
    dependents: Dependents | None = Field(description="Null while customers' figures are not available")


class AlertedTicket(Figures):
    ticket: str
    account: str
    at: Time = Field(description="When it was received, or raised")
    was_raised: bool
    due_at: Time | None = Field(description="Of the first response; null where none is promised")
    is_answered: bool


class UrgentTickets(Figures):
    type: Literal["ticket.down"] = "ticket.down"
    count: int
    tickets: list[AlertedTicket] = Field(min_length=1)


class EmailsQuarantined(Figures):
    type: Literal["ticket.quarantined"] = "ticket.quarantined"
    count: int
    accounts: list[QuarantinedAccount] = Field(min_length=1)


class CreditSum(Figures):
    currency: str
    amount: Money


class AlertedBudget(Figures):
    account: str
    subscription: str
    period: str
    allowed_ms: int
    left_ms: int
    is_missed: bool


class BudgetsUsed(Figures):
    type: Literal["budget.used"] = "budget.used"
    percent: int = Field(description="50 or 90")
    customers: int
    count: int
    missed: int = Field(description="How many of the subscriptions can no longer meet their period")
    subscriptions: list[AlertedBudget] = Field(min_length=1, description="The one with the least left first")
    targets: list[str] = Field(description="Those whose downtime did it")
    runs_out_at: Time | None = Field(description="When the first budget does, if they stay down")
    earned: list[CreditSum] = Field(description="The credits that the period's downtime has earned")
    at_stake: list[CreditSum] = Field(description="What the first credit for a breach would add")
    unmeasured_targets: list[str] = Field(
        default=[], description="Targets that shrink these budgets because nobody measures them"
    )


class AlertedOutage(Figures):
    account: str
    subscription: str
    starts_at: Time
    threshold_ms: int
    earns_credit_at: Time


class OutagesNearCredit(Figures):
    type: Literal["outage.near_credit"] = "outage.near_credit"
    customers: int
    count: int
    subscriptions: list[AlertedOutage] = Field(min_length=1, description="The earliest credit first")
    targets: list[str] = Field(description="Those that are down")
    at_stake: list[CreditSum] = Field(description="The outages' own credits")


class AlertedRight(Figures):
    account: str
    subscription: str
    right: TerminationRight


class TerminationRightsGained(Figures):
    type: Literal["budget.may_terminate"] = "budget.may_terminate"
    customers: int
    count: int
    subscriptions: list[AlertedRight] = Field(min_length=1)


class IbanChanged(IbanChange):
    """Goes to all people who get any alerts."""

    type: Literal["iban.changed"] = "iban.changed"


class ConditionChanged(Figures):
    """Goes to every chat that gets any alerts, and by email to the people with the condition's role."""

    type: Literal["condition.began", "condition.ended"]
    condition: ConditionKind
    count: int
    cases: list[ConditionCase] = Field(min_length=1)


class TrialAlert(Figures):
    """Goes to all who get any alerts."""

    type: Literal["test"] = "test"


AlertSubject = (
    TargetsChanged
    | UrgentTickets
    | BudgetsUsed
    | OutagesNearCredit
    | IbanChanged
    | TrialAlert
    | EmailsQuarantined
    | TerminationRightsGained
    | ConditionChanged
)


def _read_subject(json: Any) -> Any:
    """The subject that `type` names. A kind that only a newer service knows stays plain JSON."""
    kinds = (one for one in get_args(AlertSubject) if json["type"] in get_args(get_type_hints(one)["type"]))
    return next((read(one, json) for one in kinds), json)


TaggedSubject = Annotated[AlertSubject, ReadWith(_read_subject), Field(discriminator="type")]


class StaffAlert(Figures):
    """The same causes give the same id, under which an email goes out once."""

    alert: str = Field(pattern=r"^[0-9a-f]{1,64}$")
    at: Time
    zone: str = Field(max_length=100)
    about: TaggedSubject

    def is_among(self, kinds: tuple[str, ...] | list[str]) -> bool:
        """Whether somebody who chose these kinds gets it."""
        return bool(kinds) and self.about.type.partition(".")[0] in (*kinds, "iban", "condition", "test")
