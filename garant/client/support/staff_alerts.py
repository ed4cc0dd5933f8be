"""The models of alerts to staff. The status service stores each alert, posts it to webhooks, and sends it to
support (`POST /staff-alerts`) to be emailed.

An alert has ids, figures and customers' names. Each list in an alert is cut to `MAX_LISTED` entries, and
a count beside the list gives the full number.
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
"""The number of minutes for which a flapping target must stay up before an alert reports it as up again."""


class FailedCheck(Figures):
    check: str
    location: str
    error: str | None


class AlertedTarget(Figures):
    target: str
    name: str
    down_at: Time = Field(description="When the first of the outages in this alert began")
    up_at: Time | None = Field(
        description="When the target came up again, or null while it is down or flapping"
    )
    outages: int
    down_ms: int = Field(description="The total downtime so far of the outages in this alert")
    is_flapping: bool
    maintenance_until: Time | None = Field(
        description="The end of the announced maintenance that covers the outage, if there is any"
    )
    outlasts_maintenance: bool
    failed_checks: list[FailedCheck]
    gap_ms: int = Field(default=0, description="How long there was no monitoring data during the outages")
    overruns: str | None = Field(default=None, description="The id of the maintenance that is overrunning")


class Dependents(Figures):
    """The number of customers who depend on the targets in an alert, and the smallest error budget that any
    of them has left."""

    customers: int
    least_left_ms: int | None = Field(
        description="The smallest remaining error budget among these customers, or null if none of them has "
        "an error budget"
    )


class TargetsChanged(Figures):
    type: Literal["target.down", "target.up"]
    count: int
    targets: list[AlertedTarget] = Field(min_length=1)
    dependents: Dependents | None = Field(
        description="The customers who depend on the targets, or null while the customers' figures are not "
        "available"
    )


class AlertedTicket(Figures):
    ticket: str
    account: str
    at: Time = Field(description="When the ticket was received, or when its severity was raised to `down`")
    was_raised: bool
    due_at: Time | None = Field(
        description="When the first response is due, or null if no response time is promised"
    )
    is_answered: bool


class UrgentTickets(Figures):
    type: Literal["ticket.down"] = "ticket.down"
    count: int
    tickets: list[AlertedTicket] = Field(min_length=1)
    unlisted: list[AlertedTicket] = Field(
        default=[], description="The tickets that the text only counts, so that nobody is emailed twice"
    )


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
    percent: int = Field(
        description="The alert threshold that the use of the error budgets has reached: 50 or 90 percent"
    )
    customers: int
    count: int
    missed: int = Field(
        description="How many of the subscriptions can no longer meet their uptime target in the current "
        "period"
    )
    subscriptions: list[AlertedBudget] = Field(
        min_length=1,
        description="The affected subscriptions, starting with the smallest remaining error budget",
    )
    targets: list[str] = Field(description="The targets whose downtime has used the error budgets")
    runs_out_at: Time | None = Field(
        description="When the first error budget will run out if the targets stay down"
    )
    earned: list[CreditSum] = Field(description="The credits that the period's downtime has earned")
    at_stake: list[CreditSum] = Field(
        description="The further credits, by currency, that would be due if each budget had "
        "enough downtime to earn its next credit"
    )
    unmeasured_targets: list[str] = Field(
        default=[],
        description="The targets that are not being measured, which makes these error budgets smaller",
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
    subscriptions: list[AlertedOutage] = Field(
        min_length=1,
        description="The affected subscriptions, sorted by the time at which the outage earns a credit",
    )
    targets: list[str] = Field(description="The targets that are down")
    at_stake: list[CreditSum] = Field(
        description="The credits, by currency, that the outages will earn if they continue"
    )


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
    """An alert that the seller's IBAN has changed. It is sent to every person who receives any kind of
    alert."""

    type: Literal["iban.changed"] = "iban.changed"


class ConditionChanged(Figures):
    """An alert that an operational problem has begun or ended. It is posted to every chat that receives any
    kind of alert, and emailed to the staff whose role is responsible for the problem."""

    type: Literal["condition.began", "condition.ended"]
    condition: ConditionKind
    count: int
    cases: list[ConditionCase] = Field(min_length=1)


class TrialAlert(Figures):
    """A test alert. It is sent to every recipient who receives any kind of alert."""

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
    """Converts the JSON of an alert's subject to the class that its `type` names. An unknown type, such as
    from a newer service, is returned as plain JSON."""
    kinds = (one for one in get_args(AlertSubject) if json["type"] in get_args(get_type_hints(one)["type"]))
    return next((read(one, json) for one in kinds), json)


TaggedSubject = Annotated[AlertSubject, ReadWith(_read_subject), Field(discriminator="type")]


class StaffAlert(Figures):
    """An alert to staff. `alert` is its id, which is derived from what caused the alert. An alert that is
    raised twice therefore has the same id, and is emailed only once."""

    alert: str = Field(pattern=r"^[0-9a-f]{1,64}$")
    at: Time
    zone: str = Field(max_length=100)
    about: TaggedSubject
    customer_names: dict[str, str] = Field(default={}, description="The known customer names, by account")

    def is_among(self, kinds: tuple[str, ...] | list[str]) -> bool:
        """Whether a recipient who has subscribed to the alert `kinds` receives this alert."""
        return bool(kinds) and self.about.type.partition(".")[0] in (*kinds, "iban", "condition", "test")
