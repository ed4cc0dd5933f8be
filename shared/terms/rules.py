"""The rules of the SLA projection that code outside the SLA service needs, too.

The projection itself decides by these functions, so changing one changes credits: see `RULES_VERSION`.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import date
from decimal import Decimal
from fractions import Fraction
from typing import Protocol

from garant.choices import PeriodLength
from garant.terms import Blocks, Maintenance, OutageTerms, PerDay, Tier, Tiers, UptimeTerms
from garant.time import DAY, HOUR, MINUTE
from shared.calendar import CalendarPeriod, period_containing
from shared.terms.versions import TermsVersion

TermsOn = Callable[[date], TermsVersion]
"""A function that returns the terms in force on a date, for the plan that a subscription has on that date."""
LONGER_PERIODS: tuple[PeriodLength, ...] = ("year", "quarter")
"""The longer periods over which uptime can be judged. If both apply to a month, the year wins."""


class PeriodTime(Protocol):
    """The length of a month, a quarter or a year, and how much of it is excluded or unmeasured (ms)."""

    @property
    def window_ms(self) -> int: ...

    @property
    def excluded_ms(self) -> int: ...

    @property
    def unmeasured_ms(self) -> int: ...


def judged_period(
    terms_on: TermsOn, month: date, starts_on: date, lengths: tuple[PeriodLength, ...] = LONGER_PERIODS
) -> CalendarPeriod:
    """Returns the period over which the uptime of `month` is judged: its year, its quarter, or the month. The
    terms on the year's first day (or on `starts_on`, if later) decide whether it is judged by year, and
    likewise for the quarter. `lengths` may omit lengths that no terms use."""
    for length in lengths:
        period = period_containing(month, length)
        uptime = terms_on(max(period.first, starts_on)).terms.uptime
        if uptime is not None and uptime.period == length:
            return period
    return period_containing(month, "month")


def terms_of_month(
    terms_on: TermsOn, month: date, starts_on: date = date.min, has_quarters: bool = True
) -> TermsVersion:
    """Returns the terms for `month`'s uptime: those in force on the first day of `judged_period`, or on
    `starts_on` if later. If all terms are known to judge by month, `has_quarters=False` saves lookups."""
    first = judged_period(terms_on, month, starts_on).first if has_quarters else month
    return terms_on(max(first, starts_on))


def excludes_maintenance(rule: Maintenance, notice_ms: int) -> bool:
    """Whether maintenance that was announced `notice_ms` before its start is excluded."""
    return rule.excluded and notice_ms >= rule.notice_hours * HOUR


def excluded_is_up(uptime: UptimeTerms | None) -> bool:
    """Whether excluded time counts as uptime, instead of being cut from the measured period. True if the
    terms count maintenance as up. Under terms that exclude no maintenance, staff can still exclude downtime,
    and that counts as up too. False if there is no uptime promise."""
    return uptime is not None and (uptime.maintenance.counts_as_up or not uptime.maintenance.excluded)


def left_out_ms(excluded_ms: int, uptime: UptimeTerms | None) -> int:
    """The time to subtract from the measured time: `excluded_ms`, or 0 if excluded time counts as up."""
    return 0 if excluded_is_up(uptime) else excluded_ms


def measured_time(period: PeriodTime, with_excluded: bool) -> int:
    """Returns the denominator of the period's uptime (ms). Pass `excluded_is_up(...)` as `with_excluded`."""
    return period.window_ms - period.unmeasured_ms - (0 if with_excluded else period.excluded_ms)


def allowed_downtime(measured_ms: int, percent: Decimal) -> Fraction:
    """The downtime (ms) at which the uptime is exactly `percent`."""
    return measured_ms * (100 - Fraction(percent)) / 100


def reaches_uptime(measured_ms: int, down_ms: int, percent: Decimal) -> bool:
    """Whether the uptime is at least `percent`, compared exactly."""
    numerator, denominator = percent.as_integer_ratio()
    return (measured_ms - down_ms) * 100 * denominator >= measured_ms * numerator


def lowest_tier(rule: Tiers, measured_ms: int, down_ms: int) -> Tier | None:
    """The lowest tier that the uptime has fallen to, if any."""
    reached = [tier for tier in rule.tiers if not reaches_uptime(measured_ms, down_ms, tier.below_percent)]
    return min(reached, key=lambda tier: tier.below_percent, default=None)


def tiers_above(rule: Tiers, percent: Decimal) -> list[Tier]:
    """Returns the tiers whose threshold is above `percent`, lowest first."""
    higher = (tier for tier in rule.tiers if tier.below_percent > percent)
    return sorted(higher, key=lambda tier: tier.below_percent)


def block_allowance(measured_ms: int, percent: Decimal) -> int:
    """Returns `allowed_downtime` rounded up to whole ms. Downtime is in whole ms too, so the rounding never
    changes how many blocks of downtime earn a credit."""
    return -(-allowed_downtime(measured_ms, percent) // 1)


def exceeds_allowance(measured_ms: int, down_ms: int, percent: Decimal, by_ms: int) -> bool:
    """Whether the downtime is at least `by_ms` more than an uptime of `percent` allows."""
    return down_ms - block_allowance(measured_ms, percent) >= by_ms


def time_in_blocks(rule: Blocks, allowed_ms: int, down_ms: int, counted_ms: int) -> int:
    """Returns the downtime (ms) that earns a credit per block, such as per 30 minutes. `down_ms` is all
    downtime, and `counted_ms` omits the long outages, which earn their own credits. If the rule pays only
    beyond `allowed_ms`, the long outages use up that allowance first, which favours the customer."""
    return min(counted_ms, down_ms - allowed_ms) if rule.beyond_allowance else counted_ms


def counted_length(down_ms: int, uptime: UptimeTerms) -> int:
    """Returns an outage's length (ms) rounded down to the terms' step, or 0 if it is below their minimum."""
    if down_ms < uptime.min_outage_minutes * MINUTE:
        return 0
    return down_ms - down_ms % (uptime.step_minutes * MINUTE or 1)


def pays_even_if_met(uptime: UptimeTerms | None) -> bool:
    """Whether a period that kept the promise can earn a credit."""
    return uptime is not None and isinstance(uptime.credit, PerDay) and uptime.credit.even_if_met


def is_long_outage(down_ms: int, rule: OutageTerms | None) -> bool:
    """Whether an outage earns a credit of its own."""
    return rule is not None and down_ms > rule.longer_than_ms


def started_days(down_ms: int) -> int:
    """Returns `down_ms` in days of 24 hours, rounded up."""
    return -(-down_ms // DAY)
