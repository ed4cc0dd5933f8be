"""Durations in words, for people."""

from __future__ import annotations

_MINUTE, _HOUR, _DAY = 60, 60 * 60, 24 * 60 * 60


def format_minutes(minutes: int) -> str:
    """Writes a duration: "1 h 05 min", "45 min", and a negative one with a minus."""
    sign, minutes = ("−" if minutes < 0 else ""), abs(minutes)
    hours, rest = divmod(minutes, 60)
    if not hours:
        return f"{sign}{rest} min"
    return f"{sign}{hours} h {rest:02d} min" if rest else f"{sign}{hours} h"


def format_distance(seconds: float) -> str:
    """Writes how far an instant is from now: "in 2 h 10 min" for one that lies `seconds` ahead, "2 days ago"
    for one in the past (below zero)."""
    span = abs(seconds)
    if span >= 2 * _DAY:
        words = f"{span // _DAY:.0f} days"
    elif span < _MINUTE:
        words = "less than a minute"
    else:
        words = format_minutes(int(span // _MINUTE if span < 10 * _HOUR else span // _HOUR * 60))
    return f"{words} ago" if seconds < 0 else f"in {words}"


def format_downtime(ms: int) -> str:
    """Writes downtime, rounded down so that no more seems left than there is: "3 h 36 min", "42 s"."""
    seconds = ms // 1_000
    return f"{seconds} s" if ms and seconds < _MINUTE else format_minutes(seconds // _MINUTE)


def format_downtime_nowrap(ms: int) -> str:
    """`format_downtime` with no-break spaces, so that it stays on one line in a sentence."""
    return format_downtime(ms).replace(" ", "\N{NO-BREAK SPACE}")
