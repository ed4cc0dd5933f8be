"""Formats instants, durations and fractions for people."""

from __future__ import annotations

from datetime import datetime
from decimal import Decimal
from fractions import Fraction

from shared.calendar import zone
from shared.locales.locale import format_offset
from shared.time import HOUR, MINUTE, SECOND


def format_local_time(ms: int, zone_name: str) -> str:
    """Returns an instant in local time, like "Sat 10 Oct 2026 02:00:00 CEST", with milliseconds only if there
    are any."""
    local = datetime.fromtimestamp(ms // SECOND, tz=zone(zone_name))
    rest = f".{ms % SECOND:03d}" if ms % SECOND else ""
    name = f"{local:%Z}"  # many zones have no abbreviation, but something like "+0545"
    return f"{local:%a %d %b %Y %H:%M:%S}{rest} {name if name.isalpha() else format_offset(local)}"


def format_duration(ms: int) -> str:
    """Returns a duration, like "30 h", "1 h 25 min" or "3 s". It never uses days, as a day may have 23 or 25
    hours."""
    hours, rest = divmod(ms, HOUR)
    minutes, rest = divmod(rest, MINUTE)
    seconds, milliseconds = divmod(rest, SECOND)
    parts = [f"{hours} h"] if hours else []
    parts += [f"{minutes} min"] if minutes else []
    parts += [f"{seconds}.{milliseconds:03d} s"] if milliseconds else [f"{seconds} s"] if seconds else []
    return " ".join(parts) or "0 s"


def format_fraction(exact: Fraction) -> str:
    """Returns a fraction rounded to four decimals, like "3.2877"."""
    return str((Decimal(exact.numerator) / Decimal(exact.denominator)).quantize(Decimal("0.0001")))
