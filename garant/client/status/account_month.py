"""One customer's figures for one month, from the status service's `GET /accounts/ACCOUNT/months/2027-01`.

The response is safe to show to that customer. It has no data about other customers, and the only texts by
staff in it are the names of the customer's targets.
"""

from __future__ import annotations

from datetime import date
from typing import Literal

from garant.choices import PeriodLength, Severity, State
from garant.client.answer import Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.status.figures import Figures
from garant.client.status.late_facts import LateFact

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
    down_ms: int = Field(description="What counts under the terms")
    uptime_percent: str | None = Field(description="Null where nothing was measured")
    target_percent: str
    met: bool | None = Field(description="Null while the period is open, and in a month of a longer period")
    failed_requests_ms: int = Field(default=0, description="The part of down_ms that is in no outage")
    out_of_service_ms: int = Field(default=0, description="The part of window_ms that whole_period adds")


class Outage(Figures):
    """An outage that touches the month. Its start, end and `down_ms` cover the whole outage, including any
    part in other months."""

    starts_at: Time
    ends_at: Time
    is_ongoing: bool
    down_ms: int
    counted_ms: int = Field(description="What counts in this month, after the terms' minimum and step")
    targets: list[str] = Field(description="Those that were down")
    is_corrected: bool = Field(description="A person stated some of it, or where it begins or ends")


class CorrectedTime(Figures):
    """An interval of the month for which a person has corrected or imported a target's state. The intervals
    of one target do not overlap."""

    target: str
    starts_at: Time
    ends_at: Time
    state: State


class Work(Figures):
    """An entry of support work that counts towards the subscription's support quota."""

    ticket: str
    entry: str
    done_on: date
    minutes: int


class Quota(Figures):
    """A subscription year's support quota, with the work up to the end of the month."""

    starts_on: date
    ends_on: date = Field(description="The first date after it")
    quota_minutes: int
    used_minutes: int
    work: list[Work]


class TerminationRight(Figures):
    """The customer's right to terminate, which arose because uptime was too low in at least `missed` of the
    last `of` periods."""

    missed: int
    of: int
    below_percent: str | None = Field(description="Null: each period's own target")
    periods: list[str] = Field(description="Those that were below it, the oldest first")


class ZeroCredit(Figures):
    """A credit that was reduced to zero by a cap, or because it did not exceed the minimum amount in the
    terms."""

    cause: str = Field(description="uptime, outage or response")
    name: str = Field(description="The period, the instant at which the outage began, or the ticket")
    reason: Literal["cap", "minimum"]


class Consequences(Figures):
    """A subscription's latest right to terminate and its credits that were reduced to zero, in the current
    month and the twelve months before."""

    subscription: str
    termination: TerminationRight | None = Field(description="The latest")
    zero_credits: list[ZeroCredit] = Field(description="The oldest first")


class SubscriptionMonth(Figures):
    subscription: str
    plan: str | None
    terms: str = Field(description="The version that applies")
    targets: list[str]
    states: dict[str, State] = Field(default={}, description="Those of its targets now; in this month only")
    revision: int = Field(description="That of the closed month; 0 while it is open, or if it never closes")
    closes_at: Time | None = Field(description="Null where it is closed, or never closes")
    uptime: Uptime | None = Field(description="Null without a target or an uptime promise")
    quarter: Uptime | None = Field(description="Where the promise is about quarters: up to the month's end")
    year: Uptime | None = Field(default=None, description="Likewise, where the promise is about years")
    outages: list[Outage]
    corrections: list[CorrectedTime]
    quotas: list[Quota] = Field(description="Two where a subscription year ends in the month")
    termination: TerminationRight | None = Field(default=None, description="In the month with the verdict")
    zero_credits: list[ZeroCredit] = Field(default=[])
    notable_corrections: list[CorrectedTime] | None = Field(
        default=None, description="What `corrections` add to the outages; null from an earlier release"
    )
    is_imported: bool = Field(default=False, description="Whether any of its time is from a former monitor")
    promises_support: bool = Field(default=True, description="Whether its terms have response times")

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
        description="The new `response` and `resolution` deadline, where it moved one; null: lifted"
    )


class TicketChanges(Figures):
    """The history of a ticket's severity, with the original deadlines and the deadlines after each change."""

    first_deadlines: dict[str, Time] = Field(
        description="The first `response` and `resolution` deadline, where it has another one now, or none"
    )
    severities: list[SeverityChange] = Field(description="In the order in which they were recorded")


class FirstResponse(Figures):
    """The first response to a ticket that was received in the month."""

    ticket: str
    subscription: str | None
    severity: Severity
    received_at: Time
    due_at: Time | None
    responded_at: Time | None
    outcome: ResponseOutcome
    resolution: Resolution | None = Field(default=None, description="Null without such a deadline")
    changes: TicketChanges | None = Field(default=None, description="Null where there were none")


class AccountMonth(Figures):
    account: str
    month: str
    zone: str
    as_of: Time
    months: list[str] = Field(description="All in which a subscription was in service, up to the present one")
    subscriptions: list[SubscriptionMonth] = Field(description="Those in service in the month")
    responses: list[FirstResponse]
    signed_list: str | None = Field(
        default=None, description="The month's outages and credits as a signed file, if asked for"
    )
    late_facts: list[LateFact] = Field(default=[], description="Those about the month, or recorded in it")
    target_names: dict[str, str] = Field(
        default={}, description="By id, of the targets that the account has or had; one may lack a name"
    )


GET_ACCOUNT_MONTH = Endpoint("GET", "/accounts/{account}/months/{month}", AccountMonth)
GET_PORTAL_MONTH = Endpoint("GET", "/portal/accounts/{account}/months/{month}", AccountMonth)
GET_TICKET_CHANGES = Endpoint("GET", "/accounts/{account}/ticket-changes", dict[str, TicketChanges])
GET_PORTAL_CHANGES = Endpoint("GET", "/portal/accounts/{account}/ticket-changes", dict[str, TicketChanges])
LIST_CONSEQUENCES = Endpoint("GET", "/accounts/{account}/consequences", list[Consequences])
