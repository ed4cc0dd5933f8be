"""The report for a manager: `GET /report` of the status service. docs/how-to/report.md defines each
figure."""

from __future__ import annotations

from garant.choices import Severity
from garant.client.answer import Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.status.figures import Figures

MONTHS_MOST = 120
"""The maximum number of months that one report can cover."""


class ReportUptime(Figures):
    """The combined uptime of the subscriptions in a report. Only closed months are included."""

    measured_ms: int
    down_ms: int
    uptime_percent: str | None = Field(description="Weighted by measured time; null where there is none")
    promised_percent: str | None = Field(description="The promises, weighted in the same way")
    promises: list[str] = Field(description="The percentages that were promised, the lowest first")
    lowest_percent: str | None = Field(description="The worst month of any one subscription")
    periods_met: int = Field(description="Months, quarters or years of single subscriptions")
    periods_missed: int
    periods_unmeasured: int = Field(description="Closed without a verdict, since nothing was measured")
    months_open: int = Field(description="Months of single subscriptions that are not closed, and left out")
    termination_rights: int = Field(default=0, description="Periods that gave the right to terminate")


class ReportCredits(Figures):
    """The credits that were earned in one currency, whether or not billing has deducted them."""

    currency: str
    fees: str
    credits: str
    percent_of_fees: str | None = Field(description="Null without fees")
    late_credits: str | None = Field(default=None, description="The part for late responses, if any")


class ReportResponses(Figures):
    """The numbers of tickets that met or missed their deadline. The model is used both for first responses
    and for resolutions."""

    in_time: int
    late: int
    unanswered: int = Field(description="The deadline has passed, and there is no response")
    waiting: int = Field(description="The deadline has not passed")
    in_time_percent: str | None = Field(description="Of all but the waiting ones; null without any")


class ReportQuota(Figures):
    used_minutes: int
    included_minutes: int = Field(description="Each year's quota, spread evenly over its days in service")
    years_exceeded: int = Field(description="Subscription years whose work went beyond their quota")


class ReportFigures(Figures):
    uptime: ReportUptime
    credits: list[ReportCredits] = Field(description="By currency")
    responses: ReportResponses
    responses_by_severity: dict[Severity, ReportResponses] = Field(description="Those with any ticket")
    quota: ReportQuota
    resolutions: ReportResponses | None = Field(default=None, description="Null without any such deadline")


class MonthReport(ReportFigures):
    month: str
    customers: int = Field(description="Those with any figure in the month")
    is_provisional: bool = Field(description="The month has not ended, or is not closed for everybody")


class CustomerReport(ReportFigures):
    account: str


class Report(Figures):
    first_month: str
    last_month: str
    earliest_month: str | None = Field(description="The first with any figure, also outside of the period")
    present_month: str
    account: str | None
    zone: str
    as_of: Time
    is_updating: bool = Field(description="Some customers' latest changes are not included yet")
    total: ReportFigures
    months: list[MonthReport]
    customer_count: int = Field(description="How many the search finds, on all pages")
    customers: list[CustomerReport] = Field(description="Those who need attention first")


GET_REPORT = Endpoint("GET", "/report", Report)
