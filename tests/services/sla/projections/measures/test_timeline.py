"""A target's timeline: reported states, missing reports, short unmeasured time, corrections."""

from __future__ import annotations

import pytest

from garant.events import State
from services.sla.projections.measures.timeline import (
    NEVER,
    Timeline,
    TimelineState,
    add_correction,
    announce_maintenance,
    extend_observation,
    record_state,
    spans_between,
    steady_until,
)
from tests.services.sla.kit.story import (
    HOUR,
    Story,
    announced,
    close_month,
    corrected,
    credits,
    months,
    november,
    published,
    started,
    state,
    terms_with,
)

SIX_HOURS = 6 * HOUR


def line(*statements: tuple[int, State], through: int | None = None) -> Timeline:
    """A timeline of (hour, state); observed to the hour `through`."""
    found = Timeline()
    for hour, now in statements:
        record_state(found, hour * HOUR, now)
    if through is not None:
        extend_observation(found, through * HOUR)
    return found


def seen(timeline: Timeline, end: int = 24, bridge: int = 6) -> list[tuple[float, float, str]]:
    """Its stretches from hour 0 to hour `end`."""
    found = spans_between(timeline, 0, end * HOUR, lambda _: bridge * HOUR)
    return [(start / HOUR, until / HOUR, state.name.lower()) for start, until, state in found]


def corrects(timeline: Timeline, start: int, end: int, now: str, at: int) -> int:
    event = corrected(start * HOUR, end * HOUR, now, at=at * HOUR)
    return add_correction(timeline, event)


def test_a_state_holds_from_its_instant_to_the_next_one() -> None:
    assert seen(line((0, "up"), (2, "down"), (5, "up"), through=24)) == [
        (0, 2, "up"),
        (2, 5, "down"),
        (5, 24, "up"),
    ]


def test_states_count_in_the_order_of_their_instants() -> None:
    assert seen(line((5, "up"), (0, "up"), (2, "down"), through=24)) == [
        (0, 2, "up"),
        (2, 5, "down"),
        (5, 24, "up"),
    ]


def test_nothing_is_known_before_the_first_statement() -> None:
    assert seen(line((3, "down"), through=24)) == [(0, 3, "no_data"), (3, 24, "down")]


def test_nothing_is_known_after_what_was_observed() -> None:
    assert seen(line((0, "up"), through=10)) == [(0, 10, "up"), (10, 24, "no_data")]


def test_without_reports_after_downtime_the_outage_has_not_ended() -> None:
    assert seen(line((0, "down"), through=10)) == [(0, 10, "down"), (10, 24, "no_data_since_down")]


@pytest.mark.parametrize(("hours", "bridged"), [(1, True), (6, True), (7, False)])
def test_a_silence_with_downtime_on_both_sides_is_bridged_up_to_six_hours(hours: int, bridged: bool) -> None:
    timeline = line((0, "down"), (2, "unmeasured"), (2 + hours, "down"), through=24)
    assert (seen(timeline) == [(0, 24, "down")]) is bridged


@pytest.mark.parametrize(
    "timeline",
    [
        line((0, "up"), (2, "unmeasured"), (4, "down"), through=24),
        line((0, "down"), (2, "unmeasured"), (4, "up"), through=24),
        line((0, "up"), (2, "unmeasured"), (4, "up"), through=24),
        line((2, "unmeasured"), (4, "down"), through=24),
        line((0, "down"), (2, "unmeasured"), through=4),
    ],
    ids=["up before", "up after", "up both", "nothing before", "nothing after"],
)
def test_a_silence_without_downtime_on_both_sides_stays_unmeasured(timeline: Timeline) -> None:
    assert (2, 4, "unmeasured") in seen(timeline)


def test_unmeasured_time_reported_in_two_parts_counts_as_one() -> None:
    emitted: list[tuple[int, State]] = [(0, "down"), (1, "unmeasured"), (4, "unmeasured")]
    assert seen(line(*emitted, (7, "down"), through=24)) == [(0, 24, "down")]
    assert seen(line(*emitted, (8, "down"), through=24)) == [
        (0, 1, "down"),
        (1, 8, "unmeasured"),
        (8, 24, "down"),
    ]


def test_a_bridge_reaches_over_the_edges_of_what_is_asked_for() -> None:
    timeline = line((0, "down"), (2, "unmeasured"), (4, "unmeasured"), (7, "down"), (9, "up"), through=24)
    whole = seen(timeline, 10)
    for start in range(9):
        for end in range(start + 1, 10):
            part = spans_between(timeline, start * HOUR, end * HOUR, lambda _: SIX_HOURS)
            assert {state for _, _, state in part} == {TimelineState.DOWN}, (start, end)
    assert whole == [(0, 9, "down"), (9, 10, "up")]


def test_a_state_not_yet_observed_is_no_side_of_a_bridge() -> None:
    timeline = line((0, "down"), (2, "unmeasured"), (4, "down"))
    assert seen(timeline, 5) == [(0, 2, "down"), (2, 4, "unmeasured"), (4, 5, "no_data_since_down")]
    assert extend_observation(timeline, 5 * HOUR) == 2 * HOUR
    assert seen(timeline, 5) == [(0, 5, "down")]


def test_a_target_is_steady_once_observed_after_all_that_happened_and_until_the_next_maintenance() -> None:
    now = 9 * HOUR
    assert steady_until(line((0, "up"), (5, "down"), through=5), now) == now
    timeline = line((0, "up"), (5, "down"), through=6)
    assert steady_until(timeline, now) == NEVER
    announce_maintenance(timeline, announced(12 * HOUR, 13 * HOUR))
    assert steady_until(timeline, now) == 12 * HOUR
    announce_maintenance(timeline, announced(4 * HOUR, 6 * HOUR, name="M-2"))
    assert steady_until(timeline, now) == now
    extend_observation(timeline, 7 * HOUR)
    assert steady_until(timeline, now) == 12 * HOUR
    add_correction(timeline, corrected(2 * HOUR, 7 * HOUR, "up"))
    assert steady_until(timeline, now) == now


def test_corrections_overrule() -> None:
    timeline = line((0, "up"), (2, "down"), (9, "up"), through=24)
    corrects(timeline, 1, 3, "up", at=30)
    corrects(timeline, 5, 6, "unmeasured", at=31)
    corrects(timeline, 20, 21, "down", at=32)
    assert seen(timeline) == [
        (0, 3, "up"),
        (3, 5, "down"),
        (5, 6, "unmeasured"),
        (6, 9, "down"),
        (9, 20, "up"),
        (20, 21, "down"),
        (21, 24, "up"),
    ]


def test_of_overlapping_corrections_the_one_with_the_later_at_counts() -> None:
    """In whatever order they are recorded: a correction of a correction."""
    for order in ((30, 31), (31, 30)):
        timeline = line((0, "up"), through=24)
        for at in order:
            corrects(timeline, 2, 8 if at == 30 else 5, "down" if at == 30 else "up", at=at)
        assert seen(timeline, 9) == [(0, 5, "up"), (5, 8, "down"), (8, 9, "up")]


def test_of_two_corrections_of_one_at_the_later_one_counts() -> None:
    timeline = line((0, "up"), through=24)
    corrects(timeline, 2, 8, "down", at=30)
    corrects(timeline, 3, 4, "unmeasured", at=30)
    assert seen(timeline, 5) == [(0, 2, "up"), (2, 3, "down"), (3, 4, "unmeasured"), (4, 5, "down")]


def test_the_bridge_comes_before_corrections() -> None:
    """What a correction makes down is no side of a bridge; what it makes unmeasured is not bridged."""
    timeline = line((0, "up"), (2, "unmeasured"), (4, "down"), through=24)
    corrects(timeline, 0, 2, "down", at=30)
    assert (2, 4, "unmeasured") in seen(timeline)
    bridged = line((0, "down"), (2, "unmeasured"), (4, "down"), through=24)
    corrects(bridged, 1, 3, "unmeasured", at=30)
    assert seen(bridged, 5) == [(0, 1, "down"), (1, 3, "unmeasured"), (3, 5, "down")]


def test_an_empty_correction_changes_nothing() -> None:
    story = november()
    assert story.record(corrected("2026-11-10 10:00", "2026-11-10 10:00", "down")) == []
    assert months(close_month(story))[0].down_ms == 0


@pytest.mark.parametrize(
    ("silent_from", "down_hours"), [("2026-11-09 23:00", 24 + 4), ("2026-11-10 00:00", 24 + 2)]
)
def test_the_bridge_is_that_of_the_terms_on_the_first_date_of_the_silence(
    silent_from: str, down_hours: int
) -> None:
    """Three silent hours that begin under a bridge of six are bridged, two under a bridge of one are not."""
    story = Story().at("2026-10-01 00:00")
    story.record(published(terms_with(), "long", "2026-01-01"))
    story.record(published(terms_with(bridge_hours=1), "short", "2026-11-10"))
    story.record(started())
    story.at("2026-11-09 00:00").record(state("2026-11-09 00:00", "down"))
    story.at("2026-11-10 09:00").record(
        state(silent_from, "unmeasured"), state("2026-11-10 02:00", "down"), state("2026-11-10 04:00", "up")
    )
    (month,) = months(close_month(story))
    assert month.down_ms == down_hours * HOUR


def test_an_outage_that_is_recorded_late_earns_its_credit_then() -> None:
    """Results were spooled for two days: the states have times of their own, the credit comes now."""
    story = Story().at("2026-11-01 00:00")
    story.record(started(), state("2026-11-01 00:00", "up"))
    story.at("2026-11-14 00:00")
    assert story.record(state("2026-11-10 00:00", "down")) == []
    assert credits(story.record(state("2026-11-12 00:00", "up"))) == [
        ("outage/2026-11-10 00:00", "6.58", "6.58")
    ]


def test_of_two_statements_for_one_instant_the_later_one_counts() -> None:
    assert seen(line((0, "down"), (0, "up"), through=24)) == [(0, 24, "up")]


def test_a_target_is_observed_at_least_until_its_latest_change() -> None:
    """Observed to hour 1 only; the state at hour 4 shows that the target was observed until then."""
    assert seen(line((0, "down"), (4, "up"), through=1)) == [(0, 4, "down"), (4, 24, "no_data")]
