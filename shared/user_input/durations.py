"""Durations as people write them: 90 min, 1,5 h, 1h30, 1:30:00, 2 Tage 3 Std., PT1H30M."""

from __future__ import annotations

import re
from contextlib import suppress
from decimal import Decimal
from math import inf

from garant.time import DAY, HOUR, MINUTE, SECOND
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.numbers import ExactNumber, read_decimal
from shared.user_input.words import plain_text

_LONGEST = 100
_WORDS = {
    1: "ms millisecond milliseconds",
    SECOND: "s sec secs second seconds sek sekunde sekunden seconde secondes secondo secondi",
    MINUTE: "m mn min mins minute minutes minuten minuto minuti",
    HOUR: "h hr hrs hour hours std stunde stunden heure heures ora ore",
    DAY: "d day days tag tage tagen j jour jours g gg giorno giorni",
    7 * DAY: "w week weeks woche wochen semaine semaines settimana settimane",
}
UNITS = {word: ms for ms, words in _WORDS.items() for word in words.split()}
"""The length of a unit in ms, by each of its names."""
_NEXT_UNIT = {HOUR: MINUTE, MINUTE: SECOND}
_FRACTIONS = {"¼": ".25", "½": ".5", "¾": ".75"}
_PART = re.compile(r"(\d[\d.,' ]*?|[.,]\d+) ?([a-z]+)\.?,? ?(?:(?:and|und|et|e) )?", re.ASCII)
_CLOCK = re.compile(r"(\d{1,6}):([0-5]\d)(?::([0-5]\d(?:\.\d+)?))?(?: ?([a-z]+)\.?)?", re.ASCII)
_ISO = re.compile(r"p([\d.]+w)?([\d.]+d)?(?:t([\d.hms]+))?", re.ASCII)


def read_duration(text: str, unit_ms: int | None = None) -> int:
    """Reads a duration, and returns it in ms. A bare number is in units of `unit_ms`. "1:30" means hours and
    minutes if `unit_ms` is at least a minute, and is ambiguous otherwise. Raises UnreadableValue."""
    rest = re.sub(" ?([¼½¾])", lambda found: _FRACTIONS[found[1]], plain_text(text)).lower()
    if not 0 < len(rest) <= _LONGEST:
        raise _unreadable(text)
    if iso := _ISO.fullmatch(rest):
        rest = "".join(iso.groups(""))
    total, last = Decimal(0), None
    while (part := _PART.match(rest)) and part[2] in UNITS and (last is None or UNITS[part[2]] < last):
        last = UNITS[part[2]]
        total += _read_number(part[1], text, part[2]) * last
        rest = rest[part.end() :]
    if clock := _CLOCK.fullmatch(rest):
        if last is not None and last < DAY:
            raise _unreadable(text)
        total += _read_clock(clock, text, last or unit_ms)
    elif rest or last is None:
        unit = unit_ms if last is None else _NEXT_UNIT.get(last)
        if unit is None or (last is not None and not re.fullmatch(r"[0-5]?\d", rest)):
            raise _unreadable(text)
        total += _read_number(rest, text, "") * unit
    return round(total)


def read_seconds(text: str) -> float:
    """Reads a duration and returns seconds. Python's float syntax is tried first, because scripts may pass
    1.500 or 1e3. Other text, such as "2 min", goes to `read_duration`. Raises UnreadableValue."""
    with suppress(ValueError):
        if 0 <= float(text) * SECOND < inf:
            return float(text)
    return read_duration(text, SECOND) / SECOND


def _read_number(number: str, text: str, unit: str) -> Decimal:
    is_exact = isinstance(text, ExactNumber) or _ISO.fullmatch(text.lower())
    try:
        value = read_decimal(ExactNumber(number) if is_exact else number)
    except AmbiguousValue as unclear:
        first, second = (f"{one} {unit}".strip() for one in unclear.readings)
        raise AmbiguousValue("duration", text, (first, second)) from None
    except UnreadableValue:
        raise _unreadable(text) from None
    if value < 0:
        raise _unreadable(text)
    return value


def _read_clock(clock: re.Match[str], text: str, unit_ms: int | None) -> Decimal:
    first, second, third, word = clock.groups()
    stated = UNITS.get(word) if word else None
    if (word and stated not in _NEXT_UNIT) or (third and stated == MINUTE):
        raise _unreadable(text)
    if not third and not stated and (unit_ms or 0) < MINUTE:
        raise AmbiguousValue("duration", text, (f"{first} h {second} min", f"{first} min {second} s"))
    unit = stated or HOUR
    return int(first) * unit + int(second) * _NEXT_UNIT[unit] + Decimal(third or 0) * SECOND


def _unreadable(text: str) -> UnreadableValue:
    return UnreadableValue("duration", text, "is not a duration; write it like 90 min or 1.5 h")
