"""Keeps the report's figures as integers that can be added and subtracted, and derives their percentages."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from fractions import Fraction
from typing import Any, get_args

from msgspec import Struct
from msgspec.structs import astuple

from garant.client.status.report import ReportFigures
from garant.events import Severity
from garant.money import format_amount, round_half_up
from services.sla.projections.promises.uptime import format_percent

_SEVERITIES: tuple[Severity, ...] = get_args(Severity)
COUNTED_OUTCOMES = ("met", "late", "missed", "waiting")


class Tally(Struct, array_like=True, gc=False):
    """One customer's figures for a month, or a sum of such months. The dictionaries omit zero values."""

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
    """The measured time (ms), by promised uptime percentage."""
    percents: dict[str, int] = {}
    """How many months had each uptime percentage. The report shows only the lowest percentage, but needs the
    next lowest if a correction changes that month."""
    fees: dict[str, int] = {}
    """The fees by currency, in hundredths like `credits`."""
    credits: dict[str, int] = {}
    responses: dict[str, int] = {}
    """The number of first responses, keyed by "SEVERITY OUTCOME", such as "down late" for severity "down"."""
    resolutions: dict[str, int] = {}
    """The number of resolution deadlines by outcome."""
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
    """Sums the tallies field by field, which is several times faster than calling `Tally.add` on each."""
    columns = zip(*map(astuple, tallies), strict=True)
    sums: list[Any] = [sum(one) if isinstance(one[0], int) else _sum_counts(one) for one in columns]
    return Tally(*sums)


def _sum_counts(column: Iterable[dict[str, int]]) -> Any:
    sums: dict[str, int] = {}
    for counts in filter(None, column):
        for key in counts:
            sums[key] = sums.get(key, 0) + counts[key]
    return sums if all(sums.values()) else {key: number for key, number in sums.items() if number}


def figures_of(tally: Tally) -> dict[str, Any]:
    """Returns the tally as validated keyword arguments for `ReportFigures`."""
    return dict(ReportFigures(**dump_figures(tally)))


def dump_figures(tally: Tally) -> dict[str, Any]:
    """Returns the fields of `ReportFigures` as plain JSON values. Building a model for each of thousands of
    customers would take longer than calculating the figures."""
    responses, by_severity = dict.fromkeys(COUNTED_OUTCOMES, 0), dict[str, dict[str, int]]()
    for key, number in tally.responses.items():
        severity, outcome = key.split()
        by_severity.setdefault(severity, {})[outcome] = number
        responses[outcome] += number
    return {
        "uptime": _uptime(tally),
        "credits": [_credits(tally, currency) for currency in sorted({*tally.fees, *tally.credits})],
        "responses": _outcomes(**responses),
        "responses_by_severity": {
            one: _outcomes(**by_severity[one]) for one in _SEVERITIES if one in by_severity
        },
        "quota": {
            "used_minutes": tally.used_minutes,
            "included_minutes": tally.included_minutes,
            "years_exceeded": tally.years_exceeded,
        },
        "resolutions": _outcomes(**tally.resolutions) if tally.resolutions else None,
    }


def _uptime(tally: Tally) -> dict[str, Any]:
    measured_ms, promised, scale = sum(tally.measured_ms.values()), 0, 1
    for percent, ms in tally.measured_ms.items():  # the sum is promised / scale; Fraction is slow
        numerator, denominator = Decimal(percent).as_integer_ratio()
        promised, scale = promised * denominator + numerator * ms * scale, scale * denominator
    return {
        "measured_ms": measured_ms,
        "down_ms": tally.down_ms,
        "uptime_percent": format_percent(measured_ms - tally.down_ms, measured_ms) if measured_ms else None,
        "promised_percent": format_percent(promised, scale * 100 * measured_ms) if measured_ms else None,
        "promises": sorted(tally.measured_ms, key=Decimal),
        "lowest_percent": min(tally.percents, key=Decimal, default=None),
        "periods_met": tally.periods_met,
        "periods_missed": tally.periods_missed,
        "periods_unmeasured": tally.periods_unmeasured,
        "months_open": tally.months_open,
        "termination_rights": tally.termination_rights,
    }


def _credits(tally: Tally, currency: str) -> dict[str, Any]:
    fees, credits = tally.fees.get(currency, 0), tally.credits.get(currency, 0)
    return {
        "currency": currency,
        "fees": format_amount(fees),
        "credits": format_amount(credits),
        "percent_of_fees": format_amount(round_half_up(Fraction(credits * 10_000, fees))) if fees else None,
        "late_credits": format_amount(late) if (late := tally.late_credits.get(currency)) else None,
    }


def _outcomes(met: int = 0, late: int = 0, missed: int = 0, waiting: int = 0) -> dict[str, Any]:
    decided = met + late + missed
    return {
        "in_time": met,
        "late": late,
        "unanswered": missed,
        "waiting": waiting,
        "in_time_percent": format_percent(met, decided)[:-2] if decided else None,  # one decimal, floored
    }
