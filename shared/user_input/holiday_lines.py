"""Holidays as lines of text: a date, hours if it is a half day, and a name for whoever reads the list."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import date

from garant.terms import HolidayHours, Interval
from shared.user_input.dates import DateOrder, find_date_order
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.terms_values import format_hours, read_business_hours, read_day
from shared.user_input.words import fold_text, plain_text

Holiday = date | HolidayHours

_LONGEST = 400
_DATE_WORDS_MOST = 5
_PUNCTUATION = " ,;:-()"
_HOURS = re.compile(
    r"\d[\d:.h ]*(?:uhr|[ap]m)? ?(?:-|to|bis|à|alle) ?(?=\d).*\d(?: ?(?:h|uhr|[ap]m)\b)?", re.I
)
_NO_NAME = re.compile(
    r"^(?:to|until|bis|au|al)\b|\b(?:half|halb\w*|demi\w*|mezz[ao]\w*|morning|afternoon|noon|\w*mittags?"
    r"|matin|midi|mattina|pomeriggio)\b|½"
)
"""Matches words like "until" or "afternoon". They mean a date range or a half day, not a holiday's name."""


def find_order(lines: Iterable[str]) -> DateOrder | None:
    """Infers whether the dates in `lines` put the day or the month first. Returns None if unclear."""
    return find_date_order(re.findall(r"\b\d\d?[/-]\d\d?[/-]\d{2,4}\b", "\n".join(lines)))


def read_holiday(line: str, order: DateOrder | None = None) -> Holiday:
    """Reads a holiday like "31.12.2027", "2027-12-24 8-12 Christmas Eve" or "Christmas: 25 December 2027".
    Ignores text after a #. Raises UnreadableValue, even for a name that suggests hours or a second date."""
    words = plain_text(line.partition("#")[0][:_LONGEST].replace(";", "; ")).split()
    for typed, rest in _splits(words):
        try:
            day = read_day(typed.strip(_PUNCTUATION), order)
        except AmbiguousValue:
            raise
        except UnreadableValue:
            continue
        hours = _HOURS.search(rest)
        name = fold_text(rest.replace(hours[0], " ") if hours else rest).strip(_PUNCTUATION)
        if _has_numbers(name, day) or (not hours and _NO_NAME.search(name)):
            break
        return HolidayHours(day, read_business_hours(hours[0])) if hours else day
    raise UnreadableValue(
        "holiday",
        line,
        "is not one holiday; write it like 2027-08-01, or 2027-12-24 08:00-12:00 for a half day",
    )


def _has_numbers(name: str, day: date) -> bool:
    """Whether a holiday's name has a stray number. "2. Weihnachtstag" is fine, as is "1. Mai" on 1 May."""
    if found := re.search(r"\d\d?(?:\.|er|st|nd|rd|th|°|o)? ?[a-z]+", name):
        with suppress(UnreadableValue):
            if re.fullmatch(r"[12]\. ?\w+tag", found[0]) or read_day(f"{found[0]} {day.year}") == day:
                name = name.replace(found[0], "", 1)
    return any(map(str.isdigit, name))


def _splits(words: list[str]) -> Iterator[tuple[str, str]]:
    """Yields (possible date, remaining text) for each way to split words off the start or the end."""
    counts = range(1, min(len(words), _DATE_WORDS_MOST) + 1)
    yield from ((" ".join(words[:count]), " ".join(words[count:])) for count in counts)
    yield from ((" ".join(words[-count:]), " ".join(words[:-count])) for count in counts)


def format_holiday(holiday: Holiday, name: str = "") -> str:
    """Formats a holiday as a line that `read_holiday` can read, with `name` as a comment."""
    day, hours = date_and_hours(holiday)
    line = f"{day} {format_hours(hours)}".strip()
    return f"{line}  # {name}" if name else line


def date_and_hours(holiday: Holiday) -> tuple[date, tuple[Interval, ...]]:
    """Returns a holiday's date and its business hours, which are empty for a full holiday."""
    return (holiday.date, holiday.hours) if isinstance(holiday, HolidayHours) else (holiday, ())
