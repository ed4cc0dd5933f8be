"""The report's figures as whole numbers that can be added and taken away again, and their percentages."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from fractions import Fraction
from typing import Any, get_args

from msgspec import Struct

from garant.client.status.report import ReportCredits, ReportQuota, ReportResponses, ReportUptime
from garant.events import Severity
from garant.money import format_amount, round_half_up
from services.sla.projections.promises.uptime import format_percent

_SEVERITIES: tuple[Severity, ...] = get_args(Severity)
COUNTED_OUTCOMES = ("met", "late", "missed", "waiting")


class Tally(Struct, array_like=True, gc=False):
    """A month of one customer, or the sum of such months. No dictionary keeps a zero."""

    customer_months: int = 0
    down_ms: int = 0
    periods_met: int = 0
    periods_missed: int = 0
    periods_unmeasured: int = 0
    months_open: int = 0
    used_minutes: int = 0
    included_minutes: int = 0
    years_exceeded: int = 0
    measured_ms: dict[str, int] = {}
    """By the promised percentage."""
    percents: dict[str, int] = {}
    """How many months had each uptime. The lowest alone could not be taken away when it is corrected."""
    fees: dict[str, int] = {}
    """Hundredths by currency, like `credits`."""
    credits: dict[str, int] = {}
    responses: dict[str, int] = {}
    """By severity and outcome, such as "down late"."""
    resolutions: dict[str, int] = {}
    """By outcome."""
    late_credits: dict[str, int] = {}
    """The part of `credits` that is for late responses."""
    termination_rights: int = 0

    def add(self, other: Tally, sign: int = 1) -> None:
        for name in self.__struct_fields__:
            if not (value := getattr(other, name)):
                continue
            if isinstance(value, int):
                setattr(self, name, getattr(self, name) + sign * value)
                continue
            counts = getattr(self, name)
            for key, number in value.items():
                add_count(counts, key, sign * number)

    def count_responses(self, outcome: str, severities: Iterable[Severity] = _SEVERITIES) -> int:
        if not self.responses:
            return 0
        return sum(self.responses.get(f"{severity} {outcome}", 0) for severity in severities)


def add_count(counts: dict[str, int], key: str, number: int) -> None:
    if total := counts.get(key, 0) + number:
        counts[key] = total
    else:
        counts.pop(key, None)


def sum_tallies(tallies: Iterable[Tally]) -> Tally:
    total = Tally()
    for tally in tallies:
        total.add(tally)
    return total


def figures_of(tally: Tally) -> dict[str, Any]:
    """The fields of `ReportFigures`."""
    severities = {key.partition(" ")[0] for key in tally.responses}
    return {
        "uptime": _uptime(tally),
        "credits": [_credits(tally, currency) for currency in sorted({*tally.fees, *tally.credits})],
        "responses": _responses(tally, _SEVERITIES),
        "responses_by_severity": {one: _responses(tally, (one,)) for one in _SEVERITIES if one in severities},
        "resolutions": _outcomes(*(tally.resolutions.get(one, 0) for one in COUNTED_OUTCOMES))
        if tally.resolutions
        else None,
        "quota": ReportQuota(
            used_minutes=tally.used_minutes,
            included_minutes=tally.included_minutes,
            years_exceeded=tally.years_exceeded,
        ),
    }


def _uptime(tally: Tally) -> ReportUptime:
    measured_ms = sum(tally.measured_ms.values())
    promised = sum(
        (Fraction(Decimal(percent)) * ms for percent, ms in tally.measured_ms.items()), Fraction(0)
    )
    return ReportUptime(
        measured_ms=measured_ms,
        down_ms=tally.down_ms,
        uptime_percent=format_percent(measured_ms - tally.down_ms, measured_ms) if measured_ms else None,
        promised_percent=(
            format_percent(promised.numerator, promised.denominator * 100 * measured_ms)
            if measured_ms
            else None
        ),
        promises=sorted(tally.measured_ms, key=Decimal),
        lowest_percent=min(tally.percents, key=Decimal, default=None),
        periods_met=tally.periods_met,
        periods_missed=tally.periods_missed,
        periods_unmeasured=tally.periods_unmeasured,
        months_open=tally.months_open,
        termination_rights=tally.termination_rights,
    )


def _credits(tally: Tally, currency: str) -> ReportCredits:
    fees, credits = tally.fees.get(currency, 0), tally.credits.get(currency, 0)
    return ReportCredits(
        currency=currency,
        fees=format_amount(fees),
        credits=format_amount(credits),
        percent_of_fees=format_amount(round_half_up(Fraction(credits * 10_000, fees))) if fees else None,
        late_credits=format_amount(late) if (late := tally.late_credits.get(currency)) else None,
    )


def _responses(tally: Tally, severities: tuple[Severity, ...]) -> ReportResponses:
    return _outcomes(*(tally.count_responses(one, severities) for one in COUNTED_OUTCOMES))


def _outcomes(in_time: int, late: int, unanswered: int, waiting: int) -> ReportResponses:
    decided = in_time + late + unanswered
    return ReportResponses(
        in_time=in_time,
        late=late,
        unanswered=unanswered,
        waiting=waiting,
        in_time_percent=format_percent(in_time, decided)[:-2] if decided else None,  # one decimal, floored
    )
