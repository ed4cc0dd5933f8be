"""Open time: when tickets are answered, in worked examples. The second implementation gives the same."""

from __future__ import annotations

import json
from datetime import date
from typing import Any

import msgspec
import pytest

from garant.events.codec import Undecodable, decode_event, encode
from garant.terms import BUILT_IN, HolidayHours, Week, weekly_minutes
from garant.time import HOUR, MINUTE, parse_instant
from services.sla.projections.measures.support_hours import SupportHours
from tests.services.sla.kit.story import Story, instant, published, reasons
from tests.services.sla.kit.support_story import hours, local, support_with
from tests.system.oracle.support_hours import OpenMinutes

LUNCH: Any = (("08:00", "13:00"), ("14:00", "18:00"))


class Hours:
    """The support hours of the product and of the model."""

    def __init__(self, zone: str = "Europe/Zurich", **changed: Any) -> None:
        terms = hours(**changed)
        week, holidays = json.loads(encode(terms.week)), json.loads(encode(terms.holidays))
        self.product, self.model = SupportHours(zone, terms), OpenMinutes(zone, week, holidays)

    def after(self, start: int, open_ms: int) -> int:
        due = self.product.after(start, open_ms)
        assert self.model.after(start, open_ms) == due
        return due

    def between(self, start: int, end: int) -> int:
        open_ms = self.product.between(start, end)
        assert self.model.between(start, end) == open_ms
        return open_ms


PUBLISHED_HOURS = Hours()


def after(start: str, open_ms: int, of: Hours = PUBLISHED_HOURS) -> str:
    return local(of.after(instant(start), open_ms))


@pytest.mark.parametrize(
    ("start", "open_ms", "due"),
    [
        ("2026-11-20 16:00", HOUR, "2026-11-20 17:00"),
        ("2026-11-20 16:30", 9 * HOUR, "2026-11-23 16:30"),
        ("2026-11-20 17:00", HOUR, "2026-11-23 09:00"),
        ("2026-11-21 11:00", HOUR, "2026-11-23 09:00"),
        ("2026-11-20 16:59:59.999", 1, "2026-11-20 17:00"),
        ("2026-11-20 16:59:59.999", 2, "2026-11-23 08:00:00.001"),
        ("2026-11-21 11:00", 0, "2026-11-21 11:00"),
    ],
)
def test_the_earliest_instant_counts(start: str, open_ms: int, due: str) -> None:
    """Friday 16:00 and an hour is Friday 17:00, not Monday 08:00."""
    assert after(start, open_ms) == due


def test_several_intervals_a_day_leave_the_lunch_break_out() -> None:
    """15 hours from Friday 27 March 2015, 12:00 in Berlin; the clocks change at the weekend."""
    week = Week(mon=LUNCH, tue=LUNCH, wed=LUNCH, thu=LUNCH, fri=LUNCH)
    berlin = Hours("Europe/Berlin", week=week)
    due = berlin.after(parse_instant("2015-03-27T11:00:00.000Z"), 15 * HOUR)
    assert due == parse_instant("2015-03-31T07:00:00.000Z")


def test_a_holiday_closes_its_date() -> None:
    friday = Hours(holidays=(date(2026, 12, 25),))
    assert after("2026-12-24 16:30", HOUR, friday) == "2026-12-28 08:30"


def test_a_holiday_with_hours_replaces_that_dates_hours() -> None:
    half_day = HolidayHours(date(2026, 12, 24), (("08:00", "12:00"),))
    support = Hours(holidays=(half_day,))
    assert after("2026-12-24 11:30", HOUR, support) == "2026-12-25 08:30"


def test_of_two_holidays_for_one_date_the_later_listed_counts() -> None:
    open_, shut = HolidayHours(date(2026, 11, 23), (("08:00", "10:00"),)), date(2026, 11, 23)
    first = Hours(holidays=(shut, open_))
    last = Hours(holidays=(open_, shut))
    assert after("2026-11-20 17:00", HOUR, first) == "2026-11-23 09:00"
    assert after("2026-11-20 17:00", HOUR, last) == "2026-11-24 09:00"


@pytest.mark.parametrize(
    ("zone", "interval", "day", "minutes"),
    [
        ("Europe/Zurich", ("00:00", "24:00"), "2026-11-22", 24 * 60),
        ("Europe/Zurich", ("00:00", "24:00"), "2026-10-25", 25 * 60),
        ("Europe/Zurich", ("00:00", "24:00"), "2026-03-29", 23 * 60),
        ("Europe/Zurich", ("02:15", "02:45"), "2026-10-25", 60),
        ("Europe/Zurich", ("02:15", "02:45"), "2026-03-29", 0),
        ("Europe/Zurich", ("01:30", "03:30"), "2026-03-29", 60),
        # Half an hour's change; clocks turned back over midnight make a date of two stretches.
        ("Australia/Lord_Howe", ("00:00", "24:00"), "2026-04-05", 24 * 60 + 30),
        ("America/St_Johns", ("00:00", "24:00"), "2006-10-29", 24 * 60 + 1),
        ("America/St_Johns", ("23:00", "24:00"), "2010-11-06", 60 + 59),
        # A date that never was.
        ("Pacific/Apia", ("00:00", "24:00"), "2011-12-30", 0),
    ],
)
def test_doubled_local_minutes_count_twice_and_missing_ones_not(
    zone: str, interval: tuple[str, str], day: str, minutes: int
) -> None:
    support = Hours(zone, week=Week(), holidays=(HolidayHours(date.fromisoformat(day), (interval,)),))
    noon = parse_instant(f"{day}T12:00:00.000Z")
    assert support.between(noon - 48 * HOUR, noon + 48 * HOUR) == minutes * MINUTE


def test_intervals_that_overlap_are_open_once() -> None:
    twice: Any = (("10:00", "12:00"), ("08:00", "11:00"), ("12:00", "13:00"))
    assert weekly_minutes(hours(week=Week(mon=twice))) == 300


@pytest.mark.parametrize(
    "interval",
    [["17:00", "08:00"], ["8:00", "17:00"], ["08:00", "24:01"], ["08:00", "17:60"], ["08:00", "17:00\n"]],
)
def test_impossible_support_hours_are_refused(interval: list[str]) -> None:
    mon = msgspec.json.encode([interval])
    data = encode(published(BUILT_IN)).replace(b'"mon":[["08:00","17:00"]]', b'"mon":' + mon)
    with pytest.raises(Undecodable):
        decode_event(data)


def test_terms_in_which_a_deadline_would_never_come_due_are_rejected() -> None:
    story = Story().at("2026-11-01 00:00")
    assert reasons(story.record(published(support_with(week=Week())))) == [
        "with 0 minutes of support a week, a first response within 1620 minutes could take more than ten "
        "years; extend the support hours"
    ]
