"""Finds the credits that would be smaller if the unmeasured time in their period counted as uptime.

A credit's event does not contain the unmeasured time. The `MonthClosed` event does, but it is published just
after the credit. Until `MonthClosed` arrives, all time in the calendar period that the credit does not
account for is assumed to be unmeasured.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from sqlalchemy import Connection, select

from garant.events import Credit
from services.billing.subscriptions.closed_months import ENDS_LONGER_PERIOD, read_longer_period
from services.billing.tables import closed_months
from shared.calendar import day_start
from shared.figures.gaps import read_basis
from shared.terms.credit_periods import period_dates
from shared.terms.rules import excluded_is_up, measured_time
from shared.terms.versions import TermsVersions


class _Period(NamedTuple):
    """The durations of a closed month, quarter or year, in milliseconds. `measured_ms` does not include
    `excluded_ms`."""

    measured_ms: int
    excluded_ms: int
    unmeasured_ms: int
    down_ms: int


def rest_on_gaps(connection: Connection, credits: Sequence[Credit], versions: TermsVersions) -> list[bool]:
    """Returns for each revision whether the credit would be smaller if unmeasured time counted as uptime."""
    of_periods = [one for one in credits if period_dates(one.period)]
    if not of_periods:
        return [False] * len(credits)
    periods = _read_periods(connection, of_periods)
    return [_rests_on_gaps(one, periods.get((one.subscription, one.period)), versions) for one in credits]


def _rests_on_gaps(credit: Credit, period: _Period | None, versions: TermsVersions) -> bool:
    plan = credit.calculation.get("plan")
    named = [one.for_plan(plan).terms for one in versions.accepted if one.version == credit.terms]
    basis, dates = read_basis(credit, named[-1] if named else None), period_dates(credit.period)
    if basis is None or dates is None:
        return False
    if period is not None:
        is_up = bool(named) and excluded_is_up(named[-1].uptime)
        measured_ms = period.measured_ms + (period.excluded_ms if is_up else 0)
        # Figures that do not earn the credit belong to an earlier or a later revision.
        if basis.is_earned_by(period.down_ms, measured_ms):
            return not basis.is_earned_by(period.down_ms, measured_ms + period.unmeasured_ms)
    start, end = (day_start(day, versions.zone) for day in dates)
    return not basis.is_earned_by(basis.down_ms, end - start)


def _read_periods(connection: Connection, credits: Sequence[Credit]) -> dict[tuple[str, str], _Period]:
    """Returns the measured, excluded, unmeasured and down time by (subscription, period name), for `credits`.
    It covers closed quarters and years, and closed months that missed their target."""
    c, periods = closed_months.c, {}
    query = select(closed_months).where(c.subscription.in_({one.subscription for one in credits}))
    for row in connection.execute(query.where(c.met.is_(False) | ENDS_LONGER_PERIOD).order_by(c.month)):
        if longer := read_longer_period(row):
            period, one = longer
            periods[row.subscription, period.name] = _Period(
                measured_time(one, with_excluded=False), one.excluded_ms, one.unmeasured_ms, one.down_ms
            )
        elif row.unmeasured_ms is not None:
            periods[row.subscription, f"{row.month:%Y-%m}"] = _Period(
                row.measured_ms, row.excluded_ms, row.unmeasured_ms, row.down_ms
            )
    return periods
