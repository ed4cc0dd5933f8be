"""From the period in a credit's id back to the months that it is about."""

from __future__ import annotations

from datetime import date

from msgspec.structs import asdict

from garant.events import Credit
from garant.time import parse_instant
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.periods import month_name
from services.sla.projections.measures.subscriptions import MonthFigures
from shared.calendar import add_months, local_date, month_of, period_containing
from shared.terms.credit_periods import period_dates, period_length


def period_figures(view: SubscriptionView, period: str) -> MonthFigures:
    """The figures of a month, quarter or year that has had a credit. A quarter or year that has no verdict
    any more has the sums of its closed months."""
    length, closed = period_length(period), view.subscription.months
    months = [one.figures for month, one in closed.items() if period_containing(month, length).name == period]
    if length == "month":
        return months[0]
    for figures in months:
        if figures.longer and figures.length == length:
            return MonthFigures(
                **asdict(figures.longer), terms=figures.terms, may_terminate=figures.may_terminate
            )
    return MonthFigures(
        sum(figures.window_ms for figures in months),
        sum(figures.excluded_ms for figures in months),
        sum(figures.unmeasured_ms for figures in months),
        sum(figures.down_ms for figures in months),
        None,
        None,
        months[0].terms,
    )


def month_of_credit(credit: Credit, zone: str) -> str:
    """The month that a credit is counted in, like "2026-11": its own, the last of its quarter or year, or the
    one in which its outage began or its ticket was due."""
    return month_name(month_of_period(credit.period, zone))


def month_of_period(period: str, zone: str) -> date:
    """The same by the period in the credit's id, as the month's first date."""
    dates = period_dates(period)
    return month_of(local_date(parse_instant(period), zone)) if dates is None else add_months(dates[1], -1)


def rights_to_terminate(history: History) -> set[tuple[str, str, str]]:
    """The account, the subscription and the last month of each period that gives a right to terminate."""
    return {
        (subscription.account, name, month_name(month))
        for name, subscription in history.subscriptions.items()
        for month, closed in subscription.months.items()
        if closed.figures.may_terminate
    }
