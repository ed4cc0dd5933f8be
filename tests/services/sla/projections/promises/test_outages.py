"""Given these outages, these credits under these names."""

from __future__ import annotations

from datetime import date

import pytest

from garant.terms import Exact
from tests.services.sla.kit.story import (
    HOUR,
    Story,
    announced,
    cancelled,
    changed,
    close_month,
    corrected,
    credits,
    granted,
    instant,
    lasting,
    months,
    november,
    observed,
    published,
    started,
    state,
    terms_with,
    totals,
)

DAY = 24 * HOUR
TEN = "2026-11-10 10:00"
RATE = "3.29"
"""CHF 1,200 / 365 = 3.2877 a day."""


def outage_credits(*outages: tuple[str | int, str | int]) -> list[tuple[str, str, str]]:
    """The outage credits of a November with these outages."""
    return [credit for credit in credits(november(*outages).emitted) if credit[0].startswith("outage/")]


@pytest.mark.parametrize(
    ("length", "earned"),
    [
        (DAY + 1, "6.58"),
        (2 * DAY, "6.58"),
        (2 * DAY + 1, "9.86"),
        (3 * DAY, "9.86"),
        (3 * DAY + 1, "13.15"),
        (10 * DAY, "32.88"),
    ],
)
def test_each_started_24_hours_of_a_longer_outage_earn_a_daily_rate(length: int, earned: str) -> None:
    assert outage_credits(lasting(TEN, length)) == [("outage/2026-11-10 10:00", earned, earned)]


def test_an_outage_of_exactly_24_hours_earns_nothing() -> None:
    assert outage_credits(lasting(TEN, DAY)) == []


def test_an_outage_is_decided_when_it_ends() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(started(), state("2026-11-01 00:00", "up"))
    assert story.at(TEN).record(state(TEN, "down")) == []
    assert story.at("2026-11-11 22:00").record(observed("2026-11-11 22:00")) == []
    emitted = story.at("2026-11-11 22:02").record(state("2026-11-11 22:00", "up"))
    assert credits(emitted) == [("outage/2026-11-10 10:00", "6.58", "6.58")]


def test_unmeasured_time_ends_an_outage() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(started(), state("2026-11-01 00:00", "down"))
    assert credits(story.at("2026-11-03 00:00").record(state("2026-11-03 00:00", "unmeasured"))) == [
        ("outage/2026-11-01 00:00", "6.58", "6.58")
    ]


def test_a_lasting_outage_is_credited_to_the_months_end_and_revised_as_it_goes_on() -> None:
    """Split over months for the percentage, one outage for the 24 hours: the same credit, revised."""
    story = november(("2026-11-29 00:00", "2026-12-01 00:00"))
    emitted = close_month(story)
    assert months(emitted)[0].down_ms == 2 * DAY
    assert credits(emitted) == [("outage/2026-11-29 00:00", "6.58", "6.58")]
    story.at("2026-12-03 12:00").record(observed("2026-12-03 12:00"))
    emitted = story.record(state("2026-12-03 12:00", "up"))
    assert credits(emitted) == [("outage/2026-11-29 00:00", "9.86", "16.44")]
    assert granted(emitted)[0].revision == 2
    story.at("2027-01-01 00:00").record(observed("2027-01-01 00:00"))
    emitted = story.pass_time("2027-01-01 06:00")
    assert months(emitted)[0].down_ms == 60 * HOUR
    assert credits(emitted) == []


def test_an_outage_shorter_at_the_months_close_moves_from_the_uptime_credit_when_it_grows_longer() -> None:
    """No second of downtime is paid for twice: 20 hours at the close, 30 when it ends."""
    story = november(("2026-11-30 04:00", "2026-12-01 00:00"))
    assert credits(close_month(story)) == [("uptime/2026-11", RATE, RATE)]
    story.at("2026-12-01 10:00").record(observed("2026-12-01 10:00"))
    assert credits(story.record(state("2026-12-01 10:00", "up"))) == [
        ("outage/2026-11-30 04:00", "6.58", "6.58"),
        ("uptime/2026-11", "-3.29", "0.00"),
    ]


def test_each_24_hours_have_the_daily_rate_of_the_local_date_on_which_they_begin() -> None:
    """A price of 3,650 from 12 November: 10.00 a day from then on."""
    story = Story().at("2026-11-01 00:00")
    story.record(started(), changed("2026-11-12", price="3650.00"))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-10 23:59", "2026-11-13 12:00"))
    # They begin on 10, 11 and 12 November at 23:59: 3.2877 + 3.2877 + 10.00.
    assert totals(story.emitted)["S-1/outage/2026-11-10T22:59:00.000Z"] == "16.58"


def test_24_hours_are_hours_also_when_the_clocks_change() -> None:
    """From Saturday 24 October 12:00 to Sunday 12:00 local are 25 hours: an outage longer than 24."""
    for ends, earned in (("2026-10-25 11:00", []), ("2026-10-25 12:00", ["6.58"])):
        story = Story().at("2026-10-01 00:00")
        story.record(started(starts_on="2026-10-01"))
        story.observe("2026-10-01 00:00", "2026-10-31 00:00", ("2026-10-24 12:00", ends))
        assert [total for _, _, total in credits(story.emitted)] == earned


def test_an_outage_before_the_service_window_counts_from_its_start() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(started(starts_on="2026-11-11"))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-09 00:00", "2026-11-12 00:00"))
    assert totals(story.emitted) == {}
    assert totals(close_month(story)) == {"S-1/uptime/2026-11": RATE}


def test_an_outage_is_decided_when_the_service_window_ends() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(started(), cancelled("2026-11-13"), state("2026-11-01 00:00", "up"))
    story.at(TEN).record(state(TEN, "down"))
    story.at("2026-11-12 23:00").record(observed("2026-11-12 23:00"))
    assert credits(story.pass_time("2026-11-13 00:00")) == [("outage/2026-11-10 10:00", "9.86", "9.86")]
    assert credits(story.at("2026-11-14 00:00").record(observed("2026-11-14 00:00"))) == []


def test_a_window_that_ends_earlier_takes_back_what_lies_after_it() -> None:
    story = november(("2026-11-10 00:00", "2026-11-14 00:00"))
    assert totals(story.emitted) == {"S-1/outage/2026-11-09T23:00:00.000Z": "13.15"}
    assert credits(story.record(cancelled("2026-11-12"))) == [("outage/2026-11-10 00:00", "-6.57", "6.58")]
    assert credits(story.record(cancelled("2026-11-20"))) == [("outage/2026-11-10 00:00", "6.57", "13.15")]


def test_a_correction_that_moves_the_start_renames_the_credit() -> None:
    story = november(("2026-11-10 10:00", "2026-11-12 00:00"))
    assert totals(story.emitted) == {"S-1/outage/2026-11-10T09:00:00.000Z": "6.58"}
    emitted = story.record(corrected("2026-11-10 08:00", "2026-11-10 10:00", "down"))
    assert credits(emitted) == [
        ("outage/2026-11-10 08:00", "6.58", "6.58"),
        ("outage/2026-11-10 10:00", "-6.58", "0.00"),
    ]


def test_a_correction_of_a_correction_gives_the_credit_back_under_its_first_name() -> None:
    story = november(("2026-11-10 10:00", "2026-11-12 00:00"))
    close_month(story)
    emitted = story.at("2026-12-10 09:00").record(corrected("2026-11-10 10:00", "2026-11-12 00:00", "up"))
    assert credits(emitted) == [("outage/2026-11-10 10:00", "-6.58", "0.00")]
    emitted = story.record(corrected("2026-11-10 10:00", "2026-11-12 00:00", "down", at="2026-12-10 10:00"))
    assert credits(emitted) == [("outage/2026-11-10 10:00", "6.58", "6.58")]
    assert (months(emitted)[0].revision, granted(emitted)[0].revision) == (3, 3)
    assert [type(one).__name__ for one in emitted] == ["MonthClosed", "CreditAdjusted"]


def test_the_exact_rule_pays_each_millisecond_at_its_dates_rate() -> None:
    """30 hours from 10 November 10:00: 14 of 24 hours on the 10th, 16 of 24 on the 11th."""
    story = november(lasting(TEN, 30 * HOUR), terms=terms_with(outage_credit=Exact()))
    (credit,) = granted(story.emitted)
    assert credits([credit]) == [("outage/2026-11-10 10:00", "4.11", "4.11")]  # 1200/365 * 30/24 = 4.1096
    assert credit.calculation["rule"] == "exact"
    assert credit.calculation["exact"] == "300/73"
    lines = [(day["down_ms"], day["of_ms"]) for day in credit.calculation["days"]]
    assert lines == [(14 * HOUR, DAY), (16 * HOUR, DAY)]


def test_a_day_of_25_hours_is_credited_as_one_day_by_the_exact_rule() -> None:
    """30 hours from Sunday 25 October 2026, 00:00: 25 of 25 and 5 of 24, 3.2877 x (1 + 5/24)."""
    story = Story().at("2026-10-01 00:00")
    story.record(published(terms_with(outage_credit=Exact())), started(starts_on="2026-10-01"))
    story.observe("2026-10-01 00:00", "2026-10-31 00:00", lasting("2026-10-25 00:00", 30 * HOUR))
    assert credits(story.emitted) == [("outage/2026-10-25 00:00", "3.97", "3.97")]


@pytest.mark.parametrize(("more", "earned"), [(0, {"outage": "6.58"}), (1, {"uptime": RATE})])
def test_up_to_six_unmeasured_hours_between_downtime_are_downtime(more: int, earned: dict[str, str]) -> None:
    """Twice twelve hours: one outage of 30, or two of twelve."""
    story = november(lasting(TEN, 30 * HOUR + more))
    story.record(state("2026-11-10 22:00", "unmeasured"), state(instant("2026-11-11 04:00") + more, "down"))
    close_month(story)
    assert {name.split("/")[1]: total for name, total in totals(story.emitted).items()} == earned


def test_excluded_time_does_not_end_an_outage_while_the_target_is_seen_down_in_it() -> None:
    """20 hours, a maintenance of 10 hours, 20 hours: one outage of 40 hours of downtime."""
    story = november(("2026-11-10 00:00", "2026-11-12 02:00"), terms=terms_with(excluded=True))
    assert credits(story.emitted) == [("outage/2026-11-10 00:00", "9.86", "9.86")]
    emitted = story.record(announced("2026-11-10 20:00", "2026-11-11 06:00"))
    assert credits(emitted) == [("outage/2026-11-10 00:00", "-3.28", "6.58")]
    (month,) = months(close_month(story))
    assert (month.excluded_ms, month.down_ms) == (10 * HOUR, 40 * HOUR)


def test_the_next_24_hours_begin_with_their_first_millisecond_of_down_time() -> None:
    """Exactly 24 hours, then a maintenance over midnight: the second 24 hours begin on the 13th, when the
    target is down again outside of it, at the new price."""
    story = Story().at("2026-11-01 00:00")
    story.record(published(terms_with(excluded=True)))
    story.record(started(), changed("2026-11-13", price="3650.00"))
    story.record(announced("2026-11-12 10:00", "2026-11-13 02:00"))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-11 10:00", "2026-11-13 04:00"))
    assert credits(story.emitted) == [("outage/2026-11-11 10:00", "13.29", "13.29")]  # 3.2877 + 10.00


def test_excluded_time_in_which_the_target_is_up_ends_an_outage() -> None:
    story = november(
        ("2026-11-10 00:00", "2026-11-10 21:00"),
        ("2026-11-10 22:00", "2026-11-11 12:00"),
        terms=terms_with(excluded=True),
    )
    story.record(announced("2026-11-10 20:00", "2026-11-11 00:00"))
    assert [found for found in credits(close_month(story)) if "outage" in found[0]] == []


def test_an_outage_before_a_maintenance_lasts_until_something_is_reported_after_it() -> None:
    """That it is up again is reported within the excluded time only."""
    story = Story().at("2026-11-01 00:00")
    story.record(published(terms_with(excluded=True)), started(), state("2026-11-01 00:00", "up"))
    story.record(announced("2026-11-12 00:00", "2026-11-12 10:00"))
    story.at("2026-11-10 00:00").record(state("2026-11-10 00:00", "down"))
    story.at("2026-11-12 05:00")
    assert story.record(state("2026-11-12 05:00", "up"), observed("2026-11-12 06:00")) == []
    assert story.at("2026-11-12 10:00").record(observed("2026-11-12 10:00")) == []
    emitted = story.at("2026-11-12 11:00").record(observed("2026-11-12 11:00"))
    assert credits(emitted) == [("outage/2026-11-10 00:00", "6.58", "6.58")]


def test_an_outage_ends_with_the_last_target_once_it_was_seen_down_until_then() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(started(), state("2026-11-01 00:00", "down"), changed("2026-11-04", targets=()))
    assert story.at("2026-11-03 23:00").record(observed("2026-11-03 23:00")) == []
    emitted = story.at("2026-11-04 01:00").record(observed("2026-11-04 01:00"))
    assert credits(emitted) == [("outage/2026-11-01 00:00", "9.86", "9.86")]


def test_the_calculation_shows_how_a_credit_was_computed() -> None:
    story = november(("2026-11-10 23:00", "2026-11-12 05:00"))
    (credit,) = granted(story.emitted)
    assert credit.calculation == {
        "rule": "started-day",
        "starts_at": "2026-11-10T22:00:00.000Z",
        "ends_at": "2026-11-12T04:00:00.000Z",
        "down_ms": instant("2026-11-12 05:00") - instant("2026-11-10 23:00"),
        "longer_than_ms": DAY,
        "days": [
            {"date": date(2026, 11, 10), "price": "1200.00", "term_days": 365},
            {"date": date(2026, 11, 11), "price": "1200.00", "term_days": 365},
        ],
        "exact": "480/73",
    }


def test_an_outage_that_continues_after_a_short_unmeasured_time_is_one_outage() -> None:
    """It seems to be over after 30 hours, but is down again within six. At its end it has 50 hours:
    three started days."""
    story = Story().at("2026-11-01 00:00")
    story.record(started(), state("2026-11-01 00:00", "up"))
    story.at("2026-11-10 10:00").record(state("2026-11-10 10:00", "down"))
    story.at("2026-11-11 16:00").record(state("2026-11-11 16:00", "unmeasured"))
    story.at("2026-11-11 19:00").record(state("2026-11-11 19:00", "down"), observed("2026-11-11 20:00"))
    story.at("2026-11-12 12:00").record(state("2026-11-12 12:00", "up"))
    assert [total for _, _, total in credits(story.emitted)] == ["6.58", "0.00", "9.86"]
