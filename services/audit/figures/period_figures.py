"""Looks up the period that a credit is for: its uptime figures, and the month that the credit counts in."""

from __future__ import annotations

from datetime import date, timedelta

from msgspec.structs import asdict

from garant.events import Credit
from garant.time import parse_instant
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.periods import month_name
from services.sla.projections.measures.subscriptions import MonthFigures
from shared.calendar import local_date, month_of, period_containing
from shared.terms.credit_periods import period_dates, period_length


def period_figures(view: SubscriptionView, period: str) -> MonthFigures:
    """Returns the uptime figures of a month, quarter or year that has had a credit. If a quarter or year is
    no longer judged as a whole, returns the sums of its closed months, without a percentage."""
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


def month_of_credit(credit: Credit, zone: str, ends_on: date | None = None) -> str:
    """Returns the month that a credit is counted in, like "2026-11". That is the month in which the outage
    began or the response was due. An uptime credit counts in the last month of its period, or in the last
    month of service if the subscription `ends_on` an earlier date."""
    return month_name(month_of_period(credit.period, zone, ends_on))


def month_of_period(period: str, zone: str, ends_on: date | None = None) -> date:
    """The first day of the month that a credit counts in (see `month_of_credit`). `period` is from its id."""
    return month_of(day_of_period(period, zone, ends_on))


def day_of_period(period: str, zone: str, ends_on: date | None = None) -> date:
    """The day on which an outage began or a response was due, or a period's last day of service."""
    if (dates := period_dates(period)) is None:
        return local_date(parse_instant(period), zone)
    return max(min(dates[1], ends_on or date.max) - timedelta(days=1), dates[0])


def rights_to_terminate(history: History) -> set[tuple[str, str, str]]:
    """Returns (account, subscription, last month) for each period that gives a right to terminate."""
    return {
        (subscription.account, name, month_name(month))
        for name, subscription in history.subscriptions.items()
        for month, closed in subscription.months.items()
        if closed.figures.may_terminate
    }
