"""Billing's endpoints and response models for subscriptions, their plans and their closed months."""

from __future__ import annotations

import json
from datetime import date
from types import NoneType
from typing import Annotated, Any

from garant.choices import PeriodLength
from garant.client.answer import Answer, BeforeValidator, Field
from garant.client.billing.invoices import DraftResponse, InvoiceResponse
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText


class DependentResponse(Answer):
    subscription: str
    account: str


class TargetDependentsResponse(Answer):
    target: str
    count: int
    subscriptions: list[DependentResponse] = Field(
        description="The subscriptions that depend on the target, sorted by id. At most `limit` are listed, "
        "by default 20"
    )
    today: date = Field(description="The local date for which the subscriptions were counted")


class ComingChange(Answer):
    """A scheduled change of a subscription: the deployment, targets, price and plan that apply from the local
    date `effective_on`."""

    effective_on: date
    deployment: str
    targets: list[str]
    price: str
    plan: str | None = None


class PlanResponse(Answer):
    plan: str


class PromiseResponse(Answer):
    promised_percent: str | None = Field(
        description="The promised uptime in percent, or null if no uptime is promised"
    )


class SubscriptionResponse(Answer):
    """A subscription and its scheduled changes. The fields about plans are present only if the terms have
    plans, or if the subscription has ever had a plan."""

    account: str
    subscription: str
    deployment: str
    targets: list[str]
    price: str = Field(
        description="The current price for one billing period. For a subscription that has not started, the "
        "price on its first day"
    )
    currency: str
    term: str
    starts_on: date
    ends_on: date | None
    language: str
    coming: list[ComingChange] = Field(description="The scheduled changes, the earliest first")
    plan: str | None = Field(
        default=None, description="The name of the plan, or null if the base terms apply"
    )
    plan_unknown: bool = Field(
        default=False,
        description="Whether the terms have no plan with the name in `plan`. The base terms then apply",
    )
    promised_percent: str | None = Field(
        default=None, description="The promised uptime in percent, or null if no uptime is promised"
    )
    product: str = Field(default="", description="The name that the customer sees; absent if there is none")
    predecessor: str | None = Field(
        default=None, description="The subscription that this one continues with another billing period"
    )
    successor: str | None = Field(
        default=None, description="The subscription that continues this one with another billing period"
    )


class SubscriptionSummary(Answer):
    """A subscription's current plan and price. For a subscription that has not started yet, these are the
    values on its first day."""

    account: str
    plan: str | None
    price: str
    currency: str
    term: str
    starts_on: date
    ends_on: date | None


class SubscriptionName(Answer):
    """The details from which a subscription's display name is built, such as its customer and product."""

    subscription: str
    customer: str = Field(description="The customer's name, or its account if it has none")
    has_siblings: bool = Field(description="Whether the customer has other subscriptions")
    has_twin: bool = Field(
        description="Whether the customer has another subscription with the same `product`, even if empty"
    )
    town: str | None = Field(description="The customer's town, only if another customer has the same name")
    product: str
    plan: str | None
    ends_on: date | None


class LapsingCredit(Answer):
    credit: str
    cause: str
    period: str
    amount: str = Field(description="The part of the credit that would be written off")


class CancellationPreview(Answer):
    """A preview of the booked credits that the customer would lose if the subscription ended on a given date.
    It assumes that held credits are released today, and that claimable credits are claimed today."""

    forfeits: bool = Field(
        description="Whether the terms on the last day forfeit credit, so that later credits can lapse too"
    )
    successor: str | None = Field(
        description="The subscription that takes over on that date, so that nothing lapses; null if none does"
    )
    currency: str
    total: str
    lapsing: list[LapsingCredit]
    invoices: list[InvoiceResponse] = Field(
        default=[],
        description="The valid invoices for billing periods from the end on. They stay payable until voided",
    )


class BillingPeriodChange(Answer):
    """A change of a subscription's billing period, or its preview."""

    successor: SubscriptionResponse
    unused_days: int = Field(description="The days of the old billing period from the change on")
    unused_amount: str = Field(description="What those days cost, without VAT")
    is_deducted: bool = Field(
        description="Whether the successor's invoices deduct the unused days. If not, another system "
        "invoices one of the two subscriptions, and staff settle the days by hand"
    )
    invoices: list[InvoiceResponse] = Field(
        description="The invoices for billing periods from the change on, as they were before the request. "
        "Those that it did not name in `void_invoices` stay payable"
    )
    dropped_prices: list[date] = Field(
        description="The dates of scheduled price changes that the successor does not take over"
    )
    first_invoice: DraftResponse | None = Field(
        description="The successor's first invoice as it would be issued now; null if Garant issues none"
    )


class SubscriptionEventResponse(Answer):
    """An event in the history of a subscription. `author` is the staff id of the person who caused the event,
    or null if a program caused it."""

    sequence: int
    recorded_at: TimeText
    author: str | None
    event: Annotated[dict[str, Any], BeforeValidator(json.loads)]


class PeriodResponse(Answer):
    """The uptime of a whole calendar quarter or year, for terms that promise uptime by quarter or by year."""

    measured_ms: int
    down_ms: int
    uptime_percent: str | None = Field(description="The uptime in percent, or null if nothing was measured")
    met: bool | None = Field(description="Whether the uptime promise was met")


class QuarterResponse(PeriodResponse):
    quarter: str = Field(description='For example "2027-Q2"')


class YearResponse(PeriodResponse):
    year: str = Field(description='For example "2027"')


class MonthResponse(Answer):
    """The uptime of a subscription in a month that the SLA service has closed."""

    subscription: str
    month: Annotated[str, BeforeValidator(lambda day: f"{day:%Y-%m}")]
    revision: int
    measured_ms: int = Field(
        description="The measured time. It omits excluded time, such as maintenance, unless the terms count "
        "that time as uptime"
    )
    down_ms: int
    uptime_percent: str | None = Field(description="The uptime in percent, or null if nothing was measured")
    met: bool | None = Field(
        description="Whether the uptime promise was met. Null if nothing was measured, or if the promise is "
        "for a quarter or a year"
    )
    terms: str = Field(description="The version of the terms that the month is judged by")
    promised_percent: str | None = Field(
        default=None, description="The uptime that those terms promise for the month, its quarter or its year"
    )
    quarter: QuarterResponse | None = Field(
        default=None,
        description="The uptime of the whole quarter. Set only on a quarter's last month, if uptime is "
        "promised by quarter",
    )
    year: YearResponse | None = Field(
        default=None,
        description="The uptime of the whole year. Set only on a year's last month, if uptime is promised "
        "by year",
    )
    period: PeriodLength = Field(
        default="month",
        description="Whether the uptime promise that covers this month is for a month, a quarter or a year",
    )


class QuotaWarningResponse(Answer):
    account: str
    subscription: str
    year_starts_on: date
    kind: str = Field(
        description="warned: the use of the support quota rose above a warning threshold. restored: the use "
        "fell below that threshold again"
    )
    percent: int
    used_minutes: int
    quota_minutes: int
    recorded_at: TimeText


class QuotaMismatchResponse(Answer):
    """A warning that the support quota in the terms seems to be meant for another currency. The fields give
    an example: `per_hour` is the amount of the annual price that earns one support hour, so a subscription
    that costs `annual_price` would get `hours` support hours."""

    currency: str
    annual_price: str
    per_hour: str
    hours: int


class TakenIdsResponse(Answer):
    accounts: list[str] = Field(
        description="The account ids that are already in use, because they have a subscription or billing "
        "details"
    )
    subscriptions: list[DependentResponse]


class RegionResponse(Answer):
    """Billing's copy of the country, currency, language and time zone in the vendor's profile. Each of these
    is empty until an administrator sets it."""

    country: str = ""
    currency: str = ""
    language: str = ""
    zone: str = ""
    is_new: bool = Field(
        default=False, description="Whether the installation has no terms and no subscriptions yet"
    )


GET_REGION = Endpoint("GET", "/region", RegionResponse)
LIST_SUBSCRIPTIONS = Endpoint("GET", "/subscriptions", list[SubscriptionResponse])
LIST_SUMMARIES = Endpoint("GET", "/subscription-summaries", list[SubscriptionSummary])
LIST_SUBSCRIPTION_NAMES = Endpoint("GET", "/subscription-names", list[SubscriptionName])
GET_SUBSCRIPTION = Endpoint("GET", "/subscriptions/{subscription}", SubscriptionResponse)
START_SUBSCRIPTION = Endpoint("POST", "/subscriptions", SubscriptionResponse)
CHANGE_SUBSCRIPTION = Endpoint("POST", "/subscriptions/{subscription}/changes", SubscriptionResponse)
CHECK_CHANGE = Endpoint("POST", "/subscriptions/{subscription}/changes/check", dict[str, Any])
CANCEL_SUBSCRIPTION = Endpoint("POST", "/subscriptions/{subscription}/cancellation", SubscriptionResponse)
CHECK_CANCELLATION = Endpoint("POST", "/subscriptions/{subscription}/cancellation/check", CancellationPreview)
CHANGE_BILLING_PERIOD = Endpoint("POST", "/subscriptions/{subscription}/billing-period", BillingPeriodChange)
WITHDRAW_CANCELLATION = Endpoint("DELETE", "/subscriptions/{subscription}/cancellation", SubscriptionResponse)
SET_INVOICE_FROM = Endpoint("PUT", "/subscriptions/{subscription}/invoice-from", NoneType)
SET_PRODUCT = Endpoint("PUT", "/subscriptions/{subscription}/product", NoneType)
LIST_SUBSCRIPTION_EVENTS = Endpoint("GET", "/subscription-events", list[SubscriptionEventResponse])
LIST_PLANS = Endpoint("GET", "/plans", list[PlanResponse])
GET_UPTIME_PROMISE = Endpoint("GET", "/uptime-promise", PromiseResponse)
LIST_DEPENDENTS = Endpoint("GET", "/dependents", list[TargetDependentsResponse])
LIST_MONTHS = Endpoint("GET", "/months", list[MonthResponse])
LIST_QUOTA_WARNINGS = Endpoint(
    "GET", "/subscriptions/{subscription}/quota-warnings", list[QuotaWarningResponse]
)
GET_QUOTA_MISMATCH = Endpoint[QuotaMismatchResponse | None]("GET", "/quota-mismatch", QuotaMismatchResponse)
GET_TAKEN_IDS = Endpoint("GET", "/taken-ids", TakenIdsResponse)
