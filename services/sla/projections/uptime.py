"""Monthly uptime, when a month closes, and the credit for a month below the promised percentage."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from datetime import date
from fractions import Fraction
from typing import Any

from msgspec import Struct

from services.sla.projections.availability import (
    UNMEASURED_STATES,
    Availability,
    Span,
    SubscriptionView,
    month_bounds,
    target_periods,
)
from services.sla.projections.credit_amounts import (
    CreditAmount,
    DownSpan,
    by_millisecond,
    clip,
    credit_amount,
    rate_line,
    started_days,
    total_ms,
)
from services.sla.projections.subscriptions import ClosedMonth, MonthFigures, daily_rate
from shared import calendar
from shared.terms import Exact, Tiers
from shared.time import HOUR

_NO_TIME = dict.fromkeys(Availability, 0)


def month_figures(view: SubscriptionView, month: date, spans: list[Span], terms: str) -> MonthFigures:
    """Returns a month's uptime, computed from `spans`, which cover its part of the service window.

    `terms` is the version of the terms that apply. The promise is broken strictly below the target
    percentage, which is compared in whole numbers.
    """
    start, end = month_bounds(view, month)
    totals = _NO_TIME.copy()
    for begins, ends, state in spans:
        if begins < end and ends > start:
            totals[state] += min(ends, end) - max(begins, start)
    window_ms = sum(totals.values()) - totals[Availability.NO_TARGET]
    excluded_ms = totals[Availability.EXCLUDED] + totals[Availability.EXCLUDED_DOWN]
    unmeasured_ms = sum(totals[state] for state in UNMEASURED_STATES)
    down_ms = totals[Availability.DOWN]
    measured_ms = window_ms - excluded_ms - unmeasured_ms
    percent, met = None, None
    if measured_ms:
        up_ms = measured_ms - down_ms
        percent = format_percent(up_ms, measured_ms)
        numerator, denominator = view.terms_of(month).terms.uptime.target_percent.as_integer_ratio()
        met = up_ms * 100 * denominator >= measured_ms * numerator
    return MonthFigures(window_ms, excluded_ms, unmeasured_ms, down_ms, percent, met, terms)


def format_percent(up_ms: int, measured_ms: int) -> str:
    """The percentage, rounded down to three decimals: 99.4999 is never shown as 99.5."""
    thousandths = up_ms * 100_000 // measured_ms
    return f"{thousandths // 1_000}.{thousandths % 1_000:03d}"


class Shortfall(Struct, frozen=True):
    """The downtime for which a month below the promise earns a credit, whatever the price."""

    counted: list[DownSpan]
    calculation: dict[str, Any]
    """The first lines of the credit's calculation."""


def uptime_credit(
    view: SubscriptionView,
    month: date,
    figures: MonthFigures,
    spans: list[Span],
    long_outages: list[list[DownSpan]],
) -> CreditAmount | None:
    """The credit for a closed month below the promise; None where the promise was kept."""
    shortfall = month_shortfall(view, month, figures, spans, long_outages)
    return shortfall_credit(view, month, shortfall) if shortfall else None


def month_shortfall(
    view: SubscriptionView,
    month: date,
    figures: MonthFigures,
    spans: list[Span],
    long_outages: list[list[DownSpan]],
) -> Shortfall | None:
    """What a closed month earns a credit for; None where the promise was kept.

    Downtime of a long outage does not count: it earns a credit of its own.
    """
    if figures.met is not False:
        return None
    start, end = month_bounds(view, month)
    down_spans = clip([(a, b) for a, b, state in spans if state is Availability.DOWN], start, end)
    in_long_outages = {span for outage in long_outages for span in clip(outage, start, end)}
    counted = [span for span in down_spans if span not in in_long_outages]
    version = view.terms_of(month)
    rule = version.terms.uptime.credit
    measured_ms = figures.window_ms - figures.excluded_ms - figures.unmeasured_ms
    calculation: dict[str, Any] = {
        "rule": "exact" if isinstance(rule, Exact) else "tiers" if isinstance(rule, Tiers) else "started-day",
        "measured_ms": measured_ms,
        "down_ms": figures.down_ms,
        "in_longer_cuts_ms": total_ms(in_long_outages),
        "counted_ms": total_ms(counted),
        "uptime_percent": figures.uptime_percent,
        "target_percent": str(version.terms.uptime.target_percent),
    }
    return Shortfall(counted, calculation)


def shortfall_credit(view: SubscriptionView, month: date, shortfall: Shortfall) -> CreditAmount:
    """The credit for a month's shortfall, at the subscription's prices."""
    version, calculation = view.terms_of(month), shortfall.calculation
    rule, counted_ms = version.terms.uptime.credit, calculation["counted_ms"]
    if isinstance(rule, Exact):
        exact, lines = by_millisecond(view, shortfall.counted)
        return credit_amount(exact, version.version, {**calculation, "days": lines})
    if isinstance(rule, Tiers):
        exact, tier = _by_tier(view, month, rule, calculation["measured_ms"], counted_ms)
        return credit_amount(exact, version.version, {**calculation, **tier})
    day = view.first_day(month)
    count = started_days(counted_ms)
    exact = daily_rate(view.subscription, day) * count
    return credit_amount(exact, version.version, {**calculation, "days": [rate_line(view, day)] * count})


def _by_tier(
    view: SubscriptionView, month: date, rule: Tiers, measured_ms: int, down_ms: int
) -> tuple[Fraction, dict[str, Any]]:
    """A percentage of the month's fee, by the lowest tier that the uptime reached."""
    up_ms = measured_ms - down_ms
    reached = [tier for tier in rule.tiers if up_ms * 100 < measured_ms * Fraction(tier.below_percent)]
    lowest = min(reached, key=lambda tier: tier.below_percent, default=None)
    percent = Fraction(lowest.percent_of_fee) if lowest else Fraction(0)
    end_on = calendar.next_month(month)
    if view.subscription.ends_on is not None:
        end_on = min(end_on, view.subscription.ends_on)
    fee = sum(
        (daily_rate(view.subscription, day) for day in calendar.dates(view.first_day(month), end_on)),
        Fraction(0),
    )
    calculation = {
        "uptime_without_longer_cuts_percent": format_percent(up_ms, measured_ms),
        "below_percent": str(lowest.below_percent) if lowest else None,
        "percent_of_fee": str(lowest.percent_of_fee) if lowest else "0",
        "fee": str(fee / 100),
    }
    return fee * percent / 100, calculation


def next_close(view: SubscriptionView) -> tuple[int, date] | None:
    """Returns when the next month closes (ms), and which.

    A month in which the subscription has no service window, or no target, is never closed.
    """
    key = "next close", view.coverage, *view.subscription.months
    if (found := view.cache.get(key)) is None:
        view.cache[key] = found = _find_next_close(view)
    return found


def _find_next_close(view: SubscriptionView) -> tuple[int, date] | None:
    earliest: tuple[int, date] | None = None
    following = calendar.month_of(view.subscription.starts_on)
    while True:
        month = _first_open(view.subscription.months, following)
        start, end = month_bounds(view, month)
        if start >= view.window_end or (earliest is not None and end > earliest[0]):
            return earliest
        following = calendar.next_month(month)
        if _has_targets(view, max(start, view.window_start), min(end, view.window_end)):
            due = closes_at(view, month)
            earliest = min(earliest, (due, month)) if earliest else (due, month)
        elif (day := _next_day_with_targets(view, following)) is not None:
            following = calendar.month_of(day)
        else:
            return earliest


def closes_at(view: SubscriptionView, month: date) -> int:
    """When a month closes (ms): `close_after_hours` of its terms after its end."""
    return month_bounds(view, month)[1] + view.terms_of(month).terms.uptime.close_after_hours * HOUR


def _first_open(months: dict[date, ClosedMonth], month: date) -> date:
    """The first month from `month` on that is not closed.

    A binary search: a subscription that began fifty years ago closes six hundred months one after another.
    """
    closed = list(months)
    later = closed[bisect_left(closed, month) :]
    gap = bisect_right(range(len(later)), _number(month), key=lambda count: _number(later[count]) - count)
    return calendar.add_months(month, gap)


def _number(month: date) -> int:
    return month.year * 12 + month.month


def _next_day_with_targets(view: SubscriptionView, first: date) -> date | None:
    """The first date from `first` on at which the subscription gets targets again."""
    changes = view.subscription.targets
    return next(
        (day for day, names in zip(changes.days, changes.values, strict=True) if names and day >= first), None
    )


def _has_targets(view: SubscriptionView, start: int, end: int) -> bool:
    return start < end and any(names for _, _, names in target_periods(view, start, end))


def closed_until(view: SubscriptionView) -> int | None:
    """The end of the last closed month (ms)."""
    months = view.subscription.months
    return month_bounds(view, next(reversed(months)))[1] if months else None
