"""One customer's figures for one month, from the status service's `GET /accounts/ACCOUNT/months/2027-01`.

The response is safe to show to that customer. It has no data about other customers, and the only texts by
staff in it are the names of the customer's targets and the causes of its exclusions.
"""

from __future__ import annotations

from datetime import date
from typing import Literal

from garant.choices import PeriodLength, Severity, State
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Money, Time
from garant.client.status.figures import Figures
from garant.client.status.late_facts import LateFact
from garant.client.status.maintenance import PlannedDowntime

ResponseOutcome = Literal["met", "late", "missed", "waiting", "withdrawn", "no-deadline"]
"""Whether a ticket's deadline was met. `missed` means that the deadline has passed and there is still no
response. `no-deadline` means that no subscription covers the ticket, or that the terms set no deadline for
it."""


class Uptime(Figures):
    """The uptime of a month, a quarter or a year. For a period that has not ended, the figures cover the time
    so far."""

    period: str = Field(description="Such as 2027-01 or 2027-Q1")
    window_ms: int
    excluded_ms: int
    unmeasured_ms: int
    measured_ms: int
    down_ms: int = Field(description="The downtime that counts under the terms")
    uptime_percent: str | None = Field(description="The uptime in percent, or null if nothing was measured")
    target_percent: str
    met: bool | None = Field(
        description="Whether the uptime target was met. Null until the period is closed, and for a month "
        "whose uptime is promised by quarter or year"
    )
    failed_requests_ms: int = Field(
        default=0, description="The part of `down_ms` that comes from failed requests and not from an outage"
    )
    out_of_service_ms: int = Field(
        default=0,
        description="The part of `window_ms` before the subscription started or after it ended. Only terms "
        "with `whole_period` include this time, and count it as uptime",
    )
    is_under_review: bool = Field(
        default=False,
        description="Whether the verdict depends on unconfirmed downtime, or on a gap in monitoring for "
        "which a credit is held. While `met` is null, whether `down_ms` includes unconfirmed downtime",
    )
    exclusions_ms: int = Field(default=0, description="The part of `excluded_ms` that is not maintenance")


class Outage(Figures):
    """An outage that touches the month. Its start, end and `down_ms` cover the whole outage, including any
    part in other months."""

    starts_at: Time
    ends_at: Time
    is_ongoing: bool
    down_ms: int
    counted_ms: int = Field(
        description="The downtime that this outage adds to the month, after applying the minimum outage "
        "length and the rounding step of the terms"
    )
    targets: list[str] = Field(description="The ids of the targets that were down during the outage")
    is_corrected: bool = Field(
        description="Whether a correction covers part of the outage, or has moved its start or end"
    )
    is_under_review: bool = Field(default=False, description="Whether any of the outage is unconfirmed")
    is_imported: bool = Field(default=False, description="Whether all corrections of the outage are imported")
    excluded_ms: int = Field(default=0, description="The part of `down_ms` that exclusions cover")
    gap_ms: int = Field(default=0, description="How long there was no monitoring data during the outage")
    maintenance: PlannedDowntime | None = Field(default=None, description="As for a target's outage")


class ExcludedTime(Figures):
    """An interval in which a target's downtime is excluded from the uptime calculation. `down_ms` is the
    total downtime in the interval, and `cause` says why it is excluded."""

    target: str
    starts_at: Time
    ends_at: Time
    down_ms: int
    cause: str


class ExclusionCost(Figures):
    """A period's credits for uptime and outages, with and without the exclusions of downtime."""

    period: str
    currency: str
    credit: Money
    credit_without: Money
    is_expected: bool = Field(description="Whether both amounts are forecasts, because the period is open")


class CorrectedTime(Figures):
    """An interval of the month for which a person has corrected or imported a target's state. The intervals
    of one target do not overlap."""

    target: str
    starts_at: Time
    ends_at: Time
    state: State
    is_imported: bool = Field(default=False, description="Whether only imports cover the interval")


class Work(Figures):
    """An entry of support work that counts towards the subscription's support quota."""

    ticket: str
    entry: str
    done_on: date
    minutes: int


class Quota(Figures):
    """A subscription year's support quota, with the work up to the end of the month."""

    starts_on: date
    ends_on: date = Field(description="The first date after the subscription year")
    quota_minutes: int
    used_minutes: int
    work: list[Work]


class TerminationRight(Figures):
    """The customer's right to terminate, which arose because uptime was too low in at least `missed` of the
    last `of` periods."""

    missed: int
    of: int
    below_percent: str | None = Field(
        description="The uptime below which a period counts as missed. Null means that each period's own "
        "uptime target applies"
    )
    periods: list[str] = Field(description="The periods in which uptime was too low, the oldest first")
    is_under_review: bool = Field(
        default=False, description="Whether the right depends on measurements that staff have yet to confirm"
    )


class ZeroCredit(Figures):
    """A credit that was reduced to zero by a cap, or because it did not exceed the minimum amount in the
    terms."""

    cause: str = Field(description="uptime, outage or response")
    name: str = Field(
        description="What the credit was for. Depending on `cause`, this is the uptime period, the start "
        "time of the outage, or the ticket id"
    )
    reason: Literal["cap", "minimum"]


class Consequences(Figures):
    """Two consequences of the terms for one subscription: the customer's latest right to terminate, and the
    credits that were reduced to zero. Both cover the current month and the twelve months before it."""

    subscription: str
    termination: TerminationRight | None = Field(
        description="The customer's latest right to terminate, or null if none arose in these months"
    )
    zero_credits: list[ZeroCredit] = Field(
        description="The credits that a cap or the minimum amount reduced to zero, the oldest first"
    )
    periods_under_review: list[str] = Field(
        default=[], description="The periods whose uptime is under review, such as 2027-01 or 2027-Q1"
    )


class ClaimDeadline(Figures):
    """The deadline for claiming the credit of an uptime period. The customer can claim even before the credit
    is granted."""

    period: str
    until: date | None = Field(description="The last date for the claim, or null if there is no limit")


class SubscriptionMonth(Figures):
    subscription: str
    plan: str | None
    terms: str = Field(description="The version of the terms that applies to the month")
    targets: list[str]
    states: dict[str, State] = Field(
        default={},
        description="The current state of each of the subscription's targets. Empty unless this is the "
        "current month",
    )
    revision: int = Field(
        description="The revision number of the closed month's figures. 0 if the month is still open or "
        "will never be closed"
    )
    closes_at: Time | None = Field(
        description="When the month will be closed. Null if it is already closed or will never be closed"
    )
    uptime: Uptime | None = Field(
        description="The month's uptime, or null if the subscription has no target or no uptime promise"
    )
    quarter: Uptime | None = Field(
        description="The quarter's uptime up to the end of this month. Null unless uptime is promised by "
        "quarter"
    )
    year: Uptime | None = Field(
        default=None,
        description="The year's uptime up to the end of this month. Null unless uptime is promised by year",
    )
    outages: list[Outage]
    corrections: list[CorrectedTime]
    quotas: list[Quota] = Field(
        description="The support quota of each subscription year that overlaps the month. There are two if "
        "a new subscription year begins during the month"
    )
    termination: TerminationRight | None = Field(
        default=None,
        description="The customer's right to terminate, if it arose from the uptime period that ends with "
        "this month",
    )
    zero_credits: list[ZeroCredit] = Field(default=[])
    notable_corrections: list[CorrectedTime] = Field(
        default=[],
        description="The `corrections` that are worth showing beside `outages`, without those that merely "
        "repeat an outage",
    )
    is_imported: bool = Field(
        default=False, description="Whether any of the month's history was imported from a former monitor"
    )
    promises_support: bool = Field(
        default=True, description="Whether the subscription's terms promise response times for tickets"
    )
    exclusions: list[ExcludedTime] = Field(
        default=[], description="The excluded downtime since the uptime period began"
    )
    exclusion_cost: ExclusionCost | None = None
    by_target: dict[str, Uptime] = Field(
        default={},
        description="Each target's uptime in the promised period, up to the end of this month. Empty unless "
        "the terms judge several targets separately",
    )
    deciding_target: str | None = Field(
        default=None,
        description="The target in `by_target` whose figures count for the period. Until the period closes, "
        "it is the target with the lowest uptime",
    )
    awaits_usage: bool = Field(
        default=False,
        description="Whether a usage fee that would raise the period's credits is still to come",
    )
    claim: ClaimDeadline | None = Field(
        default=None,
        description="The deadline for claiming the period's credit. Null unless credits must be claimed, and "
        "the period has earned one or is still open and has downtime",
    )

    @property
    def length(self) -> PeriodLength:
        """Whether the uptime promise that covers this month is for a month, a quarter or a year."""
        return "year" if self.year else "quarter" if self.quarter else "month"


class Resolution(Figures):
    """A ticket's resolution deadline, and whether the ticket was closed in time. The outcome `missed` means
    that the ticket is overdue and still open."""

    due_at: Time
    resolved_at: Time | None
    outcome: ResponseOutcome


class SeverityChange(Figures):
    at: Time
    before: Severity
    severity: Severity
    deadlines: dict[str, Time | None] = Field(
        description="The new `response` and `resolution` deadlines, for those that this change moved. Null "
        "means that the change removed the deadline"
    )


class TicketChanges(Figures):
    """The history of a ticket's severity, with the original deadlines and the deadlines after each change."""

    first_deadlines: dict[str, Time] = Field(
        description="The ticket's original `response` and `resolution` deadlines, for those that have since "
        "been moved or removed"
    )
    severities: list[SeverityChange] = Field(
        description="The changes of the ticket's severity, in the order in which they were recorded"
    )


class FirstResponse(Figures):
    """The first response to a ticket that was received in the month."""

    ticket: str
    subscription: str | None
    severity: Severity = Field(description="The severity that set the deadline, or else the latest one")
    received_at: Time
    due_at: Time | None
    responded_at: Time | None
    outcome: ResponseOutcome
    resolution: Resolution | None = Field(
        default=None,
        description="The ticket's resolution deadline and its outcome, or null if the ticket has no "
        "resolution deadline",
    )
    changes: TicketChanges | None = Field(
        default=None,
        description="The changes of the ticket's severity and deadlines, or null if there were none",
    )


class AccountMonth(Figures):
    account: str
    month: str
    zone: str
    as_of: Time
    months: list[str] = Field(
        description="All months up to the current month in which the account had an active subscription"
    )
    subscriptions: list[SubscriptionMonth] = Field(
        description="The figures of each subscription that was active in the month"
    )
    responses: list[FirstResponse]
    signed_list: str | None = Field(
        default=None,
        description="The month's outages and credits as a signed file. Null unless the request asks for the "
        "file",
    )
    late_facts: list[LateFact] = Field(
        default=[], description="The late facts that affect this month or were recorded in this month"
    )
    target_names: dict[str, str] = Field(
        default={},
        description="The names of the account's current and former targets, by target id. Some targets may "
        "have no name",
    )
    empty_months: list[str] = Field(default=[], description="The entries of `months` with nothing to report")


GET_ACCOUNT_MONTH = Endpoint("GET", "/accounts/{account}/months/{month}", AccountMonth)
GET_PORTAL_MONTH = Endpoint("GET", "/portal/accounts/{account}/months/{month}", AccountMonth)
GET_TICKET_CHANGES = Endpoint("GET", "/accounts/{account}/ticket-changes", dict[str, TicketChanges])
GET_PORTAL_CHANGES = Endpoint("GET", "/portal/accounts/{account}/ticket-changes", dict[str, TicketChanges])
LIST_CONSEQUENCES = Endpoint("GET", "/accounts/{account}/consequences", list[Consequences])


class MonitoringGap(Answer):
    """A time in which one of a subscription's targets was unmeasured."""

    target: str
    starts_at: Time
    ends_at: Time


LIST_GAPS = Endpoint("GET", "/accounts/{account}/subscriptions/{subscription}/gaps", list[MonitoringGap])
