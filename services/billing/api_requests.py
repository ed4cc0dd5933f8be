"""The bodies and queries of requests to billing's HTTP API."""

from __future__ import annotations

from datetime import date
from typing import Annotated, Literal

from msgspec import UNSET
from pydantic import AfterValidator, BaseModel, ConfigDict, Field, StringConstraints, model_validator

from services.billing.credits.ledger import MAX_IN_QUERY
from shared.events import MAX_TARGETS, SubscriptionCancelled, SubscriptionChanged, SubscriptionStarted
from shared.events.subscriptions import MAX_PLAN
from shared.money import parse_amount
from shared.time import FIRST_YEAR, LAST_YEAR
from shared.web.api import AnyId, Text
from shared.web.paging import PageById, PageByNumber


def _check_distinct(targets: list[str]) -> list[str]:
    if len(set(targets)) != len(targets):
        raise ValueError("a target is named twice")
    return targets


Id = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9._:@-]{0,99}$")]
"""The id of an account, subscription or target, which becomes a part of credit ids and URLs."""
Targets = Annotated[list[Id], Field(max_length=MAX_TARGETS), AfterValidator(_check_distinct)]
Money = Annotated[str, StringConstraints(pattern=r"^[0-9]{1,12}(\.[0-9]{1,2})?$")]
SignedMoney = Annotated[str, StringConstraints(pattern=r"^-?[0-9]{1,12}(\.[0-9]{1,2})?$")]
PlanName = Annotated[Text, StringConstraints(max_length=MAX_PLAN)]
"""The name of a plan in the terms; empty for their base."""
Reason = Annotated[Text, StringConstraints(strip_whitespace=True, min_length=3)]
_Author = Annotated[Text, StringConstraints(strip_whitespace=True, min_length=1, max_length=200)]

Day = Annotated[date, Field(ge=date(FIRST_YEAR, 1, 1), le=date(LAST_YEAR, 12, 31))]
"""A local date. The limits catch typing errors, which would lead to invoices for centuries."""


LastEvent = Annotated[
    int | None,
    Field(
        description="The number of the subscription's last event that you know of, from "
        "/subscription-events: where there is a newer one, the response is a 409"
    ),
]


class RequestBody(BaseModel):
    """The body of a request. An unknown field is an error."""

    model_config = ConfigDict(extra="forbid")


class StartSubscription(RequestBody):
    """A subscription as it was sold. `price` is that of a term, for example "1200.00"."""

    account: Id
    subscription: Id
    deployment: Literal["cloud", "on-premises"]
    targets: Targets
    price: Money
    currency: Annotated[str, StringConstraints(pattern=r"^[A-Z]{3}$")] = "CHF"
    term: Literal["year", "month"]
    starts_on: Day
    language: Literal["fr", "de", "it", "en"]
    plan: PlanName | None = Field(default=None, description="A plan of the terms; without it, their base")
    invoice_from: Day | None = Field(
        default=None,
        description="For a customer of another system before: invoice only terms that start from then on",
    )

    def to_event(self) -> SubscriptionStarted:
        parsed = {"targets": tuple(self.targets), "price": parse_amount(self.price)}
        return SubscriptionStarted(**{**self.model_dump(exclude={"invoice_from"}), **parsed})


class ChangeSubscription(RequestBody):
    """What changes on the local date `effective_on`."""

    effective_on: Day
    price: Money | None = None
    deployment: Literal["cloud", "on-premises"] | None = None
    targets: Targets | None = None
    plan: PlanName | None = Field(
        default=None,
        description='A plan of the terms; null or "" for their base. Leave it out to keep the plan',
    )
    last_event: LastEvent = None

    def to_event(self, account: str, subscription: str) -> SubscriptionChanged:
        return SubscriptionChanged(
            account=account,
            subscription=subscription,
            effective_on=self.effective_on,
            price=UNSET if self.price is None else parse_amount(self.price),
            deployment=UNSET if self.deployment is None else self.deployment,
            targets=UNSET if self.targets is None else tuple(self.targets),
            plan=self.plan if "plan" in self.model_fields_set else UNSET,
        )


class CancelSubscription(RequestBody):
    """The subscription ends at the beginning of the local date `ends_on`."""

    ends_on: Day
    last_event: LastEvent = None

    def to_event(self, account: str, subscription: str) -> SubscriptionCancelled:
        return SubscriptionCancelled(account, subscription, self.ends_on)


class VoidInvoice(RequestBody):
    """Why the invoice is voided. With `replace` its term is invoiced again at once."""

    reason: Reason
    replace: bool = False


class IssueInvoices(RequestBody):
    """Issues the invoices of all terms that begin by the local date `through`, which may be two years ahead.
    With a `subscription`, issues only that subscription's invoices, even if more than two terms are due.
    Final invoices are issued if the time to waive them is over by that date."""

    through: Day
    subscription: Id | None = None


class WaiveRise(RequestBody):
    """Who decided (`author`) that no final invoice is issued, and why. If the price rises come to another
    `amount` by now (without VAT, before credits), nothing is waived."""

    author: Annotated[Text, StringConstraints(strip_whitespace=True, min_length=1, max_length=200)]
    reason: Reason
    amount: Money | None = None


class SetInvoiceFrom(RequestBody):
    """Terms that start on or after the local date `invoice_from` are invoiced here."""

    invoice_from: Day


class SettleCredit(RequestBody):
    """`amount` was paid out (above zero) or is waived (below). `settlement` is an id that the caller chooses,
    so that a repeated request settles nothing twice. Either a `reason` or a `document` is needed."""

    settlement: Annotated[Text, StringConstraints(min_length=1, max_length=600)]
    credit: AnyId
    amount: SignedMoney
    reason: Reason | None = None
    document: (
        Annotated[Text, StringConstraints(strip_whitespace=True, min_length=1, max_length=200)] | None
    ) = Field(
        default=None,
        description="The number of the invoice or credit note with which another billing system deducted "
        "the amount. An amount below zero says that it was voided",
    )

    @model_validator(mode="after")
    def _check_reason(self) -> SettleCredit:
        if self.reason is None and self.document is None:
            raise ValueError("give the document that deducted the credit, or a reason")
        return self


class ReleaseCredit(RequestBody):
    """Releases a held credit: who decided that (`author`), and why.

    `release` is an id that the caller chooses, so that a repeated request releases nothing twice. If another
    `amount` than the one given is held by now, nothing is released.
    """

    release: Id
    credit: AnyId
    author: _Author
    reason: Reason
    amount: Money | None = None


class ReleaseCredits(RequestBody):
    """Releases several held credits: who decided that (`author`), and why.

    `release` is an id that the caller chooses; the same id releases a credit once.
    """

    release: Id
    credits: dict[AnyId, Money] = Field(
        max_length=MAX_IN_QUERY, description="The amount that is held of each credit, by the credit's id"
    )
    author: _Author
    reason: Reason


class SubscriptionQuery(PageById):
    """The subscriptions to list."""

    account: AnyId | None = None
    plan: PlanName | None = Field(default=None, description="Only those on this plan today; empty: on none")


class SubscriptionEventQuery(PageByNumber):
    """The events to list: of all subscriptions of an account, or of one."""

    account: AnyId
    subscription: AnyId | None = None


class DraftQuery(PageById):
    """The drafts to list: of all terms that begin by the local date `through`, by default today."""

    through: Day | None = None
    account: AnyId | None = None
    only_final: bool = Field(default=False, description="Only final invoices, which can be waived")


class InvoiceQuery(PageById):
    """The invoices to list: those that meet all conditions. Both dates are included."""

    account: AnyId | None = None
    subscription: AnyId | None = None
    issued_from: Day | None = None
    issued_through: Day | None = None
    voided: bool | None = Field(default=None, description="true: only void invoices; false: only valid ones")
    total: Money | None = Field(default=None, description='The total to pay, for example "1200.00"')
    search: Text | None = Field(
        default=None, description="A part of the invoice's number, account, subscription or customer's name"
    )
    newest_first: bool = Field(default=False, description="Then `after` is the number before which to go on")


class ResolveQuarantined(RequestBody):
    """What was decided on a credit in quarantine."""

    resolution: Reason
