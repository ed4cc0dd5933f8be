"""Instants (milliseconds since 1970, UTC), local dates, and billing periods."""

import calendar
import importlib.resources
from datetime import UTC, date, datetime, timedelta
from functools import cache
from zoneinfo import ZoneInfo

HOUR = 3_600_000
DAY = 24 * HOUR
ZURICH = "Europe/Zurich"


@cache
def zone_named(name: str) -> ZoneInfo:
    """The zone by the rules of the pinned package, not of the machine: two must agree on summer time."""
    with importlib.resources.files("tzdata").joinpath("zoneinfo", *name.split("/")).open("rb") as rules:
        return ZoneInfo.from_file(rules, key=name)


@cache
def is_zone(name: str) -> bool:
    return name in importlib.resources.files("tzdata").joinpath("zones").read_text().split()


@cache
def parse(text: str) -> int:
    """Milliseconds of an RFC 3339 instant with `Z` and milliseconds."""
    at = datetime.strptime(text, "%Y-%m-%dT%H:%M:%S.%fZ").replace(tzinfo=UTC)
    return int(at.replace(microsecond=0).timestamp()) * 1000 + at.microsecond // 1000


def show(ms: int) -> str:
    """The instant as it stands in events: `2026-11-01T00:00:00.000Z`."""
    at = datetime.fromtimestamp(ms // 1000, tz=UTC)
    return f"{at:%Y-%m-%dT%H:%M:%S}.{ms % 1000:03d}Z"


@cache
def day_start(day: date, zone: str = ZURICH) -> int:
    """The instant at which the local date begins."""
    return int(datetime(day.year, day.month, day.day, tzinfo=zone_named(zone)).timestamp()) * 1000


@cache
def local_date(ms: int, zone: str = ZURICH) -> date:
    """The local date that holds the instant."""
    return datetime.fromtimestamp(ms // 1000, tz=zone_named(zone)).date()


def next_day(day: date) -> date:
    return day + timedelta(days=1)


@cache
def month_first(day: date) -> date:
    return day.replace(day=1)


def quarter_first(day: date) -> date:
    return date(day.year, max(month for month in (1, 4, 7, 10) if month <= day.month), 1)


def next_month(first: date) -> date:
    return later(first, 1)


@cache
def later(origin: date, months: int) -> date:
    """`origin` moved by whole months; a day the month lacks becomes the month's last."""
    year, month = divmod(origin.year * 12 + origin.month - 1 + months, 12)
    return date(year, month + 1, min(origin.day, calendar.monthrange(year, month + 1)[1]))


@cache
def dates(first: date, after: date) -> list[date]:
    return [first + timedelta(days=number) for number in range((after - first).days)]


@cache
def term_dates(starts_on: date, months: int, day: date) -> tuple[date, date]:
    """The first dates of the term of `months` months that contains `day`, and of the next one."""
    number = 0
    while later(starts_on, (number + 1) * months) <= day:
        number += 1
    return later(starts_on, number * months), later(starts_on, (number + 1) * months)
