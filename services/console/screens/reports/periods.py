"""The periods that the report's page offers."""

from __future__ import annotations

from datetime import date

from garant.client.status.report import Report
from shared.calendar import add_months, quarter_of


def first_day(month: str) -> date:
    """Returns the first day of a month such as "2027-01"."""
    return date.fromisoformat(f"{month}-01")


def list_months(report: Report) -> list[str]:
    """The months to choose from, the latest first."""
    month = first_day(report.present_month)
    earliest = first_day(min(report.first_month, report.earliest_month or report.first_month))
    months = []
    while month >= earliest:
        months.append(f"{month:%Y-%m}")
        month = add_months(month, -1)
    return months


def list_usual_periods(present: date) -> dict[str, dict[str, str | None]]:
    """Returns the `from` and `to` query of each preset period, such as "last_quarter", by name."""
    quarter, year = quarter_of(present), present.replace(month=1)
    periods = {
        "last_quarter": (add_months(quarter, -3), add_months(quarter, -1)),
        "last_year": (add_months(year, -12), add_months(year, -1)),
        "this_year": (year, present),
    }
    return {
        "twelve_months": {"from": None, "to": None},
        **{
            name: {"from": f"{first:%Y-%m}", "to": f"{last:%Y-%m}"} for name, (first, last) in periods.items()
        },
    }
