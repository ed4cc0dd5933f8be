"""Excluded time of a target, where the terms of the month exclude it."""

from __future__ import annotations

import pytest

from garant.events import Event, MonthClosed
from tests.services.sla.kit.story import (
    HOUR,
    Story,
    announced,
    close_month,
    credits,
    instant,
    maintenance_cancelled,
    months,
    november,
    observed,
    published,
    started,
    state,
    terms_with,
)

STARTS, ENDS = "2026-11-10 00:00", "2026-11-10 08:00"
WHOLE = 8 * HOUR


def month_with(*events: Event, excluded: bool = True, notice_hours: int = 48) -> MonthClosed:
    """November under terms that exclude maintenance, down during all of it."""
    story = november((STARTS, ENDS), terms=terms_with(excluded=excluded, notice_hours=notice_hours))
    story.record(*events)
    (month,) = months(close_month(story))
    return month


def test_announced_maintenance_is_excluded_where_the_terms_exclude_it() -> None:
    month = month_with(announced(STARTS, ENDS))
    assert (month.excluded_ms, month.down_ms, month.met) == (WHOLE, 0, True)


def test_maintenance_is_downtime_where_the_terms_do_not_exclude_it() -> None:
    """The default: the page promises no such thing as excluded maintenance."""
    month = month_with(announced(STARTS, ENDS), excluded=False)
    assert (month.excluded_ms, month.down_ms, month.met) == (0, WHOLE, False)


@pytest.mark.parametrize(("early_ms", "excluded"), [(0, WHOLE), (1, WHOLE), (-1, 0)])
def test_maintenance_must_be_announced_48_hours_before_its_start(early_ms: int, excluded: int) -> None:
    emitted = instant("2026-11-08 00:00") - early_ms
    assert month_with(announced(STARTS, ENDS, emitted)).excluded_ms == excluded


def test_cancelled_before_its_start_it_excludes_nothing() -> None:
    month = month_with(announced(STARTS, ENDS), maintenance_cancelled("2026-11-09 23:00"))
    assert (month.excluded_ms, month.down_ms) == (0, WHOLE)


def test_cancelled_later_it_ends_then() -> None:
    assert (
        month_with(announced(STARTS, ENDS), maintenance_cancelled("2026-11-10 03:00")).excluded_ms == 3 * HOUR
    )
    assert month_with(announced(STARTS, ENDS), maintenance_cancelled("2026-11-10 09:00")).excluded_ms == WHOLE


def test_of_two_cancellations_the_earlier_counts() -> None:
    recorded = (
        announced(STARTS, ENDS),
        maintenance_cancelled("2026-11-10 05:00"),
        maintenance_cancelled("2026-11-10 02:00"),
    )
    assert month_with(*recorded).excluded_ms == 2 * HOUR
    assert month_with(recorded[0], recorded[2], recorded[1]).excluded_ms == 2 * HOUR


def test_announced_again_under_the_same_id_the_new_announcement_counts() -> None:
    month = month_with(announced(STARTS, ENDS), announced("2026-11-10 02:00", "2026-11-10 05:00"))
    assert (month.excluded_ms, month.down_ms) == (3 * HOUR, 5 * HOUR)


def test_overlapping_maintenance_is_excluded_once() -> None:
    month = month_with(
        announced(STARTS, "2026-11-10 05:00"),
        announced("2026-11-10 03:00", "2026-11-10 06:00", name="M-2"),
        announced("2026-11-10 06:00", "2026-11-10 07:00", name="M-3"),
        announced("2026-11-10 01:00", "2026-11-10 02:00", name="M-4"),
    )
    assert (month.excluded_ms, month.down_ms) == (7 * HOUR, HOUR)


def test_excluded_time_counts_whether_the_target_was_down_or_up_or_unmeasured() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(published(terms_with(excluded=True)), started(), state("2026-11-01 00:00", "up"))
    story.record(announced(STARTS, ENDS))
    story.record(state("2026-11-10 02:00", "down"), state("2026-11-10 04:00", "unmeasured"))
    story.record(state("2026-11-10 10:00", "up"))
    story.at("2026-12-01 00:00").record(observed("2026-12-01 00:00"))
    (month,) = months(close_month(story))
    assert (month.excluded_ms, month.down_ms, month.unmeasured_ms) == (WHOLE, 0, 2 * HOUR)


def test_each_months_terms_apply_to_maintenance_over_the_months_end() -> None:
    """December's terms exclude it, November's do not."""
    story = Story().at("2026-10-01 00:00")
    story.record(published(terms_with(), "november", "2026-01-01"))
    story.record(published(terms_with(excluded=True), "december", "2026-12-01"), started())
    story.record(announced("2026-11-30 20:00", "2026-12-01 02:00"))
    story.observe("2026-11-01 00:00", "2026-12-02 00:00", ("2026-11-30 20:00", "2026-12-01 03:00"))
    story.pass_time("2027-01-01 06:00")
    november_, december = months(story.emitted)
    assert (november_.excluded_ms, november_.down_ms) == (0, 4 * HOUR)
    assert (december.excluded_ms, december.down_ms) == (2 * HOUR, HOUR)


def test_maintenance_announced_after_the_close_restates_the_month() -> None:
    """Announced in time, but recorded late."""
    story = november((STARTS, ENDS), terms=terms_with(excluded=True))
    assert credits(close_month(story)) == [("uptime/2026-11", "3.29", "3.29")]
    emitted = story.record(announced(STARTS, ENDS, "2026-11-01 00:00"))
    assert (months(emitted)[0].revision, months(emitted)[0].excluded_ms) == (2, WHOLE)
    assert credits(emitted) == [("uptime/2026-11", "-3.29", "0.00")]
    emitted = story.record(maintenance_cancelled("2026-11-09 00:00"))
    assert credits(emitted) == [("uptime/2026-11", "3.29", "3.29")]


def test_maintenance_is_that_of_its_target() -> None:
    """The other target of the subscription is down in it: down. Up: excluded."""
    story = Story().at("2026-11-01 00:00")
    story.record(published(terms_with(excluded=True)), started(targets=("app", "db")))
    story.record(announced(STARTS, ENDS, target="db"))
    for target, outage in (("app", ("2026-11-10 02:00", "2026-11-10 05:00")), ("db", (STARTS, ENDS))):
        story.record(state("2026-11-01 00:00", "up", target))
        story.record(state(outage[0], "down", target), state(outage[1], "up", target))
        story.record(observed("2026-12-01 00:00", target))
    (month,) = months(close_month(story))
    assert (month.down_ms, month.excluded_ms, month.unmeasured_ms) == (3 * HOUR, 5 * HOUR, 0)


def test_a_cancellation_is_about_the_announcement_before_it() -> None:
    month = month_with(
        announced(STARTS, ENDS), maintenance_cancelled("2026-11-02 00:00"), announced(STARTS, ENDS)
    )
    assert month.excluded_ms == WHOLE
