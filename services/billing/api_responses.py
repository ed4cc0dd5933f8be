"""The responses of billing's HTTP API.

Money is a string with two decimals, instants are in UTC, and dates are local. Most routes return a struct and
name one of these models as `response_model=`; FastAPI fills its fields from the struct's attributes.
"""

from __future__ import annotations

from datetime import date, timedelta
from typing import Annotated, Any

from msgspec import json, structs
from pydantic import BaseModel, BeforeValidator, Field

from services.billing.credits.balances import CreditBalance, CreditStatus
from services.billing.invoices.draft import InvoiceDraft
from services.billing.invoices.schedule import HELD, PendingInvoice
from services.billing.subscriptions.plans import terms_on
from services.billing.subscriptions.state import Subscription
from shared.money import format_amount
from shared.terms.model import Terms
from shared.terms.versions import TermsVersions
from shared.time import format_instant

Money = Annotated[str, BeforeValidator(lambda value: value if value is None else format_amount(value))]
Time = Annotated[str, BeforeValidator(lambda value: value if value is None else format_instant(value))]
_REVIEW = "Why it is held whatever its amount, such as unmeasured: it rests on gaps in the monitoring"


class DependentResponse(BaseModel):
    subscription: str
    account: str


class TargetDependentsResponse(BaseModel):
    target: str
    count: int
    subscriptions: list[DependentResponse] = Field(description="The first 20, or `limit`, by id")

    @classmethod
    def of(cls, target: str, dependents: list[Subscription], limit: int = 20) -> TargetDependentsResponse:
        first = [
            DependentResponse(subscription=one.id, account=one.started.account) for one in dependents[:limit]
        ]
        return cls(target=target, count=len(dependents), subscriptions=first)


class ComingChange(BaseModel):
    """What a subscription is from the local date `effective_on` on."""

    effective_on: date
    deployment: str
    targets: list[str]
    price: str
    plan: str | None = None


class PlanResponse(BaseModel):
    plan: str


class PromiseResponse(BaseModel):
    promised_percent: str | None = Field(description="The uptime promised; null: none is")

    @classmethod
    def of(cls, terms: Terms) -> PromiseResponse:
        return cls(promised_percent=None if terms.uptime is None else str(terms.uptime.target_percent))


class SubscriptionResponse(BaseModel):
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

    @classmethod
    def on_day(
        cls, subscription: Subscription, today: date, versions: TermsVersions | None = None
    ) -> SubscriptionResponse:
        """The subscription on `today`, or on its first day if that is to come."""
        day = max(today, subscription.started.starts_on)
        later = sorted({one.effective_on for one in subscription.changes if one.effective_on > day})
        fields = structs.asdict(subscription.started)
        del fields["plan"]
        if versions is not None:
            fields |= _describe_plan(subscription, day, versions)
        return cls(
            **fields | _state_on(subscription, day),
            ends_on=subscription.ends_on,
            coming=[ComingChange(effective_on=one, **_state_on(subscription, one)) for one in later],
        )


def _describe_plan(subscription: Subscription, day: date, versions: TermsVersions) -> dict[str, Any]:
    """One that has ended keeps the terms of its last day: later ones may drop its plan."""
    if subscription.ends_on is not None and subscription.ends_on <= day:
        day = max(subscription.ends_on - timedelta(days=1), subscription.started.starts_on)
    plan, version = subscription.plan_on(day), terms_on(subscription, day, versions)
    promise = PromiseResponse.of(version.terms).model_dump()
    if subscription.has_plans or versions.on(day).terms.plans:
        return {"plan": plan, "plan_unknown": plan != version.plan, **promise}
    return promise if version.terms.uptime is None else {}


def _state_on(subscription: Subscription, day: date) -> dict[str, Any]:
    """What may change of a subscription, as it is on `day`."""
    return {
        "deployment": subscription.deployment_on(day),
        "targets": list(subscription.targets_on(day)),
        "price": format_amount(subscription.price_on(day)),
    } | ({"plan": subscription.plan_on(day)} if subscription.has_plans else {})


class SubscriptionEventResponse(BaseModel):
    """Something that was recorded about a subscription. `author`: the staff id of whoever did it; null: a
    program."""

    sequence: int
    recorded_at: Time
    author: str | None
    event: Annotated[dict[str, Any], BeforeValidator(json.decode)]


class QuarterResponse(BaseModel):
    """A calendar quarter that is judged as a whole."""

    quarter: str = Field(description='For example "2027-Q2"')
    measured_ms: int
    down_ms: int
    uptime_percent: str | None = Field(description="null where nothing was measured")
    met: bool | None = Field(description="Whether the promise was kept")


class MonthResponse(BaseModel):
    """A closed month of a subscription."""

    subscription: str
    month: Annotated[str, BeforeValidator(lambda day: f"{day:%Y-%m}")]
    revision: int
    measured_ms: int = Field(description="Without excluded time, unless the terms count that as up")
    down_ms: int
    uptime_percent: str | None = Field(description="null where nothing was measured")
    met: bool | None = Field(description="Whether the promise was kept; null also where it is about quarters")
    terms: str = Field(description="The version of the terms that the month is judged by")
    quarter: QuarterResponse | None = Field(default=None, description="Only on the last month of a quarter")


class CreditResponse(BaseModel):
    number: int = Field(description="Later credits have higher numbers")
    booked_at: Time
    status: CreditStatus = Field(
        description="held: waits for a release; open: for the next invoice; deducted: nothing is left; "
        "claimable: the customer has to ask for it; expired: its last day for that is over; written-off: "
        "nothing is left, and some of it was forfeited"
    )
    account: str
    subscription: str
    credit: str
    cause: str
    period: str
    currency: str
    granted: Money
    used: Money
    settled: Money
    open: Money
    held: bool = Field(description="Whether it is not deducted until somebody releases it")
    review: str | None = Field(default=None, description=_REVIEW)
    incomplete: bool = Field(description="Not deducted, because revisions are missing or do not add up")
    claimable: Money = Field(default="0.00", description="What is not open until it is claimed")
    claim_until: date | None = Field(default=None, description="The last day for the claim, if there is one")
    forfeits: bool = Field(default=False, description="Whether what is left is written off at the end")
    written_off: Money = "0.00"


def credit_fields(balance: CreditBalance, today: date) -> dict[str, Any]:
    """The fields of a `CreditResponse` on the local date `today`."""
    fields = {name: getattr(balance, name) for name in CreditResponse.model_fields}
    return fields | {"status": balance.status_on(today)}


class QuotaWarningResponse(BaseModel):
    account: str
    subscription: str
    year_starts_on: date
    kind: str = Field(description="warned: use rose above a threshold; restored: it fell below it again")
    percent: int
    used_minutes: int
    quota_minutes: int
    recorded_at: Time


class LedgerEntryResponse(BaseModel):
    sequence: int
    kind: str
    credit: str
    amount: Money
    currency: str
    booked_at: Time
    revision: int | None
    total: Money | None
    invoice: str | None
    reverses: int | None
    note: str | None
    author: str | None = Field(description="Who settled the credit by hand (a staff id)")
    document: str | None = Field(description="The other billing system's invoice that deducted it")
    held: bool = Field(description="Whether it waits for a release, because of a daily limit")


class InvoiceLineResponse(BaseModel):
    kind: str
    amount: Money
    credit: str | None
    cause: str | None
    period: str | None
    vat_percent: str | None = Field(description="null where the line is not subject to VAT")


class VatResponse(BaseModel):
    percent: str
    net: Money
    vat: Money


class DraftResponse(BaseModel):
    subscription: str
    term_start: date
    term_end: date = Field(description="The first date after the term")
    is_final: bool = Field(
        default=False,
        description="Whether it is a final invoice, for a price rise that no other invoice follows. It has "
        "no fee, and both dates of its term are the subscription's `ends_on`",
    )
    currency: str
    lines: list[InvoiceLineResponse] = Field(description="Without VAT")
    vat: list[VatResponse] = Field(description="The VAT of each rate. Lines and VAT add up to the total")
    total: Money
    carried_over: Money = Field(description="Credit that is left for the next invoice")
    held: Money = Field(description="Credit on hold: not deducted until it is released")


class InvoiceResponse(DraftResponse):
    number: str
    account: str
    issued_on: date
    issued_at: Time
    due_on: date | None = Field(description="null where there was no seller's file; see has_pdf")
    has_pdf: bool = Field(description="Whether customers can pay it as it is, with the PDF that they get")
    language: str
    author: str | None = Field(description="Who had it issued (a staff id); null: nobody had to")
    voided_at: Time | None
    void_reason: str | None
    voided_by: str | None
    replaced_by: str | None = Field(description="The number of the invoice that replaces this one")
    credit_note: str | None = Field(description="What the customer got because it was voided")
    emailed_at: Time | None = Field(
        description="When support got the email with it, to send it; null again if that did not arrive"
    )
    email_problem: str | None = Field(
        description="Why there is no email: no-address, no-pdf (a character cannot be printed), "
        "forgotten (the customer was), `refused: ...` (by support), bounced, undeliverable (the mail server "
        "refused it for good), or cancelled (staff gave it up)"
    )


class PendingInvoiceResponse(DraftResponse):
    account: str
    uninvoiced_terms: int = Field(description="How many terms have begun and are not invoiced yet")
    needs_approval: bool = Field(
        description="Whether it is issued only on request, because there are more than two, or because "
        "it is a final invoice that was voided before"
    )
    waits_for_month: str | None = Field(description="The month before, whose credits are not known yet")
    issue_at: Time = Field(description="When it is issued without waiting for that month")
    not_before: Time | None = Field(
        default=None, description="Until when a final invoice waits, so that it can be waived"
    )
    blocked_by: str | None = Field(description="What somebody must complete first, such as an address")
    needs_void: bool = Field(
        default=False, description="Whether a final invoice waits for another one to be voided"
    )
    needs_invoice_from: bool = Field(
        description="Whether somebody must say from when it is invoiced: it was restored from Kafka"
    )

    @classmethod
    def of(cls, pending: PendingInvoice, draft: InvoiceDraft) -> PendingInvoiceResponse:
        month = pending.waits_for_month
        return cls.model_validate(
            {
                **structs.asdict(draft),
                "vat": draft.vat,
                "is_final": draft.is_final,
                "not_before": pending.not_before,
                "needs_void": pending.final is not None and pending.final.blocked_by is not None,
                "account": pending.subscription.started.account,
                "uninvoiced_terms": pending.uninvoiced_terms,
                "needs_approval": pending.needs_approval,
                "waits_for_month": None if month is None else f"{month:%Y-%m}",
                "issue_at": pending.issue_at,
                "blocked_by": pending.blocked_by,
                "needs_invoice_from": pending.blocked_by == HELD,
            },
            from_attributes=True,
        )


class UnsettledCreditResponse(BaseModel):
    account: str
    subscription: str
    credit: str
    amount: Money
    currency: str
    reason: str


class UnsettledResponse(BaseModel):
    """Credits that no coming invoice settles, and invoices of terms that no longer begin."""

    credits: list[UnsettledCreditResponse]
    invoices_after_end: list[InvoiceResponse]


class HeldCreditResponse(BaseModel):
    account: str
    subscription: str
    credit: str
    amount: Money = Field(description="The open amount of the credit, which is held as a whole")
    currency: str
    because: str = Field(description="The limit that it exceeds: account-day, or day (for all accounts)")
    limit: Money
    granted: Money = Field(description="How much had been granted on that day before")
    day: date = Field(description="The local date of booking")
    held_at: Time
    review: str | None = Field(default=None, description=f"{_REVIEW}. If no limit is exceeded, `limit` is 0")


class QuarantinedCreditResponse(BaseModel):
    id: int
    reason: str
    account: str
    subscription: str
    credit: str
    revision: int
    amount: Money
    record: str
    origin: str
    first_seen_at: Time
    times_seen: int


class IssuedResponse(BaseModel):
    """The numbers of the invoices that were issued. `waiting` are subscriptions with more than two terms to
    invoice, which need approval: a request that names the subscription. `blocked` says what is missing for
    other invoices, such as a customer's address."""

    issued: list[str]
    waiting: list[str]
    blocked: list[str]


class WaivedResponse(BaseModel):
    waived: Money = Field(description="Without VAT; 0.00 where it was waived before")


class VoidedResponse(BaseModel):
    """The number of the voided invoice, and of the one that replaces it, if any."""

    voided: str
    replaced_by: str | None
