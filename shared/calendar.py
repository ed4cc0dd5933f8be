"""Calendar arithmetic for local dates, months, and the billing periods of subscriptions.

Time zone rules come from the package `tzdata`, which pyproject.toml pins. So the same history gives the same
results on every machine, whatever its operating system knows about summer time.
"""

from __future__ import annotations

import calendar as _calendar
from collections.abc import Iterator
from datetime import UTC, date, datetime, timedelta
from functools import cache, lru_cache
from importlib import import_module, resources
from typing import NamedTuple
from zoneinfo import ZoneInfo

from garant.choices import TERM_MONTHS, PeriodLength
from garant.time import DAY, HOUR, MINUTE, SECOND
from garant.unicode14 import quote

_DAY = timedelta(days=1)


class UnknownZone(ValueError):
    """No time zone has this name."""


@lru_cache(maxsize=64)
def zone(name: str) -> ZoneInfo:
    """The zone `name`, e.g. "Europe/Zurich". Raises UnknownZone."""
    if name not in list_zones():  # a file system might also accept other spellings
        raise UnknownZone(f"{quote(name)} is not a time zone; use a name like Europe/Zurich")
    with resources.files("tzdata").joinpath(f"zoneinfo/{name}").open("rb") as file:
        return ZoneInfo.from_file(file, key=name)


def tzdata_version() -> str:
    """The version of the package `tzdata` that is installed, like "2026.6"."""
    return str(import_module("tzdata").__version__)


@cache
def list_zones() -> tuple[str, ...]:
    """Every zone of the package `tzdata`, by name."""
    return tuple(sorted(resources.files("tzdata").joinpath("zones").read_text().split()))


def spell_zone(text: str) -> str:
    """Returns a zone's exact name: "europe.zurich" gives "Europe/Zurich". Raises UnknownZone."""
    typed = text.replace(".", "/").casefold()
    return zone(next((name for name in list_zones() if name.casefold() == typed), text)).key


@lru_cache(maxsize=65_536)
def day_start(day: date, zone_name: str) -> int:
    """When the local date `day` begins (ms). If clocks skip 00:00, the day begins at its first valid time."""
    local = datetime(day.year, day.month, day.day, tzinfo=zone(zone_name))
    return int(local.timestamp()) * SECOND


def local_date(ms: int, zone_name: str) -> date:
    known = _local_midnight(ms // DAY, zone_name)
    if known is None:
        return _local_time(ms, zone_name).date()
    midnight, before, after = known
    return before if ms < midnight else after


@lru_cache(maxsize=65_536, typed=True)
def _local_midnight(number: int, zone_name: str) -> tuple[int, date, date] | None:
    """Finds the local midnight within the UTC day `number`. Returns its time (ms), and the local dates before
    and after it. Returns None if the clocks change on that day, because the date may then skip or go back.
    Clocks never change twice in a day."""
    first, last = _local_time(number * DAY, zone_name), _local_time((number + 1) * DAY - 1, zone_name)
    if first.utcoffset() != last.utcoffset():
        return None
    elapsed = first.hour * HOUR + first.minute * MINUTE + first.second * SECOND
    return (number + 1) * DAY - elapsed, first.date(), last.date()


def _local_time(ms: int, zone_name: str) -> datetime:
    return datetime.fromtimestamp(ms // SECOND, tz=UTC).astimezone(zone(zone_name))


@lru_cache(maxsize=65_536)
def next_day_start(day: date, zone_name: str) -> int:
    """When the local date `day` ends (ms): 23, 24 or 25 hours after it began."""
    return day_start(day + _DAY, zone_name)


def last_date_begun(ms: int, zone_name: str) -> date:
    """Returns the latest local date that has begun by `ms`. Unlike `local_date`, it does not go back when
    clocks are set back across midnight."""
    day = local_date(ms, zone_name)
    return day + _DAY if ms >= next_day_start(day, zone_name) else day


@lru_cache(maxsize=65_536)
def month_of(day: date) -> date:
    """The first day of the month that contains `day`. Garant represents a month by its first day."""
    return day.replace(day=1)


class CalendarPeriod(NamedTuple):
    """A calendar month, quarter or year."""

    first: date
    length: PeriodLength

    @property
    def end(self) -> date:
        """The first date after the period."""
        return add_months(self.first, TERM_MONTHS[self.length])

    @property
    def months(self) -> list[date]:
        return [add_months(self.first, count) for count in range(TERM_MONTHS[self.length])]

    @property
    def name(self) -> str:
        """How events and ids write the period: "2026-11", "2026-Q4" or "2026"."""
        year, month = f"{self.first.year:04d}", self.first.month
        endings = {"month": f"-{month:02d}", "quarter": f"-Q{(month + 2) // 3}", "year": ""}
        return year + endings[self.length]


@lru_cache(maxsize=65_536)
def period_containing(day: date, length: PeriodLength) -> CalendarPeriod:
    return CalendarPeriod(date(day.year, day.month - (day.month - 1) % TERM_MONTHS[length], 1), length)


def quarter_of(day: date) -> date:
    """The first date of the calendar quarter that contains `day`."""
    return period_containing(day, "quarter").first


@lru_cache(maxsize=65_536)
def next_month(month: date) -> date:
    return add_months(month, 1)


@lru_cache(maxsize=65_536, typed=True)
def add_months(anchor: date, months: int) -> date:
    """Returns `anchor` moved by whole months. If that month is too short, returns its last day."""
    index = anchor.year * 12 + anchor.month - 1 + months
    year, month = divmod(index, 12)
    last = _calendar.monthrange(year, month + 1)[1]
    return date(year, month + 1, min(anchor.day, last))


@lru_cache(maxsize=65_536)
def term_start(starts_on: date, term_months: int, index: int) -> date:
    """Returns the first day of a subscription's billing period `index` (0, 1, ...). Each period is counted
    from `starts_on`, so 31 January is followed by 28 February and then 31 March."""
    return add_months(starts_on, term_months * index)


@lru_cache(maxsize=65_536, typed=True)
def term_of(day: date, starts_on: date, term_months: int) -> tuple[date, date]:
    """Returns the first day of the billing period that contains `day`, and the first day after it."""
    months = (day.year - starts_on.year) * 12 + day.month - starts_on.month
    index = months // term_months
    if term_start(starts_on, term_months, index) > day:
        index -= 1
    return term_start(starts_on, term_months, index), term_start(starts_on, term_months, index + 1)


@lru_cache(maxsize=65_536)
def term_length(day: date, starts_on: date, term_months: int) -> int:
    first, end = term_of(day, starts_on, term_months)
    return (end - first).days


def dates(first: date, end: date) -> Iterator[date]:
    """Yields the dates from `first` up to, but not including, `end`."""
    for offset in range((end - first).days):
        yield first + timedelta(days=offset)
