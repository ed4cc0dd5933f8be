"""Formats durations in "h", "min" and "s", which are the same in all four languages. `Locale` has the formats
that need translated words. Commands import this module, so it loads neither translations nor Babel."""

from __future__ import annotations

_MINUTE, _HOUR, _DAY = 60, 60 * 60, 24 * 60 * 60


def nowrap(text: str) -> str:
    """`text` with no-break spaces, so that it stays on one line in a sentence."""
    return text.replace(" ", "\N{NO-BREAK SPACE}")


def format_duration(ms: int) -> str:
    """Writes an exact duration: "30 h", "1 h 5 min", "3.250 s". It never uses days, as a day may have 23 or
    25 hours."""
    seconds, milliseconds = divmod(ms, 1_000)
    minutes, seconds = divmod(seconds, 60)
    hours, minutes = divmod(minutes, 60)
    parts = (
        (hours, "h"),
        (minutes, "min"),
        (f"{seconds}.{milliseconds:03d}" if milliseconds else seconds, "s"),
    )
    return " ".join(f"{number} {unit}" for number, unit in parts if number) or "0 s"


def format_started_minutes(ms: int) -> str:
    """Writes downtime for an invoice: "30 h", "24 h 1 min". Seconds are rounded up, because even one second
    over 24 h starts a new day of credit. Stored invoices are rendered with it, so its output must not
    change."""
    hours, minutes = divmod(-(-ms // 60_000), 60)
    return f"{hours}\u00a0h" + (f" {minutes}\u00a0min" if minutes else "")


def format_minutes(minutes: int) -> str:
    """Writes a duration: "1 h 05 min", "45 min", and a negative one with a minus."""
    sign, minutes = ("−" if minutes < 0 else ""), abs(minutes)
    hours, rest = divmod(minutes, 60)
    if not hours:
        return f"{sign}{rest} min"
    return f"{sign}{hours} h {rest:02d} min" if rest else f"{sign}{hours} h"


def format_minutes_nowrap(minutes: int) -> str:
    return nowrap(format_minutes(minutes))


def format_distance(seconds: float) -> str:
    """Writes a relative time: "in 2 h 10 min" if `seconds` is positive, or "2 days ago" if it is negative."""
    span = abs(seconds)
    if span >= 2 * _DAY:
        words = f"{span // _DAY:.0f} days"
    elif span < _MINUTE:
        words = "less than a minute"
    else:
        words = format_minutes(int(span // _MINUTE if span < 10 * _HOUR else span // _HOUR * 60))
    return f"{words} ago" if seconds < 0 else f"in {words}"


def format_downtime(ms: int) -> str:
    """Writes downtime as "3 h 36 min" or "42 s". It rounds down, so as not to overstate the budget left."""
    seconds = ms // 1_000
    return f"{seconds} s" if ms and seconds < _MINUTE else format_minutes(seconds // _MINUTE)


def format_downtime_nowrap(ms: int) -> str:
    return nowrap(format_downtime(ms))
