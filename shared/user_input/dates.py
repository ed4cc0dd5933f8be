"""Dates and times as people write them: 2027-02-01, 1.2.2027, 1er février 2027, Feb 1, 2027 3:04 PM."""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from functools import cache
from typing import Literal

from garant.choices import LANGUAGES
from garant.time import FIRST_YEAR, LAST_YEAR, SECOND, Instant
from shared.calendar import local_date, next_month, zone
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.words import fold_text, plain_text

DateOrder = Literal["day-first", "month-first"]

_LONGEST = 100
_YEAR_FIRST = re.compile(r"(\d{4})([-/. ])(\d\d?)\2(\d\d?)|(\d{4})(\d\d)(\d\d)", re.ASCII)
_DOTTED = re.compile(r"(\d\d?)\. ?(\d\d?)\. ?(\d{4}|\d\d)\.?", re.ASCII)
"""Matches a date with dots, such as 1.2.2027, in which the day always comes first."""
_EITHER_ORDER = re.compile(r"(\d\d?)(?:/(\d\d?)/(\d{4}|\d\d)|[- ](\d\d?)[- ](\d{4}))", re.ASCII)
"""Matches a date whose day may come first or second. Dashes need a 4-digit year, as 27-02-01 is ambiguous."""
_MONTH_LAST = re.compile(r"(?P<year>\d{4})[-/. ](?P<month>\d\d?|[a-z]+)", re.ASCII)
_MONTH_FIRST = re.compile(r"(?P<month>\d\d?|[a-z]+)(?:[-/ ]|[.,] ?)(?P<year>\d{4})", re.ASCII)
_SHORT_MONTHS = {
    r"^(\d\d?|[a-z]+)[-/.' ]+(?:20)?(\d\d)$": r"\1 20\2",
    r"^(\d\d)-([a-z]+)\.?$": r"\2 20\1",
    r"^(20\d\d)(\d\d)$": r"\1-\2",
}
_LIKE_DATE = re.compile(
    r"(?<![\w./-])(\d\d?|\d{4})([./-] ?(\d\d?|\d{4})){1,2}(?![./-]?\d)"
    r"|^(20\d{6}|1\d{9}(\d{3})?)$"  # 20261103, or Unix time
)
_FILLERS = {"st", "nd", "rd", "th", "er", "o", "of", "the", "le", "il", "den", "der"}
_TIME = re.compile(
    r"(?P<day>.*?\d)(?:t|,? (?:(?:at|um|a|alle|ore|alle ore|-) )?)"
    r"(?P<hour>\d\d?)(?:(?: ?h ?|[:.])(?P<minute>\d\d)(?:[:.](?P<second>\d\d)(?:[.,](?P<fraction>\d+))?)?"
    r"|(?= ?(?:h|uhr|[ap]\.?m)))"
    r"(?: ?(?:(?P<half>[ap])\.?m\.?|uhr|h))?"
    r" ?(?:(?P<name>z|utc|gmt|ces?t|mes?z)?"
    r"(?: ?(?P<sign>[+-])(?P<hours>[01]?\d)(?::?(?P<minutes>[0-5]\d))?)?)",
    re.ASCII,
)
_CENTRAL_EUROPE = {"cet": 1, "mez": 1, "cest": 2, "mesz": 2}
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_SERIAL_ZERO = date(1899, 12, 30)
"""The date from which spreadsheets count their serial day numbers."""


def find_date_order(texts: Iterable[str]) -> DateOrder | None:
    """Infers whether a column's dates put the day or the month first. None if that stays unclear."""
    orders: set[DateOrder] = set()
    for text in texts:
        if found := _EITHER_ORDER.fullmatch(_split_time(text)[0]):
            first, second, _ = (int(one) for one in found.groups() if one)
            if first > 12 >= second:
                orders.add("day-first")
            elif second > 12 >= first:
                orders.add("month-first")
    return orders.pop() if len(orders) == 1 else None


def mentions_date(text: str) -> bool:
    """Whether `text` seems to contain a date, even a partial one: "left on 3.11.26", "11/26" or "3 nov"."""
    folded = fold_text(plain_text(text))
    if not re.search(r"\d", folded):
        return False
    has_month = any(word in _read_names()[0] for word in re.findall("[a-z]+", folded))
    return has_month or bool(_LIKE_DATE.search(folded))


def read_date(text: str, *, order: DateOrder | None = None) -> date:
    """Reads a date. Raises UnreadableValue, or AmbiguousValue for 03/04/2027 without an `order`."""
    day, clock = _split_time(text)
    if clock is not None and _read_clock(clock) != time():
        raise UnreadableValue("date", text, "has a time of day; write the date alone, like 2027-02-01")
    return _read_day(day, text, order)


def read_local_date(text: str, zone_name: str, *, order: DateOrder | None = None) -> date:
    """Like `read_date`, but a time with a zone, such as UTC, is accepted and gives its date in
    `zone_name`."""
    _, clock = _split_time(text)
    if clock is None or not (clock["name"] or clock["sign"]):
        return read_date(text, order=order)
    return local_date(read_moment(text, zone_name, order=order), zone_name)


def read_month(text: str) -> date:
    """Reads a month such as 2027-01, 1/2027 or janvier 2027, and returns its first day. The year must have
    four digits, since Jan 27 may be a day. Raises UnreadableValue."""
    folded = fold_text(plain_text(text)) if len(text) <= _LONGEST else ""
    found = _MONTH_LAST.fullmatch(folded) or _MONTH_FIRST.fullmatch(folded)
    month = found["month"] if found else "0"
    number = int(month) if month.isdigit() else _read_names()[0].get(month, 0)
    if found is None or not 1 <= number <= 12:
        raise UnreadableValue("month", text, "is not a month; write it like 2027-01")
    if not FIRST_YEAR <= int(found["year"]) <= LAST_YEAR:
        raise UnreadableValue("month", text, f"is outside {FIRST_YEAR} to {LAST_YEAR}; correct the year")
    return date(int(found["year"]), number, 1)


def read_range_end(text: str, *, is_last: bool = False) -> date:
    """Reads a date, or a month as its first day or, with `is_last`, its last. Raises UnreadableValue."""
    with suppress(UnreadableValue):
        return next_month(read_month(text)) - timedelta(days=1) if is_last else read_month(text)
    return read_date(text)


def read_sheet_month(text: str, zone_name: str, order: DateOrder | None) -> date:
    """Like `read_month`, but also reads 09/26 and 26-May as months, because the column holds only months. A
    date, a time or a range is read as the month that contains it. Raises UnreadableValue."""
    folded = fold_text(plain_text(text)) if len(text) <= _LONGEST else ""
    for pattern, with_full_year in _SHORT_MONTHS.items():
        folded = re.sub(pattern, with_full_year, folded)
    ends = re.split(" (?:-|to|bis|au|al) ", re.sub("^(from|vom|du|dal) ", "", folded))
    try:
        order = order or find_date_order(ends)
        months = sorted({month for end in ends for month in _find_months(end, zone_name, order)})
    except UnreadableValue:
        return read_month(text)  # raises the error about the text as it was typed
    if len(months) > 1:
        raise AmbiguousValue("month", text, (f"{months[0]:%Y-%m}", f"{months[-1]:%Y-%m}"))
    return months[0]


def _find_months(text: str, zone_name: str, order: DateOrder | None) -> list[date]:
    """Returns the first day of each month that `text`, which is a month, a date or a time, could mean."""
    with suppress(UnreadableValue):
        return [read_month(text)]
    written, clock = _split_time(text)
    try:
        days = [_read_day(written, text, None)]
    except AmbiguousValue as unclear:
        # Spreadsheets store a month as its first date, such as 01/11/2026. That reading counts even against
        # the order of the column's other dates, because a column may be only half converted.
        readings = [date.fromisoformat(reading) for reading in unclear.readings]
        days = [_read_day(written, text, order)] if order else []
        days = [*days, *(day for day in readings if day.day == 1)] or readings
    if clock and _read_clock(clock) != time():
        # Exports write a local midnight in UTC: September begins at 2026-08-31T22:00Z in Zurich.
        moment = read_moment(text, zone_name, order=order, earlier_if_repeated=True)
        local = datetime.fromtimestamp(moment / SECOND, zone(zone_name))
        days = [local.date()] if local.time() == time() else [*days, local.date()]
    return [day.replace(day=1) for day in days]


def read_moment(
    text: str, zone_name: str, *, order: DateOrder | None = None, earlier_if_repeated: bool = False
) -> Instant:
    """Reads a date and time, in `zone_name` unless the text has an offset. A date alone means midnight.

    Raises UnreadableValue, also for a time skipped by daylight saving, and AmbiguousValue for a repeated one.
    """
    day, clock = _split_time(text)
    if clock is None and re.fullmatch(r"1\d{9}(\d{3})?", day, re.ASCII):  # Unix time, in s or ms
        return Instant(int(day.ljust(13, "0")))
    time_of_day = time() if clock is None else _read_clock(clock)
    try:
        if time_of_day is None:
            raise UnreadableValue("date", text, "")
        local = datetime.combine(_read_day(day, text, order), time_of_day)
    except AmbiguousValue as unclear:
        first, second = (f"{one} {time_of_day:%H:%M}" for one in unclear.readings)
        raise AmbiguousValue("moment", text, (first, second)) from None
    except UnreadableValue:
        raise UnreadableValue(
            "moment", text, "is not a date and time; write it like 2027-02-01 14:30"
        ) from None
    stated = clock and _stated_zone(clock, local, text)
    earlier, later = (local.replace(tzinfo=stated or zone(zone_name), fold=fold) for fold in (0, 1))
    if clock is not None and earlier.timestamp() > later.timestamp():
        raise UnreadableValue("moment", text, f"does not exist in {zone_name}, where the clocks skip it")
    if clock is not None and earlier.timestamp() < later.timestamp() and not earlier_if_repeated:
        raise AmbiguousValue("moment", text, (_with_offset(earlier), _with_offset(later)))
    return Instant((earlier - _EPOCH) // timedelta(seconds=1 / SECOND))


def _split_time(text: str) -> tuple[str, re.Match[str] | None]:
    folded = fold_text(plain_text(text)) if len(text) <= _LONGEST else ""
    found = _TIME.fullmatch(folded)
    return (found["day"], found) if found else (folded, None)


def _read_clock(found: re.Match[str]) -> time | None:
    hour, minute, second = (int(found[name] or 0) for name in ("hour", "minute", "second"))
    if found["half"]:
        if not 1 <= hour <= 12:
            return None
        hour = hour % 12 + (12 if found["half"] == "p" else 0)
    try:
        return time(hour, minute, second, int((found["fraction"] or "")[:6].ljust(6, "0")))
    except ValueError:
        return None


def _stated_zone(found: re.Match[str], local: datetime, text: str) -> tzinfo | None:
    if found["sign"]:
        offset = timedelta(hours=int(found["hours"]), minutes=int(found["minutes"] or 0))
        is_range = (
            found["sign"] == "-"
            and not found["name"]
            and offset > timedelta(hours=local.hour, minutes=local.minute)
            and not (found["second"] or _YEAR_FIRST.fullmatch(found["day"]))
        )
        if is_range or offset > timedelta(hours=12 if found["sign"] == "-" else 14):  # 1.2.2027 10:00-11:00
            raise UnreadableValue("moment", text, "has two times; write one, like 2027-02-01 14:30")
        return timezone(-offset if found["sign"] == "-" else offset)
    if found["name"] not in _CENTRAL_EUROPE:
        return UTC if found["name"] else None
    stated = local.replace(tzinfo=timezone(timedelta(hours=_CENTRAL_EUROPE[found["name"]])))
    actual = [local.replace(tzinfo=zone("Europe/Zurich"), fold=fold) for fold in (0, 1)]
    if all(one.utcoffset() != stated.utcoffset() for one in actual):  # many write CET in summer, too
        raise AmbiguousValue("moment", text, (_with_offset(stated), _with_offset(actual[0])))
    return stated.tzinfo


def _with_offset(moment: datetime) -> str:
    return moment.isoformat(" ", "seconds" if moment.second else "minutes")


def _read_day(folded: str, text: str, order: DateOrder | None) -> date:
    readings = sorted(set(_existing_days(_readings(folded, order))))
    if len(readings) > 1:
        raise AmbiguousValue("date", text, (str(readings[0]), str(readings[-1])))
    if not readings:
        if re.fullmatch(r"[3-6]\d{4}", folded, re.ASCII):
            day = _SERIAL_ZERO + timedelta(int(folded))
            raise UnreadableValue("date", text, f"is a number; if it stands for {day}, format it as a date")
        raise UnreadableValue("date", text, "is not a date; write it like 2027-02-01")
    if not FIRST_YEAR <= readings[0].year <= LAST_YEAR:
        raise UnreadableValue("date", text, f"is outside {FIRST_YEAR} to {LAST_YEAR}; correct the year")
    return readings[0]


def _readings(folded: str, order: DateOrder | None) -> list[tuple[str, int, int]]:
    """Year, month and day for each way in which the text can be read."""
    if found := _YEAR_FIRST.fullmatch(folded):
        year, month, day = (one for one in found.groups() if one and one.isdigit())
        return [(year, int(month), int(day))]
    if found := _DOTTED.fullmatch(folded):
        return [(found[3], int(found[2]), int(found[1]))]
    if found := _EITHER_ORDER.fullmatch(folded):
        first, second, year = (one for one in found.groups() if one)
        both = {"day-first": (year, int(second), int(first)), "month-first": (year, int(first), int(second))}
        return [both[order]] if order else list(both.values())
    return _readings_in_words(folded)


def _readings_in_words(folded: str) -> list[tuple[str, int, int]]:
    words = [word for word in re.findall(r"[^\W\d]+", folded) if word not in _FILLERS]
    numbers = re.findall(r"[0-9]+", folded)
    if len(numbers) != 2 or not 1 <= len(words) <= 2:
        return []
    months, weekdays = _read_names()
    day, year = sorted(numbers, key=len) if len(numbers[0]) == 4 else numbers
    if words[-1] not in months or not weekdays.issuperset(words[:-1]) or len(year) not in (2, 4):
        return []
    return [(year, months[words[-1]], int(day))]


def _existing_days(readings: Iterable[tuple[str, int, int]]) -> Iterable[date]:
    for year, month, day in readings:
        for century in (0,) if len(year) == 4 else (2000,) if int(year) < FIRST_YEAR % 100 else (1900, 2000):
            with suppress(ValueError, OverflowError):
                yield date(century + int(year), month, day)


@cache
def _read_names() -> tuple[dict[str, int], frozenset[str]]:
    """Returns the month numbers by name, and the set of weekday names. Both include abbreviations."""
    from babel.dates import get_day_names, get_month_names

    months, weekdays = {"mrz": 3, "maerz": 3, "fev": 2, "avr": 4}, set[str]()
    for language in (*LANGUAGES, "de_AT"):
        for width in ("wide", "abbreviated"):
            for number, name in get_month_names(width, locale=language).items():
                months[fold_text(name).rstrip(".")] = number
            weekdays |= {fold_text(one).rstrip(".") for one in get_day_names(width, locale=language).values()}
    return months, frozenset(weekdays)


def read_year_range(text: str, most: int) -> range:
    """Reads "2027" or "2027-2030" as a range of up to `most` years. Raises UnreadableValue."""
    if found := re.fullmatch(r"(20\d\d)(?: ?(?:-|\.\.|to|bis|à|al?) ?(20\d\d))?", plain_text(text), re.ASCII):
        years = range(int(found[1]), int(found[2] or found[1]) + 1)
        if 1 <= len(years) <= most:
            return years
    raise UnreadableValue("years", text, f"is not 1 to {most} years; write them like 2027-2030")
