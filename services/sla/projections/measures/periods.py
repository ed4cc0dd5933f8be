"""The period for which uptime is promised: a calendar month, or the quarter or year that contains it."""

from __future__ import annotations

from datetime import date
from functools import lru_cache

from garant.terms import UptimeTerms
from services.sla.projections.measures.availability import SubscriptionView, month_bounds, target_periods
from shared import calendar


def period_of(view: SubscriptionView, month: date) -> tuple[date, date]:
    """Returns the first date of the uptime period that contains `month`, and the first date after the
    period."""
    period = view.period(month)
    return period.first, period.end


def period_bounds(view: SubscriptionView, month: date) -> tuple[int, int]:
    """Returns the start and the end (ms) of the uptime period that contains `month`."""
    first, end = period_of(view, month)
    return calendar.day_start(first, view.zone), calendar.day_start(end, view.zone)


def period_days(view: SubscriptionView, month: date) -> tuple[date, date]:
    """Returns the dates [first, end) on which the subscription is in service in the uptime period that
    contains `month`."""
    first, end = period_of(view, month)
    return view.first_day(first), min(end, view.subscription.ends_on or end)


def idle_time(view: SubscriptionView, month: date, uptime: UptimeTerms | None) -> tuple[int, int]:
    """Returns how long (ms) the subscription was not in service: first within `month`, then within the month,
    quarter or year for which uptime is promised.

    Terms with `whole_period` count this time as up. Under all other terms, the function returns (0, 0).
    """
    if uptime is None or not uptime.whole_period:
        return 0, 0
    of_month, of_period = (
        end - start - max(min(end, view.window_end) - max(start, view.window_start), 0)
        for start, end in (month_bounds(view, month), period_bounds(view, month))
    )
    return of_month, of_period


def has_window(view: SubscriptionView, month: date) -> bool:
    """Whether the subscription is in service and has a target at any time in the month."""
    start, end = month_bounds(view, month)
    start, end = max(start, view.window_start), min(end, view.window_end)
    return start < end and any(names for _, _, names in target_periods(view, start, end))


def last_month_served(view: SubscriptionView, month: date) -> date:
    """Returns the last month of service in the uptime period that contains `month`, or `date.min` if there is
    none. A month counts only if the subscription has a target in it."""
    return next((each for each in view.period(month).months[::-1] if has_window(view, each)), date.min)


def ends_period(view: SubscriptionView, month: date) -> bool:
    """Whether `month` is the last month of service in its uptime period (see `last_month_served`)."""
    return last_month_served(view, month) == month


@lru_cache(maxsize=1_024)
def month_name(month: date) -> str:
    """Formats a month like "2026-11"."""
    return f"{month.year:04d}-{month.month:02d}"
