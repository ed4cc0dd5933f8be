"""Billing's answers and endpoints for subscriptions, their plans and their closed months."""

from __future__ import annotations

import json
from datetime import date
from types import NoneType
from typing import Annotated, Any

from garant.choices import PeriodLength
from garant.client.answer import Answer, BeforeValidator, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText


class DependentResponse(Answer):
    subscription: str
    account: str


class TargetDependentsResponse(Answer):
    target: str
    count: int
    subscriptions: list[DependentResponse] = Field(description="The first 20, or `limit`, by id")


class ComingChange(Answer):
    """What a subscription is from the local date `effective_on` on."""

    effective_on: date
    deployment: str
    targets: list[str]
    price: str
    plan: str | None = None


class PlanResponse(Answer):
    plan: str


class PromiseResponse(Answer):
    promised_percent: str | None = Field(description="The uptime promised; null: none is")


class SubscriptionResponse(Answer):
    """The fields about plans are left out unless the terms have plans, or the subscription ever had one."""

    account: str
    subscription: str
    deployment: str
    targets: list[str]
    price: str = Field(description="The price of a term today, or on the first day if that is to come")
    currency: str
    term: str
    starts_on: date
    ends_on: date | None
    language: str
    coming: list[ComingChange] = Field(description="What will change, the next first")
    plan: str | None = Field(default=None, description="null: the base of the terms")
    plan_unknown: bool = Field(default=False, description="The terms lack `plan`, so their base applies")
    promised_percent: str | None = Field(default=None, description="The uptime promised; null: none is")


class SubscriptionSummary(Answer):
    """A subscription's plan and price today, or on its first day if that is to come."""

    account: str
    plan: str | None
    price: str
    currency: str
    term: str
    starts_on: date
    ends_on: date | None


class SubscriptionEventResponse(Answer):
    """Something that was recorded about a subscription. `author`: the staff id of whoever did it; null: a
    program."""

    sequence: int
    recorded_at: TimeText
    author: str | None
    event: Annotated[dict[str, Any], BeforeValidator(json.loads)]


class PeriodResponse(Answer):
    """A calendar quarter or year that is judged as a whole."""

    measured_ms: int
    down_ms: int
    uptime_percent: str | None = Field(description="null where nothing was measured")
    met: bool | None = Field(description="Whether the promise was kept")


class QuarterResponse(PeriodResponse):
    quarter: str = Field(description='For example "2027-Q2"')


class YearResponse(PeriodResponse):
    year: str = Field(description='For example "2027"')


class MonthResponse(Answer):
    """A closed month of a subscription."""

    subscription: str
    month: Annotated[str, BeforeValidator(lambda day: f"{day:%Y-%m}")]
    revision: int
    measured_ms: int = Field(description="Without excluded time, unless the terms count that as up")
    down_ms: int
    uptime_percent: str | None = Field(description="null where nothing was measured")
    met: bool | None = Field(description="Whether the promise was kept; null also in a longer `period`")
    terms: str = Field(description="The version of the terms that the month is judged by")
    quarter: QuarterResponse | None = Field(default=None, description="Only on the last month of a quarter")
    year: YearResponse | None = Field(default=None, description="Only on the last month of a year")
    period: PeriodLength = Field(default="month", description="The period in which the month is judged")


class QuotaWarningResponse(Answer):
    account: str
    subscription: str
    year_starts_on: date
    kind: str = Field(description="warned: use rose above a threshold; restored: it fell below it again")
    percent: int
    used_minutes: int
    quota_minutes: int
    recorded_at: TimeText


class QuotaMismatchResponse(Answer):
    """The support `hours` that an annual price includes, where `per_hour` is implausible in its currency."""

    currency: str
    annual_price: str
    per_hour: str
    hours: int


class TakenIdsResponse(Answer):
    accounts: list[str] = Field(description="Those that have a subscription or billing details")
    subscriptions: list[DependentResponse]


class RegionResponse(Answer):
    """Billing's copy of these fields of the vendor's profile. Each is empty until it is set."""

    country: str = ""
    currency: str = ""
    language: str = ""
    zone: str = ""
    is_new: bool = Field(default=False, description="Whether there are neither terms nor subscriptions yet")


GET_REGION = Endpoint("GET", "/region", RegionResponse)
LIST_SUBSCRIPTIONS = Endpoint("GET", "/subscriptions", list[SubscriptionResponse])
LIST_SUMMARIES = Endpoint("GET", "/subscription-summaries", list[SubscriptionSummary])
GET_SUBSCRIPTION = Endpoint("GET", "/subscriptions/{subscription}", SubscriptionResponse)
START_SUBSCRIPTION = Endpoint("POST", "/subscriptions", SubscriptionResponse)
CHANGE_SUBSCRIPTION = Endpoint("POST", "/subscriptions/{subscription}/changes", SubscriptionResponse)
CHECK_CHANGE = Endpoint("POST", "/subscriptions/{subscription}/changes/check", dict[str, Any])
CANCEL_SUBSCRIPTION = Endpoint("POST", "/subscriptions/{subscription}/cancellation", SubscriptionResponse)
WITHDRAW_CANCELLATION = Endpoint("DELETE", "/subscriptions/{subscription}/cancellation", SubscriptionResponse)
SET_INVOICE_FROM = Endpoint("PUT", "/subscriptions/{subscription}/invoice-from", NoneType)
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
