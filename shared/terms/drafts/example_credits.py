"""Computes the credit for one outage at a round price, for the example figures in warnings about terms.

The SLA projection's rules decide what is credited. This module only applies the price, in the simplest case:
one outage that starts at midnight, in a 30-day month or its quarter or year, at a constant price. A test
compares the amounts with the projection's.
"""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction

from garant.choices import TERM_MONTHS
from garant.money import round_half_up
from garant.terms import (
    Blocks,
    Cap,
    CreditTerms,
    Exact,
    OutageTerms,
    PerDay,
    Share,
    StartedDay,
    Tier,
    UptimeTerms,
)
from garant.time import DAY, MINUTE
from shared.terms import rules as promise_rules

PRICE = 3_000
"""The example's monthly price, chosen so that the daily rate is 100."""
_DAILY_RATE = Fraction(PRICE, 30)


def period_days(uptime: UptimeTerms) -> int:
    """Returns the number of days in the example period: June, April to June, or a whole year."""
    return {"month": 30, "quarter": 91, "year": 365}[uptime.period]


def down_minutes(uptime: UptimeTerms, percent: Decimal) -> Fraction:
    """Returns the minutes of downtime in the example period that give an uptime of `percent`."""
    return promise_rules.allowed_downtime(period_days(uptime) * DAY, percent) / MINUTE


def shortest_long_outage(uptime: UptimeTerms, outage: OutageTerms) -> int:
    """The fewest whole minutes for which an outage earns a credit of its own."""
    step = uptime.step_minutes or 1
    return max((outage.longer_than_ms // MINUTE // step + 1) * step, uptime.min_outage_minutes)


def tier_credit(uptime: UptimeTerms, tier: Tier) -> Decimal:
    """Returns the credit, at the example price, for a period whose uptime falls into `tier`."""
    return _money(_share(tier, uptime.fee_period))


def cap_amount(uptime: UptimeTerms, cap: Cap) -> Decimal:
    """Returns the largest credit that `cap` allows at the example price, with monthly billing."""
    return _money(_share(cap, uptime.period if cap.per == "period" else "month"))


def _share(share: Share, period: str) -> Fraction:
    fee = PRICE * TERM_MONTHS[period]
    return (
        fee * Fraction(share.percent_of_fee or 0) / 100 + _DAILY_RATE * Fraction(share.hours_of_fee or 0) / 24
    )


def outage_credit(
    uptime: UptimeTerms, outage: OutageTerms | None, minutes: int, credits: CreditTerms | None = None
) -> Decimal:
    """Returns a period's credit at the example price, given a single outage of `minutes` (up to 30 days)."""
    earned, credits = _uncapped_credit(uptime, outage, minutes), credits or CreditTerms()
    is_long = promise_rules.is_long_outage(promise_rules.counted_length(minutes * MINUTE, uptime), outage)
    caps = [cap_amount(uptime, cap) for cap in credits.caps if is_long or cap.per != "outage"]
    return min([earned, *caps]) if earned > credits.minimum else _money(Fraction(0))


def _uncapped_credit(uptime: UptimeTerms, outage: OutageTerms | None, minutes: int) -> Decimal:
    down_ms, measured_ms = promise_rules.counted_length(minutes * MINUTE, uptime), period_days(uptime) * DAY
    days = promise_rules.started_days(down_ms)
    rule = uptime.credit
    pays_if_met = promise_rules.pays_even_if_met(uptime)
    if outage is not None and promise_rules.is_long_outage(down_ms, outage):
        rule = outage.credit
    elif not pays_if_met and promise_rules.reaches_uptime(measured_ms, down_ms, uptime.target_percent):
        return _money(Fraction(0))
    if isinstance(rule, StartedDay):
        return _money(_DAILY_RATE * days)
    if isinstance(rule, Exact):
        return _money(_DAILY_RATE * Fraction(down_ms, DAY) * Fraction(rule.times))
    if isinstance(rule, PerDay):
        dates = days if down_ms > rule.longer_than_minutes * MINUTE else 0
        return _money(dates * _share(rule, uptime.fee_period))
    if isinstance(rule, Blocks):
        allowed_ms = promise_rules.block_allowance(measured_ms, uptime.target_percent)
        blocks = promise_rules.time_in_blocks(rule, allowed_ms, down_ms, down_ms) // (rule.minutes * MINUTE)
        return _money(blocks * _share(rule, uptime.fee_period))
    lowest = promise_rules.lowest_tier(rule, measured_ms, down_ms)
    return tier_credit(uptime, lowest) if lowest else _money(Fraction(0))


def _money(exact: Fraction) -> Decimal:
    return Decimal(round_half_up(exact * 100)).scaleb(-2)
