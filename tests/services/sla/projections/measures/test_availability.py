"""A subscription is down if any of its targets is, else excluded, else unmeasured, else up."""

from __future__ import annotations

import pytest

from garant.events import State
from tests.services.sla.kit.story import (
    HOUR,
    Story,
    changed,
    close_month,
    corrected,
    credits,
    lasting,
    months,
    observed,
    started,
    state,
)


def two(app: State | None, db: State | None) -> str:
    """What a subscription to two targets in these states is, None: without reports."""
    story = Story().at("2026-11-01 00:00")
    story.record(started(targets=("app", "db")))
    for target, now in (("app", app), ("db", db)):
        if now is not None:
            story.record(state("2026-11-01 00:00", now, target), observed("2026-12-01 00:00", target))
    (month,) = months(close_month(story))
    found = {"down": month.down_ms, "unmeasured": month.unmeasured_ms}
    return next((name for name, ms in found.items() if ms), "up")


@pytest.mark.parametrize(
    ("app", "db", "expected"),
    [
        ("up", "up", "up"),
        ("up", "down", "down"),
        ("down", "up", "down"),
        ("down", "down", "down"),
        ("down", "unmeasured", "down"),
        ("up", "unmeasured", "unmeasured"),
        ("unmeasured", "unmeasured", "unmeasured"),
        ("up", None, "unmeasured"),
        ("down", None, "down"),
        (None, None, "unmeasured"),
    ],
)
def test_any_target_down_is_down_any_unmeasured_is_unmeasured(
    app: State | None, db: State | None, expected: str
) -> None:
    assert two(app, db) == expected


def test_overlapping_outages_of_several_targets_are_one() -> None:
    """Fourteen hours of each, four of them together: one outage of 24 hours, and one millisecond more."""
    for more, earned in ((0, []), (1, [("outage/2026-11-10 00:00", "6.58", "6.58")])):
        story = Story().at("2026-11-01 00:00")
        story.record(started(targets=("app", "db")), state("2026-11-01 00:00", "up", "db"))
        story.record(observed("2026-12-01 00:00", "db"))
        story.observe("2026-11-01 00:00", "2026-12-01 00:00", lasting("2026-11-10 00:00", 14 * HOUR))
        start, end = lasting("2026-11-10 10:00", 14 * HOUR + more)
        emitted = story.record(state(end, "up", "db"), state(start, "down", "db"))
        assert credits(emitted) == earned
        (month,) = months(close_month(story))
        assert (month.down_ms, month.unmeasured_ms) == (24 * HOUR + more, 0)


def test_a_target_named_twice_counts_once() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(started(targets=("app", "app")))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", lasting("2026-11-10 10:00", HOUR))
    assert months(close_month(story))[0].down_ms == HOUR


def test_a_shared_target_concerns_every_subscription_by_account_then_subscription() -> None:
    story = Story().at("2026-11-01 00:00")
    for subscription, account in (("S-2", "A-2"), ("S-9", "A-1"), ("S-3", "A-2"), ("S-1", "A-3")):
        story.record(started(subscription, account))
    emitted = story.observe("2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-10 00:00", "2026-11-12 00:00"))
    emitted += close_month(story)
    order = [("A-1", "S-9"), ("A-2", "S-2"), ("A-2", "S-3"), ("A-3", "S-1")]
    assert [(one.account, one.subscription) for one in emitted] == order * 2  # type: ignore[union-attr]


def test_subscriptions_with_windows_of_their_own_see_their_own_part_of_a_shared_target() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(
        started("S-1"), started("S-2", starts_on="2026-11-11"), started("S-3", targets=("app", "db"))
    )
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-10 00:00", "2026-11-12 00:00"))
    story.record(corrected("2026-11-10 00:00", "2026-11-12 12:00", "down"))
    assert [(month.window_ms // HOUR, month.down_ms // HOUR) for month in months(close_month(story))] == [
        (720, 60),
        (480, 36),
        (720, 60),
    ]


def test_targets_change_on_their_date() -> None:
    """An outage of each target over midnight of 15 November, when one replaces the other."""
    story = Story().at("2026-11-01 00:00")
    story.record(started(), changed("2026-11-15", targets=("db",)))
    for target, start, end in (("app", 22, 3), ("db", 20, 1)):
        story.record(state("2026-11-01 00:00", "up", target), observed("2026-12-01 00:00", target))
        story.record(state(f"2026-11-15 0{end}:00", "up", target))
        story.record(state(f"2026-11-14 {start}:00", "down", target))
    assert months(close_month(story))[0].down_ms == 3 * HOUR
