"""The bodies and queries of requests about subscriptions."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import UNSET
from pydantic import BaseModel, Field, StringConstraints, model_validator

from garant.choices import Language, Term
from garant.client.fields import Id
from garant.events import SubscriptionCancelled, SubscriptionChanged, SubscriptionStarted, start_event_type
from garant.money import parse_amount
from shared.requests.billing.fields import Day, Money, PlanName, ProductName, Targets
from shared.requests.request_body import RequestBody
from shared.web.api import AnyId
from shared.web.paging import PageById, PageByNumber

_MONTH = "(19[7-9][0-9]|20[0-9]{2})-(0[1-9]|1[0-2])"

LastEvent = Annotated[
    int | None,
    Field(
        description="The number of the subscription's last event that you know of, from "
        "/subscription-events: where there is a newer one, the response is a 409"
    ),
]


class StartSubscription(RequestBody):
    """Starts a subscription. `price` is the price of one billing period, for example "1200.00"."""

    account: Id
    subscription: Id
    deployment: Literal["cloud", "on-premises"]
    targets: Targets
    price: Money
    currency: Annotated[str, StringConstraints(pattern=r"^[A-Z]{3}$")] = "CHF"
    term: Term = Field(description="The billing period")
    starts_on: Day
    language: Language
    plan: PlanName | None = Field(default=None, description="A plan of the terms; without it, their base")
    invoice_from: Day | None = Field(
        default=None,
        description="For a customer of another system before: invoice only terms that start from then on",
    )
    product: ProductName = Field(default="", description='The name that the customer sees, such as "API"')

    def to_event(self) -> SubscriptionStarted:
        parsed = {"targets": tuple(self.targets), "price": parse_amount(self.price)}
        return start_event_type(self.term)(
            **{**self.model_dump(exclude={"invoice_from", "product"}), **parsed}
        )


class ChangeSubscription(RequestBody):
    """Changes a subscription from the local date `effective_on`. Omitted fields are unchanged."""

    effective_on: Day
    price: Money | None = None
    deployment: Literal["cloud", "on-premises"] | None = None
    targets: Targets | None = None
    targets_from: Day | None = Field(
        default=None, description="The date for `targets`, if first targets are not to apply from the start"
    )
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


class ChangeBillingPeriod(RequestBody):
    """Ends a subscription on the local date `effective_on`, and continues it from that date as a successor
    with the billing period `term`. `price` is the price of one such period."""

    effective_on: Day
    term: Term
    price: Money
    successor: Id | None = Field(default=None, description='The new id; by default, "S-1" becomes "S-1-2"')
    void_invoices: list[AnyId] = Field(
        default=[],
        max_length=1_000,
        description="The numbers of invoices to void, which must be for billing periods from the change on",
    )
    dry_run: bool = Field(
        default=False, description="Changes nothing, and shows the result as if all those invoices were void"
    )
    last_event: LastEvent = None


class SetInvoiceFrom(RequestBody):
    """Makes Garant invoice the billing periods that start on or after the local date `invoice_from`."""

    invoice_from: Day


class SetProduct(RequestBody):
    """Sets the product name that the customer sees for a subscription, such as "API". "" removes the name."""

    product: ProductName


class MonthlyUsage(RequestBody):
    """A subscription's whole usage fee for a calendar month, before tax and in its currency."""

    subscription: AnyId
    month: str = Field(pattern=f"^{_MONTH}$", description='For example "2027-01"')
    amount: Money


class EnterUsage(RequestBody):
    rows: list[MonthlyUsage] = Field(min_length=1, max_length=500)
    dry_run: bool = Field(default=False, description="Changes nothing, and shows the outcome of each row")


class UsageQuery(PageById):
    after: str = Field(default="", pattern=rf"^({_MONTH}/[^\x00]+)?$", description="MONTH/SUBSCRIPTION")
    account: AnyId | None = None


class SubscriptionQuery(PageById):
    """Filters the list of subscriptions by account or plan, or else by target."""

    account: AnyId | None = None
    plan: PlanName | None = Field(default=None, description="Only those on this plan today; empty: on none")
    target: AnyId | None = Field(default=None, description="Only those with this target, today or later")

    @model_validator(mode="after")
    def _check_filters(self) -> SubscriptionQuery:
        if self.target is not None and (self.account, self.plan) != (None, None):
            raise ValueError("give target without account and plan")
        return self


class SubscriptionEventQuery(PageByNumber):
    """Lists the events of all subscriptions of an `account`, or of one `subscription`."""

    account: AnyId
    subscription: AnyId | None = None


class PricedSubscription(BaseModel):
    """The details of a subscription that determine its included support hours."""

    price: Money
    currency: str = Field(pattern=r"^[A-Z]{3}$")
    term: Term
    starts_on: Day
    plan: PlanName | None = None
    on: Day = Field(description="The date from which it has this price and plan")
