"""Caps limit the credits for one outage, one uptime period, one billing period, or twelve months.

Each credit is dated by one instant, `CreditKey.at`. Credits are capped in order of these instants: each gets
at most what the earlier credits have left under the caps of its own terms. So a later credit never lowers an
earlier credit, and the order in which events arrive does not matter.
"""

from __future__ import annotations

from bisect import bisect_left
from datetime import date, timedelta
from fractions import Fraction
from typing import Any

from msgspec.structs import replace

from garant.money import Amount, format_amount, round_half_up
from garant.terms import Cap, FeeBasis
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_amounts import CreditAmount
from services.sla.projections.measures.credit_keys import CreditKey, granted_credits
from services.sla.projections.measures.fees import by_share
from services.sla.projections.measures.periods import period_of
from shared import calendar
from shared.terms.credit_periods import is_credit_promised

_DAY = timedelta(days=1)
_OUTAGE_DAYS = 30
CapCache = dict[tuple[Cap, FeeBasis, date], tuple[date, Amount, dict[str, Any]]]


def granted_totals(view: SubscriptionView) -> dict[CreditKey, Amount]:
    """Returns the totals of the granted credits that use up the caps."""
    return {key: granted.total for key, granted in granted_credits(view) if _uses_caps(view, key)}


def _uses_caps(view: SubscriptionView, key: CreditKey) -> bool:
    # Nobody gets a credit under built-in terms that the vendor never promised.
    return is_credit_promised(view.terms, key.period, view.subscription.starts_on)


def apply_caps(
    view: SubscriptionView,
    earned: dict[CreditKey, CreditAmount],
    granted: dict[CreditKey, Amount] | None = None,
    cache: CapCache | None = None,
) -> dict[CreditKey, CreditAmount]:
    """Returns the `earned` credits in order of time, each reduced to fit its caps.

    Granted credits that are not in `earned` also use up the caps, with their current totals. `granted` (from
    `granted_totals`) and `cache` only speed up repeated forecasts for one subscription. Pass no cache when
    emitting events: they must quote a cap as written, but a cached "30.0" % could stand in for "30" %.
    """
    granted = granted_totals(view) if granted is None else granted
    capped, sums = dict[CreditKey, CreditAmount](), [(0, 0)]
    for key in sorted({**granted, **earned}):
        if (amount := earned.get(key)) is not None:
            capped[key] = amount = _within_caps(view, key, amount, sums, {} if cache is None else cache)
        if amount is None or _uses_caps(view, key):
            sums.append((key.at, sums[-1][1] + (granted[key] if amount is None else amount.total)))
    return capped


def _within_caps(
    view: SubscriptionView, key: CreditKey, amount: CreditAmount, sums: list[tuple[int, int]], cache: CapCache
) -> CreditAmount:
    """Returns `amount`, reduced to what the earlier credits have left under each of its caps. `sums` is the
    running total of the earlier credits, as pairs of (`CreditKey.at`, total) that begin with (0, 0)."""
    capped = amount
    for cap in amount.rules.caps:
        if cap.per == "outage" and key.cause != "outage":
            continue
        dated = cap, amount.rules.fee, calendar.local_date(key.at, view.zone)
        first, limit, fields = cache.get(dated) or cache.setdefault(dated, cap_on(view, *dated))
        _, earlier = sums[bisect_left(sums, (calendar.day_start(first, view.zone),), lo=1) - 1]
        used = 0 if cap.per == "outage" else sums[-1][1] - earlier
        if (left := max(limit - used, 0)) < capped.total:
            fields = fields | {"limit": format_amount(limit), "used": format_amount(used)}
            calculation = {**amount.calculation, "uncapped": format_amount(amount.total), "cap": fields}
            capped = replace(amount, total=Amount(left), calculation=calculation)
    return capped


def cap_on(
    view: SubscriptionView, cap: Cap, basis: FeeBasis, day: date
) -> tuple[date, Amount, dict[str, Any]]:
    """Computes the maximum amount that `cap` allows for a credit that is dated on the local date `day`.

    A cap is based on the fee for a range of dates, such as the billing period that contains `day`. Returns
    the first date of that range, the maximum amount, and the fields that explain the cap in the credit's
    `calculation`. The fields `from` and `until` (exclusive) give the range. If there is a field `times`, the
    range's fee was multiplied by it.
    """
    subscription, month, times = view.subscription, calendar.month_of(day), Fraction(1)
    if cap.per == "outage":
        first, end, rate_day = day - _OUTAGE_DAYS * _DAY, day, day
        if day <= subscription.starts_on:
            first, end, times = day, day + _DAY, Fraction(_OUTAGE_DAYS)
    elif cap.per == "period":
        first, end = period_of(view, month)
        rate_day = view.first_day(first)
    elif cap.per == "term":
        first, end = calendar.term_of(day, subscription.starts_on, subscription.term_months)
        rate_day, basis = first, "days"
    else:
        months = [calendar.add_months(month, count) for count in range(-11, 1)]
        first, end, rate_day = months[0], calendar.next_month(month), view.first_day(month)
        ends_on = subscription.ends_on or end
        times /= sum(view.first_day(one) < min(calendar.next_month(one), ends_on) for one in months) or 1
    exact, fields = by_share(view, cap, basis, (first, end), [rate_day])
    if cap.hours_of_fee is None and times != 1:
        exact, fields = exact * times, fields | {"times": str(times)}
    return first, round_half_up(exact), {"per": cap.per, "from": str(first), "until": str(end), **fields}
