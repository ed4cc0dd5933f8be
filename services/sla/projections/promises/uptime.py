"""Computes the uptime of a month, quarter or year, and the credit for a period that misses its target.

This module also decides when each month closes.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any

from msgspec import Struct

from garant.events import QuarterFigures
from garant.terms import Blocks, Exact, PerDay, Share, Tier, Tiers, UptimeTerms
from garant.time import HOUR, MINUTE
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    EXCLUDED_STATES,
    UNMEASURED_STATES,
    Availability,
    Span,
    SubscriptionView,
    month_bounds,
)
from services.sla.projections.measures.credit_amounts import (
    CreditAmount,
    DownSpan,
    by_exact_rule,
    clip,
    credit_amount,
    downtime_by_date,
    rate_line,
    settlement_fields,
    subtract,
    total_ms,
)
from services.sla.projections.measures.fees import by_share, for_each_block
from services.sla.projections.measures.periods import (
    ends_period,
    has_window,
    idle_time,
    period_bounds,
    period_days,
    period_of,
)
from services.sla.projections.measures.subscriptions import ClosedMonth, MonthFigures, daily_rate
from shared import calendar
from shared.terms.rules import (
    block_allowance,
    excluded_is_up,
    left_out_ms,
    lowest_tier,
    measured_time,
    pays_even_if_met,
    reaches_uptime,
    started_days,
    time_in_blocks,
)

_NO_TIER = Tier(Decimal(0), percent_of_fee=Decimal(0))
_DAY = timedelta(days=1)
_NO_TIME = dict.fromkeys(Availability, 0)

_Figures = tuple[int, int, int, int, str | None, bool | None]
"""The fields that `MonthFigures` and `QuarterFigures` have in common."""


def month_figures(view: SubscriptionView, month: date, spans: list[Span], terms: str) -> MonthFigures:
    """Computes a month's uptime from `spans`, which must cover all time in service of the month's period.

    `terms` is the version of the terms that apply. An uptime exactly at the target keeps the promise; the
    comparison does not round. If uptime is promised by quarter or year, `met` is None for every month, and
    the period's last month in service also carries the figures of the whole period.
    """
    uptime = view.terms_of(month).terms.uptime
    if uptime is None:  # the month was closed before its uptime promise was removed
        return MonthFigures(0, 0, 0, 0, None, None, terms)
    month_idle_ms, period_idle_ms = idle_time(view, month, uptime)
    figures = figures_between(spans, *month_bounds(view, month), uptime, month_idle_ms)
    if (length := view.period(month).length) == "month":
        return MonthFigures(*figures, terms)
    longer: dict[str, Any] = {}
    if ends_period(view, month):
        start, end = period_bounds(view, month)
        longer[length] = QuarterFigures(*figures_between(spans, start, end, uptime, period_idle_ms))
    return MonthFigures(*figures[:5], None, terms, **longer)


def figures_between(
    spans: list[Span], start: int, end: int, uptime: UptimeTerms, idle_ms: int = 0
) -> _Figures:
    """Computes the uptime in [start, end). Returns (window_ms, excluded_ms, unmeasured_ms, down_ms,
    uptime_percent, met).

    `uptime_percent` and `met` are None if no time was measured. `idle_ms` is time in which the subscription
    was not in service, but which the terms count as up. It is added to `window_ms`, unless `window_ms` is 0.
    """
    totals = _NO_TIME.copy()
    for begins, ends, state in spans:
        if begins < end and ends > start:
            totals[state] += min(ends, end) - max(begins, start)
    window_ms = sum(totals.values()) - totals[Availability.NO_TARGET]
    window_ms += idle_ms if window_ms else 0
    excluded_ms = sum(map(totals.__getitem__, EXCLUDED_STATES))
    unmeasured_ms = sum(totals[state] for state in UNMEASURED_STATES)
    down_ms = totals[Availability.DOWN] + totals[Availability.FAILING]
    measured_ms = window_ms - unmeasured_ms - left_out_ms(excluded_ms, uptime)
    percent, met = None, None
    if measured_ms:
        up_ms = measured_ms - down_ms
        percent = format_percent(up_ms, measured_ms)
        met = reaches_uptime(measured_ms, down_ms, uptime.target_percent)
    return window_ms, excluded_ms, unmeasured_ms, down_ms, percent, met


def format_percent(up_ms: int, measured_ms: int) -> str:
    """The percentage, rounded down to three decimals: 99.4999 is never shown as 99.5."""
    thousandths = up_ms * 100_000 // measured_ms
    return f"{thousandths // 1_000}.{thousandths % 1_000:03d}"


class Shortfall(Struct, frozen=True):
    """The downtime for which a period earns its uptime credit. It does not depend on the price."""

    counted: list[DownSpan]
    calculation: dict[str, Any]
    """The fields of the credit's `calculation` that do not depend on the price."""
    claim_from: date | None = None
    """The date from which the time for a claim runs, if that is not the period's last date."""


def month_shortfall(
    view: SubscriptionView,
    month: date,
    figures: MonthFigures,
    spans: list[Span],
    long_outages: list[list[DownSpan]],
    outages: Sequence[list[DownSpan]] = (),
) -> Shortfall | None:
    """Returns the downtime that earns a credit in the period that ends with the closed `month`.

    Returns None if no time was measured. Also returns None if the promise was kept, unless the credit rule
    has `even_if_met`. The downtime of `long_outages` is left out, because each of them earns a credit of its
    own. `outages` lists all outages, long and short; only the rule `per-day` needs it.
    """
    judged, uptime = figures.longer or figures, view.terms_of(month).terms.uptime
    if judged.met is None or uptime is None:
        return None
    rule = uptime.credit
    if judged.met and not pays_even_if_met(uptime):
        return None
    start, end = period_bounds(view, month)
    down_spans = clip([(a, b) for a, b, state in spans if state in DOWN_STATES], start, end)
    in_long_outages = [span for outage in long_outages for span in clip(outage, start, end)]
    counted = subtract(down_spans, in_long_outages)
    in_long_outages_ms = total_ms(down_spans) - total_ms(counted)
    if isinstance(rule, PerDay):
        long_enough = [each for each in outages if total_ms(each) > rule.longer_than_minutes * MINUTE]
        down_spans = [span for outage in long_enough for span in clip(outage, start, end)]
        counted = subtract(down_spans, in_long_outages)
    if judged.met and not counted:
        return None
    calculation: dict[str, Any] = {
        "rule": rule.__struct_config__.tag,
        "measured_ms": measured_time(judged, excluded_is_up(uptime)),
        "down_ms": judged.down_ms,
        "in_longer_cuts_ms": in_long_outages_ms,
        "counted_ms": total_ms(counted),
        "uptime_percent": judged.uptime_percent,
        "target_percent": str(uptime.target_percent),
    }
    if isinstance(rule, Blocks):
        allowed_ms = block_allowance(calculation["measured_ms"], uptime.target_percent)
        calculation |= {"allowed_ms": allowed_ms} if rule.beyond_allowance else {}
        calculation["in_blocks_ms"] = time_in_blocks(rule, allowed_ms, judged.down_ms, total_ms(counted))
    return Shortfall(counted, calculation)


def shortfall_credit(view: SubscriptionView, month: date, shortfall: Shortfall) -> CreditAmount:
    """The credit for the shortfall of the period that ends with `month`, at the subscription's prices."""
    version, calculation = view.terms_of(month), shortfall.calculation
    assert version.terms.uptime is not None  # noqa: S101 - or there would be no shortfall
    rule, counted_ms = version.terms.uptime.credit, calculation["counted_ms"]
    first_day = view.first_day(view.period(month).first)
    if isinstance(rule, Exact):
        exact, rates = by_exact_rule(view, shortfall.counted, rule)
    elif isinstance(rule, Tiers):
        exact, rates = _by_tier(view, month, rule, calculation["measured_ms"], counted_ms)
    elif isinstance(rule, Blocks):
        share, rates = _by_period_share(view, month, rule, [first_day])
        exact, blocks = for_each_block(share, calculation["in_blocks_ms"], rule.minutes)
        rates |= blocks
    elif isinstance(rule, PerDay):
        days = [*downtime_by_date(shortfall.counted, view.zone)]
        exact, rates = _by_period_share(view, month, rule, days)
        if rule.hours_of_fee is None:
            rates |= {"dates": [*map(str, days)], "times": str(len(days))}
        rates = {"longer_than_ms": rule.longer_than_minutes * MINUTE, **rates}
    else:
        count = started_days(counted_ms)
        exact = daily_rate(view.subscription, first_day, count)
        rates = {"days": [rate_line(view, first_day)] * count}
    settlement = settlement_fields(
        version, shortfall.claim_from or last_date_of_period(view, month, version.terms.uptime)
    )
    return credit_amount(
        exact, version.version, {**calculation, **rates, **settlement}, version.terms.credits
    )


def last_date_of_period(view: SubscriptionView, month: date, uptime: UptimeTerms) -> date:
    """The date from which the time to claim a credit normally runs: the last date of the period that contains
    `month`. Under a yearly promise it is the year's last date, even if `month` is judged alone."""
    if uptime.period == "year":  # under a yearly promise, even a month's claim runs from the year's end
        return calendar.period_containing(month, "year").end - _DAY
    return period_of(view, month)[1] - _DAY


def _by_tier(
    view: SubscriptionView, month: date, rule: Tiers, measured_ms: int, down_ms: int
) -> tuple[Fraction, dict[str, Any]]:
    """Computes a credit by the rule `tiers`: a percentage of the period's fee, or a number of hours of it.

    Of the tiers whose threshold the uptime is below, only the tier with the lowest threshold is paid.
    """
    up_ms = measured_ms - down_ms
    lowest = lowest_tier(rule, measured_ms, down_ms)
    calculation = {
        "uptime_without_longer_cuts_percent": format_percent(up_ms, measured_ms),
        "below_percent": str(lowest.below_percent) if lowest else None,
    }
    exact, rates = _by_period_share(view, month, lowest or _NO_TIER, [period_days(view, month)[0]])
    return exact, calculation | rates


def _by_period_share(
    view: SubscriptionView, month: date, share: Share, days: list[date]
) -> tuple[Fraction, dict[str, Any]]:
    """Credits a share of the fee once for each of `days`, in the period that ends with `month`."""
    terms, period = view.terms_of(month).terms, view.period(month)
    is_monthly = period.length != "month" and terms.uptime is not None and terms.uptime.share_of == "month"
    return by_share(view, share, terms.credits.fee, (period.first, period.end), days, is_monthly=is_monthly)


def next_close(view: SubscriptionView) -> tuple[int, date] | None:
    """Returns the next month to close, as (closing time in ms, first day of the month), or None if none will.

    A month in which the subscription has no service window, no target or no uptime promise is never closed.
    """
    key = "next close", view.service_key, tuple(view.subscription.months)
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
        if view.terms_of(month).terms.uptime is None:
            if not _terms_change_after(view, month):
                return earliest
        elif has_window(view, month):
            due = closes_at(view, month)
            earliest = min(earliest, (due, month)) if earliest else (due, month)
        elif (day := _next_day_with_targets(view, following)) is not None:
            following = calendar.month_of(day)
        else:
            return earliest


def closes_at(view: SubscriptionView, month: date) -> int:
    """When a month closes (ms): at the end of the month plus the `close_after_hours` of its terms."""
    uptime = view.terms_of(month).terms.uptime
    return month_bounds(view, month)[1] + (0 if uptime is None else uptime.close_after_hours) * HOUR


def _terms_change_after(view: SubscriptionView, month: date) -> bool:
    """Whether the subscription gets other terms, or another plan, after the first day of the month."""
    plans = view.subscription.plans
    return len(view.terms.since(month)) > 1 or (plans is not None and plans.days[-1] > month)


def _first_open(months: dict[date, ClosedMonth], month: date) -> date:
    """The first month from `month` on that is not closed.

    This uses a binary search, because it runs at every close, and a subscription that began fifty years ago
    closes six hundred months in a row.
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


def closed_until(view: SubscriptionView) -> int | None:
    """The end of the last closed month (ms), or None if no month has closed."""
    months = view.subscription.months
    return month_bounds(view, next(reversed(months)))[1] if months else None
