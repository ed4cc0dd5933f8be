"""What one outage earns at a round price, for the figures in warnings.

The SLA projection owns these sums, but nothing in `shared` may import it. So they are done here for the
plainest case, and a test compares the two: one outage from midnight, in a month of 30 days or in the quarter
that ends with it, at a price that does not change.
"""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction
from math import ceil

from shared.money import round_half_up
from shared.terms import Exact, OutageTerms, PerDay, StartedDay, Tier, UptimeTerms

PRICE = 3_000
"""Of a month, so that the daily rate is 100."""
_DAILY_RATE = Fraction(PRICE, 30)
_DAY_MINUTES = 1_440


def period_days(uptime: UptimeTerms) -> int:
    """The days of June, or of April to June."""
    return 91 if uptime.period == "quarter" else 30


def down_minutes(uptime: UptimeTerms, percent: Decimal) -> Fraction:
    """The downtime in the period at which the uptime is `percent`."""
    return (1 - Fraction(percent) / 100) * period_days(uptime) * _DAY_MINUTES


def shortest_long_outage(uptime: UptimeTerms, outage: OutageTerms) -> int:
    """The fewest whole minutes for which an outage earns a credit of its own."""
    step = uptime.step_minutes or 1
    return max((outage.longer_than_hours * 60 // step + 1) * step, uptime.min_outage_minutes)


def tier_credit(uptime: UptimeTerms, tier: Tier) -> Decimal:
    """What a period that has reached `tier` earns."""
    fee = PRICE * (3 if uptime.period == "quarter" else 1)
    return _money(
        fee * Fraction(tier.percent_of_fee or 0) / 100 + _DAILY_RATE * Fraction(tier.hours_of_fee or 0) / 24
    )


def outage_credit(uptime: UptimeTerms, outage: OutageTerms | None, minutes: int) -> Decimal:
    """All that an outage of `minutes`, at most 30 days, earns where it is the only one."""
    minutes = 0 if minutes < uptime.min_outage_minutes else minutes - minutes % (uptime.step_minutes or 1)
    days = Fraction(minutes, _DAY_MINUTES)
    rule = uptime.credit
    if outage is not None and minutes > outage.longer_than_hours * 60:
        rule = outage.credit
    elif minutes <= down_minutes(uptime, uptime.target_percent):
        return _money(Fraction(0))
    if isinstance(rule, StartedDay):
        return _money(_DAILY_RATE * ceil(days))
    if isinstance(rule, Exact):
        return _money(_DAILY_RATE * days * Fraction(rule.times))
    if isinstance(rule, PerDay):
        dates = ceil(days) if minutes > rule.longer_than_minutes else 0
        return _money(_DAILY_RATE * dates * Fraction(rule.hours_of_fee) / 24)
    reached = [tier for tier in rule.tiers if minutes > down_minutes(uptime, tier.below_percent)]
    lowest = min(reached, key=lambda tier: tier.below_percent, default=None)
    return tier_credit(uptime, lowest) if lowest else _money(Fraction(0))


def _money(exact: Fraction) -> Decimal:
    return Decimal(round_half_up(exact * 100)).scaleb(-2)
