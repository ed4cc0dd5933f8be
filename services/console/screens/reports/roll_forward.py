"""The roll-forward page and its download: how credits led from an opening to a closing balance."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Any
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.client.billing.roll_forward import ALL_FIGURES, GET_ROLL_FORWARD, SETTLED_WITHIN
from services.console.screens.reports.periods import first_day, list_usual_periods
from services.console.screens.reports.report import SCREEN, guess_csv_format
from services.console.staff.request import StaffRequest
from shared.calendar import add_months, month_of, next_month
from shared.figures.report_csv import CSV_FORMATS
from shared.figures.roll_forward_csv import write_roll_forward_csv
from shared.pages.forms import Form
from shared.user_input.dates import read_date

_MAX_ROWS = 100
_TIMEOUT_S = 60
"""The timeout for the roll-forward. A year of a large ledger needs longer than other pages wait."""
_DIFFERENCES = ("dated_outside", "booked_outside", "open_batches")
_GROUPS = {
    "movements": ALL_FIGURES[: ALL_FIGURES.index("closing") + 1],
    "closing_sides": ("owed", "overpaid"),
    "closing_parts": ("open", "held", "unclaimed"),
    "accrual": ("booked_later", "expected"),
}
"""The figures under each heading of the table."""
_RECONCILIATION = {"reconciliation": ("deducted", *_DIFFERENCES, "documents", "closing_by_documents")}


@SCREEN.get("/roll-forward")
def show_roll_forward(
    request: StaffRequest, figure: str = "", currency: str = "", offset: int = 0, csv_format: str = ""
) -> Response:
    """Shows the roll-forward of credits over a date range. With a `figure`, also lists the rows that make up
    that figure. With a `csv_format`, downloads a file instead."""
    periods = _list_periods(month_of(request.today))
    days = {name: request.request.query_params.get(name, day) for name, day in periods["last_month"].items()}
    form = request.form = Form(days, request.locale)
    first, last = (form.read(name, read_date) for name in days)
    if first and last and last < first:
        form.refuse("to", "before_first_day")
    if form.errors:
        return request.render("roll_forward.html", 422, report=None, periods=periods, scope=days)
    scope, offset = {"from": str(first), "to": str(last)}, max(offset, 0)
    figure = figure if figure in ("all", *ALL_FIGURES) else ""
    chosen = {**scope, "figure": figure, "currency": currency}
    query: dict[str, Any] = {name: value for name, value in chosen.items() if value}
    if csv_format in CSV_FORMATS:
        report = request.billing.call(GET_ROLL_FORWARD, **query, extended=True, timeout_s=_TIMEOUT_S)
        name = f"roll-forward-{figure or 'totals'}-{first}-to-{last}.csv"
        headers = {"Content-Disposition": f'attachment; filename="{name}"'}
        return Response(
            write_roll_forward_csv(report, csv_format, figure), media_type="text/csv", headers=headers
        )
    report = request.billing.call(
        GET_ROLL_FORWARD, **query, extended=True, offset=offset, limit=_MAX_ROWS, timeout_s=_TIMEOUT_S
    )
    following = urlencode({**query, "offset": offset + _MAX_ROWS}) + "#results"
    has_unclaimed = any({one["expired"], one["unclaimed"]} != {"0.00"} for one in report.currencies.values())
    # Garant books its own invoices on their dates, so they leave nothing to reconcile.
    differs = any(one.get(name) != "0.00" for one in report.currencies.values() for name in _DIFFERENCES)
    reconciles = differs or report.undated or not request.uses("invoicing")
    return request.render(
        "roll_forward.html",
        report=report,
        groups=_GROUPS | _RECONCILIATION if reconciles else _GROUPS,
        undated_until=report.last_day + SETTLED_WITHIN,
        has_claims=has_unclaimed or request.uses("claims"),
        periods=periods,
        scope=scope,
        figure=figure,
        offset=offset,
        more=following if offset + _MAX_ROWS < report.row_count else "",
        first_page=f"?{urlencode(query)}#results",
        csv_formats=CSV_FORMATS,
        csv_format=guess_csv_format(request),
    )


def _list_periods(present: date) -> dict[str, dict[str, str]]:
    """The first and the last day of each period that the page offers. `present` is this month."""
    previous = add_months(present, -1)
    months = {"last_month": (previous, previous), "this_month": (present, present)}
    for name, query in list_usual_periods(present).items():
        if query["from"] and query["to"]:
            months[name] = first_day(query["from"]), first_day(query["to"])
    return {
        name: {"from": str(first), "to": str(next_month(last) - timedelta(days=1))}
        for name, (first, last) in months.items()
    }
