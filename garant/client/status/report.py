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
    uptime_percent: str | None = Field(
        description="The subscriptions' mean uptime, weighted by their measured time. Null if nothing was "
        "measured"
    )
    promised_percent: str | None = Field(
        description="The mean of the promised uptime percentages, weighted by measured time"
    )
    promises: list[str] = Field(description="The percentages that were promised, the lowest first")
    lowest_percent: str | None = Field(
        description="The lowest uptime that any one subscription had in a month"
    )
    periods_met: int = Field(
        description="The number of months, quarters or years that met the uptime target, counted for each "
        "subscription separately"
    )
    periods_missed: int
    periods_unmeasured: int = Field(
        description="The number of closed periods that neither met nor missed the target, because nothing "
        "was measured"
    )
    months_open: int = Field(
        description="The number of months that the figures omit because they are not closed yet, counted "
        "for each subscription separately"
    )
    termination_rights: int = Field(
        default=0, description="The number of periods that gave a customer the right to terminate"
    )


class ReportCredits(Figures):
    """The credits that were earned in one currency, whether or not billing has deducted them."""

    currency: str
    fees: str
    credits: str
    percent_of_fees: str | None = Field(
        description="`credits` as a percentage of `fees`, or null if there were no fees"
    )
    late_credits: str | None = Field(
        default=None,
        description="The part of `credits` that was earned for late responses, or null if there is none",
    )


class ReportResponses(Figures):
    """The numbers of tickets that met or missed their deadline. The model is used both for first responses
    and for resolutions."""

    in_time: int
    late: int
    unanswered: int = Field(
        description="The number of tickets whose deadline has passed and that still have no response or "
        "resolution"
    )
    waiting: int = Field(
        description="The number of tickets that wait for a response or resolution and whose deadline has "
        "not passed"
    )
    in_time_percent: str | None = Field(
        description="The percentage of tickets that met the deadline, not counting the `waiting` tickets. "
        "Null if there are no other tickets"
    )


class ReportQuota(Figures):
    used_minutes: int
    included_minutes: int = Field(
        description="The support minutes included for the reported time. Each year's quota is spread evenly "
        "over the days of that year on which the subscription is active"
    )
    years_exceeded: int = Field(
        description="The number of subscription years in which the logged work exceeded the support quota"
    )


class ReportFigures(Figures):
    uptime: ReportUptime
    credits: list[ReportCredits] = Field(description="The earned credits, with one entry for each currency")
    responses: ReportResponses
    responses_by_severity: dict[Severity, ReportResponses] = Field(
        description="The figures for first responses, for each severity that has at least one ticket"
    )
    quota: ReportQuota
    resolutions: ReportResponses | None = Field(
        default=None,
        description="The figures for resolution deadlines, or null if no ticket had a resolution deadline",
    )


class MonthReport(ReportFigures):
    month: str
    customers: int = Field(description="The number of customers who have any figures in the month")
    is_provisional: bool = Field(
        description="Whether the figures are provisional, because the month has not ended or is not yet "
        "closed for every subscription"
    )


class CustomerReport(ReportFigures):
    account: str


class Report(Figures):
    first_month: str
    last_month: str
    earliest_month: str | None = Field(
        description="The earliest month for which any figures exist, even if it is outside the months of "
        "this report"
    )
    present_month: str
    account: str | None
    zone: str
    as_of: Time
    is_past: bool = Field(
        default=False, description="Whether the request chose `as_of`, so that later entries are left out"
    )
    is_updating: bool = Field(
        description="Whether the report is still missing the latest changes of some customers"
    )
    total: ReportFigures
    months: list[MonthReport]
    customer_count: int = Field(
        description="The number of customers who match the request's search, on all pages together"
    )
    customers: list[CustomerReport] = Field(
        description="One page of the customers' figures. The customers who most need attention come first"
    )


GET_REPORT = Endpoint[Report | None]("GET", "/report", Report)
"""The report's route. With `as_of`, the answer is None until the replay is done, so ask again."""
