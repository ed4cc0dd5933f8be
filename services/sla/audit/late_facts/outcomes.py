"""What the months of a rebuilt subscription come to, by the projection's own functions."""

from __future__ import annotations

from datetime import date
from typing import NamedTuple

from services.sla.projections.availability import (
    DOWN_STATES,
    SubscriptionView,
    availability_between,
    month_bounds,
)
from services.sla.projections.credit_amounts import clip, total_ms
from services.sla.projections.credits import update_credits
from services.sla.projections.periods import ends_quarter, has_window, months_of_quarter
from services.sla.projections.subscriptions import ClosedMonth, MonthFigures
from services.sla.projections.uptime import closes_at
from shared import calendar
from shared.events import CreditGranted
from shared.terms.credit_periods import is_quarter, period_dates
from shared.time import parse_instant

_NO_FIGURES = MonthFigures(0, 0, 0, 0, None, None, "")


class Outcome(NamedTuple):
    """All of a month, or of a ticket, that a late fact can change."""

    is_missed: bool = False
    down_ms: int = 0
    counted_ms: int = 0
    """The downtime after the terms' minimum and step, once the month is closed."""
    credits: frozenset[tuple[str, int]] = frozenset()
    """The id and the total of each."""
    is_resolution_missed: bool = False


def month_outcomes(view: SubscriptionView, now: int) -> dict[date, Outcome]:
    """The outcomes as of `now` (ms), by month. It closes the subscription's months."""
    subscription, key = view.subscription, ("downtime by month", view.coverage)
    if key not in view.cache:
        view.cache[key] = _downtime_by_month(view, now)
    down_ms, closed = view.cache[key]
    subscription.months = {month: ClosedMonth(0, _NO_FIGURES) for month in closed}
    credits: dict[date, set[tuple[str, int]]] = {}
    for event in update_credits(view, view.window_start, now):
        if isinstance(event, CreditGranted):
            credits.setdefault(_month_of(view, event.period), set()).add((event.credit, event.total))
    outcomes = {}
    for month, down in (dict.fromkeys(credits, 0) | down_ms).items():  # a deadline can follow the service
        figures = subscription.months[month].figures if month in subscription.months else _NO_FIGURES
        is_missed = (figures.quarter or figures).met is False
        outcomes[month] = Outcome(is_missed, down, figures.down_ms, frozenset(credits.get(month, ())))
    return outcomes


def _downtime_by_month(view: SubscriptionView, now: int) -> tuple[dict[date, int], list[date]]:
    """The downtime of each month so far, and which of them are closed."""
    spans = availability_between(view, view.window_start, now)
    down = [(start, end) for start, end, state in spans if state in DOWN_STATES]
    month, down_ms, closed = calendar.month_of(view.subscription.starts_on), {}, []
    while (bounds := month_bounds(view, month))[0] < min(now, view.window_end):
        down_ms[month] = total_ms(clip(down, *bounds))
        if view.terms_of(month).terms.uptime and has_window(view, month) and closes_at(view, month) <= now:
            closed.append(month)
        month = calendar.next_month(month)
    return down_ms, closed


def _month_of(view: SubscriptionView, period: str) -> date:
    """The month in which an outage began or a response was due, or with which a period is judged."""
    if (dates := period_dates(period)) is None:
        return calendar.month_of(calendar.local_date(parse_instant(period), view.zone))
    if is_quarter(period):
        return next(month for month in months_of_quarter(dates[0]) if ends_quarter(view, month))
    return dates[0]
