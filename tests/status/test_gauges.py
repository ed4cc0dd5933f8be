"""What the status service tells Prometheus of targets."""

from __future__ import annotations

import asyncio
from typing import Any

from services.status.gauges import targets_not_up
from services.status.targets.latest_results import LatestResults
from services.status.targets.target_view import TargetViews
from shared.events import (
    Check,
    MaintenanceAnnounced,
    MaintenanceCancelled,
    State,
    TargetConfigured,
    TargetDeclared,
    TargetStateChanged,
)
from shared.settings import KafkaSettings
from shared.time import DAY, HOUR, MINUTE, Instant
from shared.topics import PROBE_TARGETS
from tests.sla.story import instant
from tests.status.projected_page import SILENT_AFTER, ProjectedPage

NOON = instant("2026-11-10 12:00")
CHECKS = (Check("icmp", True),)


def changed(target: str, state: State, minutes: int = 0) -> TargetStateChanged:
    at = Instant(NOON + minutes * MINUTE)
    return TargetStateChanged(target, at, state, at, ())


def configured(target: str) -> TargetConfigured:
    return TargetConfigured(target, target, "a.example", 60, CHECKS, ("zurich",), 2, 2, "anna")


def exported(page: ProjectedPage, minutes: int, **heard_at: int) -> Any:
    """The series so many minutes after noon, each with the minute since which it holds."""
    results = LatestResults(KafkaSettings(), lambda: NOON, page.projection.note_declaration)
    results.locations |= heard_at
    views = TargetViews(page.projection, results, SILENT_AFTER)
    found = asyncio.run(targets_not_up(page.projection, views, NOON + minutes * MINUTE))
    return {labels: (since * 1_000 - NOON) / MINUTE for labels, since in found.items()}


def test_only_targets_that_are_not_up_have_a_series_private_ones_too() -> None:
    page = ProjectedPage({"shop": ["public"]})
    page.record(changed("public", "up"), changed("private", "down", 1), changed("dark", "unmeasured", 2))
    page.record(changed("private", "down", 3))
    assert exported(page, 5) == {("private", "down"): 1, ("dark", "unmeasured"): 2}
    page.record(changed("private", "up", 6), changed("dark", "up", 6))
    assert exported(page, 7) == {}


def test_a_target_is_not_down_within_its_maintenance() -> None:
    starts_at = Instant(NOON + 10 * MINUTE)
    announced = MaintenanceAnnounced("app", "M-1", starts_at, Instant(NOON + HOUR), Instant(NOON - 9 * DAY))
    page = ProjectedPage({"shop": ["app"]}).record(announced, changed("app", "down"))
    states = [state for minutes in (9, 10, 59, 60) for _, state in exported(page, minutes)]
    assert states == ["down", "maintenance", "maintenance", "down"]
    page.record(MaintenanceCancelled("app", "M-1", Instant(NOON + 20 * MINUTE)))
    assert exported(page, 20) == {("app", "down"): 0}


def test_a_target_without_reports_is_silent_while_it_should_be_probed() -> None:
    page = ProjectedPage({"shop": ["app"]})
    page.record(configured("app"), changed("app", "up"), changed("forgotten", "down"))
    assert exported(page, 91) == {("app", "silent"): 0}


def test_a_target_that_is_removed_while_down_has_no_series() -> None:
    page = ProjectedPage({"shop": ["app"]})
    page.record(configured("app"), changed("app", "down"), changed("in-a-file", "down"))
    page.projection.note_declaration(TargetDeclared("in-a-file", "F", 60, CHECKS, ("zurich",), 2, 2, NOON))
    assert set(exported(page, 1, zurich=NOON + MINUTE)) == {("app", "down"), ("in-a-file", "down")}
    page.projection.apply(PROBE_TARGETS, 0, 1, b"", (), NOON + MINUTE, b"app")
    assert exported(page, 20, zurich=NOON + 20 * MINUTE) == {}
