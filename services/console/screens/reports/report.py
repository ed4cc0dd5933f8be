"""The report's page, and its download."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Annotated, Any
from urllib.parse import urlencode

from fastapi import Depends, Query
from fastapi.responses import Response

from garant.client import RequestRefused, ServiceAway
from garant.client.billing.credits import SUM_GOODWILL, GoodwillSums
from garant.client.billing.customers import GET_CUSTOMER_NAMES, LIST_CUSTOMERS
from garant.client.status.report import GET_REPORT, Report
from garant.client.tokens import TokenMissing
from garant.time import format_instant
from services.console.screens.reports.charts import draw_charts
from services.console.screens.reports.periods import first_day, list_months, list_usual_periods
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Screen
from shared.figures.report_csv import CSV_FORMATS, write_report_csv
from shared.pages.forms import Form
from shared.user_input.dates import read_month
from shared.user_input.errors import UnreadableValue

SCREEN = Screen("reports", position=6, shortcut="o", tabs=("roll-forward",))

_SHOWN_MOST = 25


def _read_scope(
    first: Annotated[str, Query(alias="from")] = "",
    last: Annotated[str, Query(alias="to")] = "",
    account: str = "",
    as_of: str = "",
) -> dict[str, str]:
    """Returns the report's months, account and time as a query. The status service validates the months."""
    months = [_read_month(first), _read_month(last)]
    if all(months):
        months.sort()
    scope = {"from": months[0], "to": months[1], "account": account, "as_of": as_of.strip()}
    return {name: value for name, value in scope.items() if value}


def _read_month(typed: str) -> str:
    with suppress(UnreadableValue):
        return f"{read_month(typed):%Y-%m}"
    return typed


Scope = Annotated[dict[str, Any], Depends(_read_scope)]


def _read_as_of(request: RequestContext, scope: dict[str, Any]) -> int | None:
    """Reads the time of a report of the past. If it is unusable, `request.form` has an error."""
    request.form = Form({"as_of": scope.get("as_of", "")}, request.locale)
    as_of = request.form.moment("as_of", request.zone, required=False)
    if as_of is not None and as_of > request.now:
        request.form.refuse("as_of", "as_of_future")
    return as_of


def _ask_report(request: RequestContext, as_of: int | None, query: dict[str, Any]) -> Report | None:
    """Returns the report, or None while the status service replays the journal to the time `as_of`."""
    query = query | {"as_of": None if as_of is None else format_instant(as_of)}
    return request.status.call(GET_REPORT, **query)


@SCREEN.get()
def show(request: StaffRequest, scope: Scope, q: str = "", offset: int = 0) -> Response:
    """Shows the report for a range of months, for all customers or for one."""
    search, offset = q.strip()[:200], max(offset, 0)
    as_of = _read_as_of(request, scope)
    if request.form.errors:
        return request.render("refused.html", 422, problem="time", scope=scope)
    named, is_cut = request.customers.find_by_name(search)
    page = {"search": search or None, "also": named, "offset": offset, "limit": _SHOWN_MOST}
    try:
        report = _ask_report(request, as_of, scope | page)
    except RequestRefused as refusal:
        if as_of is not None and isinstance(refusal, ServiceAway):  # a page that polls ignores error pages
            return request.render("replaying.html", as_of=as_of, failure=str(refusal))
        if refusal.status not in (404, 422):
            raise
        if refusal.status == 422:
            return request.render("refused.html", 422, problem="period", scope=scope)
        return request.render("refused.html", problem="customer", scope=scope)
    if report is None:
        return request.render("replaying.html", as_of=as_of, failure="")
    request.customers.read_names(one.account for one in report.customers)
    months = [one for one in report.months if one.month >= (report.earliest_month or "")]
    listed = {**scope, "q": search} if search else scope
    has_more = offset + _SHOWN_MOST < report.customer_count

    def name_month(month: str) -> str:
        return request.locale.month(first_day(month))

    def address(**changed: str | None) -> str:
        query = {name: value for name, value in {**scope, **changed}.items() if value}
        return f"/reports?{urlencode(query)}".removesuffix("?")

    return request.render(
        "report.html",
        report=report,
        goodwill=request.unless_away(lambda: _read_goodwill(request, report)),
        months=months,
        charts=draw_charts(request.locale, months, report.total),
        severities={
            one: request.locale.text(f"severity_{one}") for one in report.total.responses_by_severity
        },
        provisional=[name_month(one.month) for one in months if one.is_provisional],
        month_name=name_month,
        choices=list_months(report),
        periods=list_usual_periods(first_day(report.present_month)),
        address=address,
        scope=scope,
        search=search,
        is_cut=is_cut,
        offset=offset,
        more=urlencode({**listed, "offset": offset + _SHOWN_MOST}) + "#customers" if has_more else "",
        first_page=f"?{urlencode(listed)}#customers",
        csv_formats=CSV_FORMATS,
        csv_format=guess_csv_format(request),
    )


@SCREEN.get("/csv")
def download(request: StaffRequest, scope: Scope, by: str = "month", csv_format: str = "") -> Response:
    """The whole report for a spreadsheet, a row for each month or each customer."""
    by = "customer" if by == "customer" else "month"
    as_of = _read_as_of(request, scope)
    if request.form.errors:
        return request.render("refused.html", 422, problem="time", scope=scope)
    report = _ask_report(request, as_of, scope | {"limit": None if by == "customer" else 0})
    if report is None or report.is_updating:  # a CSV file could not warn of this
        return request.render("refused.html", 503, problem="updating", scope=scope)
    names = _read_names(request, scope.get("account")) if by == "customer" else {}
    chosen = csv_format if csv_format in CSV_FORMATS else guess_csv_format(request)
    whose = re.sub(r"[^A-Za-z0-9._-]", "_", scope.get("account", f"by-{by}"))
    goodwill = request.unless_away(lambda: _read_goodwill(request, report))
    lack = "-without-goodwill" if goodwill is None and request.away else ""
    past = "" if as_of is None else f"-as-of-{format_instant(as_of)[:19].replace(':', '')}Z"
    name = f"report-{whose}-{report.first_month}-to-{report.last_month}{past}{lack}.csv"
    headers = {"Content-Disposition": f'attachment; filename="{name}"'}
    content = write_report_csv(report, by, names, chosen, goodwill)
    return Response(content, media_type="text/csv", headers=headers)


def _read_goodwill(request: RequestContext, report: Report) -> GoodwillSums | None:
    first, last, account = report.first_month, report.last_month, report.account
    as_of = format_instant(report.as_of) if report.is_past else None
    with suppress(TokenMissing):
        return request.billing.call(SUM_GOODWILL, first=first, last=last, account=account, as_of=as_of)
    return None


def _read_names(request: RequestContext, account: str | None) -> dict[str, str]:
    try:
        if account is None:
            return request.billing.call(GET_CUSTOMER_NAMES)
        return {row.account: row.name for row in request.billing.read_all(LIST_CUSTOMERS, account=account)}
    except RequestRefused, TokenMissing:
        return {}  # a file with ids is better than none


def guess_csv_format(request: RequestContext) -> str:
    """Guesses the CSV format that spreadsheets expect, from the browser's first language and its region."""
    tag = re.split("[,;]", request.request.headers.get("accept-language", ""))[0].strip().lower()
    if tag.endswith(("-ch", "-li")):
        return "semicolon"
    return "decimal-comma" if tag.startswith(("de", "fr", "it")) else "comma"
