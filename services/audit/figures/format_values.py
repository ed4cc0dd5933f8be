"""Formats instants, fractions and excluded downtime for people."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from decimal import Decimal
from fractions import Fraction
from typing import TYPE_CHECKING

from garant.text import blank_unprintable
from garant.time import SECOND
from shared.calendar import zone
from shared.locales.durations import format_duration
from shared.locales.locale import format_offset

if TYPE_CHECKING:  # that module loads pydantic and logging, which would slow the start of a replay
    from services.audit.figures.excluded_downtime import ExcludedDowntime


def format_local_time(ms: int, zone_name: str) -> str:
    """Returns an instant in local time, like "Sat 10 Oct 2026 02:00:00 CEST", with milliseconds only if there
    are any."""
    local = datetime.fromtimestamp(ms // SECOND, tz=zone(zone_name))
    rest = f".{ms % SECOND:03d}" if ms % SECOND else ""
    name = f"{local:%Z}"  # many zones have no abbreviation, but something like "+0545"
    return f"{local:%a %d %b %Y %H:%M:%S}{rest} {name if name.isalpha() else format_offset(local)}"


def format_fraction(exact: Fraction) -> str:
    """Returns a fraction rounded to four decimals, like "3.2877", or to two if that is exact: "50.00"."""
    step = Decimal("0.0001" if 100 % exact.denominator else "0.01")
    return str((Decimal(exact.numerator) / Decimal(exact.denominator)).quantize(step))


def describe_excluded(one: ExcludedDowntime, zone: str) -> Iterator[str]:
    """Yields a line each for the whole outage, its excluded part and the cause."""
    for what, ms, *span in (
        (f"{one.subscription}, {one.target} down", one.down_ms, one.down_from, one.down_until),
        ("  excluded", one.excluded_ms, one.starts_at, one.ends_at),
    ):
        yield f"{what}: {format_duration(ms)}, {' to '.join(format_local_time(at, zone) for at in span)}"
    yield blank_unprintable(f"  cause: {one.cause}" + (f" (by {one.author})" if one.author else ""))
