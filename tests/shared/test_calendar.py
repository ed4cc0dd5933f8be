"""Local dates, months and terms, by the rules of the pinned time zone database."""

from __future__ import annotations

from datetime import UTC, date, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import TypeAdapter

from garant.time import parse_instant
from services.audit.figures.format_values import format_local_time
from services.support.mail.writing.translations import email_locale
from shared import calendar
from shared.settings import ZoneName

ZURICH = "Europe/Zurich"
HOUR = 3_600_000


def starts(day: str, zone: str = ZURICH) -> int:
    return calendar.day_start(date.fromisoformat(day), zone)


@pytest.mark.parametrize(
    ("day", "zone", "begins"),
    [
        ("2026-11-01", ZURICH, "2026-10-31T23:00:00.000Z"),
        ("2026-07-01", ZURICH, "2026-06-30T22:00:00.000Z"),
        ("2026-03-29", ZURICH, "2026-03-28T23:00:00.000Z"),
        ("2026-03-30", ZURICH, "2026-03-29T22:00:00.000Z"),
        ("2026-11-01", "America/New_York", "2026-11-01T04:00:00.000Z"),
        ("2026-11-01", "UTC", "2026-11-01T00:00:00.000Z"),
        ("2018-11-04", "America/Sao_Paulo", "2018-11-04T03:00:00.000Z"),  # 00:00 is skipped: from 01:00
        ("2026-11-01", "America/Havana", "2026-11-01T04:00:00.000Z"),  # 00:00 comes twice: the first
    ],
)
def test_a_local_date_begins_at_its_midnight(day: str, zone: str, begins: str) -> None:
    assert starts(day, zone) == parse_instant(begins)
    assert calendar.local_date(starts(day, zone), zone) == date.fromisoformat(day)
    assert calendar.local_date(starts(day, zone) - 1, zone) == date.fromisoformat(day) - timedelta(days=1)


@pytest.mark.parametrize(
    ("day", "hours"), [("2026-03-28", 24), ("2026-03-29", 23), ("2026-10-25", 25), ("2026-11-01", 24)]
)
def test_a_local_date_has_23_24_or_25_hours(day: str, hours: int) -> None:
    assert calendar.next_day_start(date.fromisoformat(day), ZURICH) - starts(day) == hours * HOUR


@given(st.integers(0, 4_000_000_000_000), st.sampled_from([ZURICH, "America/New_York", "Asia/Kathmandu"]))
def test_every_instant_lies_in_its_local_date(ms: int, zone: str) -> None:
    day = calendar.local_date(ms, zone)
    assert calendar.day_start(day, zone) <= ms < calendar.next_day_start(day, zone)
    assert day == datetime.fromtimestamp(ms // 1000, tz=UTC).astimezone(ZoneInfo(zone)).date()


@pytest.mark.parametrize(
    ("day", "zone"),
    [
        ("2026-10-25", ZURICH),
        ("2026-07-01", "UTC"),
        ("2006-10-29", "America/St_Johns"),  # turned back from 00:01 to the date before
        ("2011-12-30", "Pacific/Apia"),  # a date is skipped
        ("1972-01-07", "Africa/Monrovia"),  # from an offset with seconds
    ],
)
def test_the_local_date_is_that_of_the_clock_around_its_changes(day, zone):
    middle = starts(day, zone)
    for second in range(middle - 72 * HOUR, middle + 72 * HOUR, 30_000):
        for ms in (second - 1, second):
            assert (
                calendar.local_date(ms, zone)
                == datetime.fromtimestamp(ms // 1000, calendar.zone(zone)).date()
            )


@pytest.mark.parametrize(
    "name",
    [
        *("", "Mars/Olympus", "Europe", ".Zurich", "../etc", "Europe/Zurich/", "leapseconds", "a\0b"),
        *("Europe.Zurich", "zone.tab", "europe/zurich", "Europe//Zurich", "localtime"),
    ],
)
def test_an_unknown_zone_is_refused(name: str) -> None:
    with pytest.raises(calendar.UnknownZone, match="is not a time zone; use a name like Europe/Zurich"):
        calendar.zone(name)


@pytest.mark.parametrize("typed", ["Europe/Zurich", "Europe.Zurich", "europe/ZURICH"])
def test_a_setting_may_spell_a_zone_as_some_disks_did(typed):
    assert TypeAdapter(ZoneName).validate_python(typed) == "Europe/Zurich"


def test_a_date_that_the_clocks_skip_has_no_instant():
    assert starts("2011-12-30", "Pacific/Apia") == starts("2011-12-31", "Pacific/Apia")
    assert calendar.local_date(starts("2011-12-30", "Pacific/Apia"), "Pacific/Apia") == date(2011, 12, 31)


@pytest.mark.parametrize(
    ("at", "zone", "on_screens", "in_explanations"),
    [
        ("2027-04-03T14:45:00.000Z", "Australia/Lord_Howe", "01:45 (UTC+11)", "01:45:00 UTC+11"),
        ("2027-04-03T15:15:00.000Z", "Australia/Lord_Howe", "01:45 (UTC+10:30)", "01:45:00 UTC+10:30"),
        ("2027-11-07T05:00:00.000Z", "America/St_Johns", "01:30 (UTC-3:30)", "01:30:00 NST"),
        ("2027-11-07T05:00:00.000Z", "Asia/Kathmandu", "10:45", "10:45:00 UTC+5:45"),
    ],
)
def test_offsets_are_written_with_their_minutes(at, zone, on_screens, in_explanations):
    shown = email_locale("en").instant(parse_instant(at), zone).replace("\N{NO-BREAK SPACE}", " ")
    assert shown.endswith(on_screens)
    assert format_local_time(parse_instant(at), zone).endswith(in_explanations)


@pytest.mark.parametrize(
    ("anchor", "months", "expected"),
    [
        ("2026-01-31", 1, "2026-02-28"),
        ("2026-01-31", 2, "2026-03-31"),
        ("2028-01-31", 1, "2028-02-29"),
        ("2024-02-29", 12, "2025-02-28"),
        ("2024-02-29", 48, "2028-02-29"),
        ("2026-11-15", 0, "2026-11-15"),
        ("2026-11-15", -11, "2025-12-15"),
        ("2026-12-01", 1, "2027-01-01"),
    ],
)
def test_a_date_that_does_not_exist_becomes_the_months_last(anchor: str, months: int, expected: str) -> None:
    assert calendar.add_months(date.fromisoformat(anchor), months) == date.fromisoformat(expected)


def test_months() -> None:
    assert calendar.month_of(date(2026, 11, 17)) == date(2026, 11, 1)
    assert calendar.next_month(date(2026, 12, 1)) == date(2027, 1, 1)
    assert list(calendar.dates(date(2026, 2, 27), date(2026, 3, 2))) == [
        date(2026, 2, 27),
        date(2026, 2, 28),
        date(2026, 3, 1),
    ]
    assert list(calendar.dates(date(2026, 3, 2), date(2026, 3, 2))) == []


DATES = st.dates(date(1990, 1, 1), date(2090, 1, 1))


@given(DATES, st.sampled_from([1, 12]), st.integers(0, 40_000))
def test_terms_follow_each_other_without_gap_from_the_original_date(
    starts_on: date, months: int, later: int
) -> None:
    """Every date from the first on lies in exactly one term, counted from `starts_on`."""
    day = starts_on + timedelta(days=later)
    first, end = calendar.term_of(day, starts_on, months)
    assert first <= day < end
    index = 0
    while calendar.term_start(starts_on, months, index) < first:
        index += 1
    assert calendar.term_start(starts_on, months, index) == first
    assert calendar.term_start(starts_on, months, index + 1) == end


@pytest.mark.parametrize(
    ("day", "starts_on", "months", "term"),
    [
        ("2025-02-27", "2024-02-29", 12, ("2024-02-29", "2025-02-28")),
        ("2028-02-28", "2024-02-29", 12, ("2027-02-28", "2028-02-29")),
        ("2026-03-30", "2026-01-31", 1, ("2026-02-28", "2026-03-31")),
        ("2026-03-31", "2026-01-31", 1, ("2026-03-31", "2026-04-30")),
        ("2026-10-31", "2026-11-01", 12, ("2025-11-01", "2026-11-01")),
    ],
)
def test_terms(day: str, starts_on: str, months: int, term: tuple[str, str]) -> None:
    found = calendar.term_of(date.fromisoformat(day), date.fromisoformat(starts_on), months)
    assert tuple(each.isoformat() for each in found) == term
