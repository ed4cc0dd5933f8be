"""What the status service tells Prometheus of targets and budgets."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from garant.events import (
    MaintenanceAnnounced,
    MaintenanceCancelled,
    TargetConfigured,
    TargetDeclared,
)
from garant.terms import BUILT_IN_OUTAGE
from garant.time import DAY, HOUR, MINUTE, Instant
from services.audit.budgets.budget_book import BudgetBook
from services.audit.replay.replica import JournalReplica
from services.status import metrics
from services.status.gauges import budget_series, keep_gauges, targets_not_up
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.target_view import TargetViews
from shared.settings import KafkaSettings
from shared.topics import PROBE_TARGETS
from tests.kit.waiting import until
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import Story, instant, observed, started, state
from tests.services.status.kit.gauges import CHECKS, NOON, changed
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage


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


def test_a_target_is_not_down_within_its_maintenance_and_five_minutes_after() -> None:
    starts_at = Instant(NOON - MINUTE)
    announced = MaintenanceAnnounced("app", "M-1", starts_at, Instant(NOON + HOUR), Instant(NOON - 9 * DAY))
    page = ProjectedPage({"shop": ["app"]}).record(announced, changed("app", "down"))
    states = [name for minutes in (10, 64, 65) for _, name in exported(page, minutes)]
    assert states == ["maintenance", "maintenance", "down"]
    page.record(MaintenanceCancelled("app", "M-1", Instant(NOON + 20 * MINUTE)))
    assert exported(page, 25) == {("app", "down"): 0}
    page.record(MaintenanceCancelled("app", "M-1", Instant(NOON - 2 * MINUTE)))
    assert exported(page, 11) == {("app", "down"): 0}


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


async def test_an_instance_that_loses_kafka_names_no_target(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("services.status.gauges._EVERY_S", 0.01)
    projection = ProjectedPage({"shop": ["app"]}).record(changed("app", "down")).projection
    results = LatestResults(KafkaSettings(), lambda: NOON, projection.note_declaration)
    views, problems = TargetViews(projection, results, SILENT_AFTER), []
    consumer: Any = SimpleNamespace(caught_up=True, problems=lambda: problems)
    task = asyncio.create_task(
        keep_gauges(consumer, projection, views, BudgetBook(JournalReplica()), lambda: NOON)
    )

    def scraped() -> tuple[float | None, float | None]:
        value, down = metrics.REGISTRY.get_sample_value, {"target": "app", "state": "down"}
        return value("garant_status_targets_known"), value(
            "garant_status_target_state_since_timestamp_seconds", down
        )

    await until(lambda: scraped() == (1, NOON / 1_000))
    problems.append("Kafka does not answer")
    await until(lambda: scraped() == (0, None))
    task.cancel()


def test_budgets_and_outages_have_a_series_for_each_cause_and_none_for_a_customer() -> None:
    """Of November's 216 minutes, "app" has used 203, and "db" has been down for 10."""
    story = Story().at("2026-11-01 00:00")
    targets = ("app", "app", "db", "db", "mail")
    story.record(*(started(f"S-{n}", f"A-{n}", [target]) for n, target in enumerate(targets)))
    story.observe("2026-11-01 00:00", "2026-11-20 12:00", ("2026-11-03 10:00", "2026-11-03 13:23"))
    story.record(*(state("2026-11-01 00:00", "up", target) for target in ("db", "mail")))
    story.record(state("2026-11-20 11:50", "down", "db"), observed("2026-11-20 12:00", "mail"))
    book = BudgetBook(replica_of(story))
    book.update(story.now)
    found = budget_series(book.groups())
    assert found[metrics.BUDGETS] == {("under-half",): 3, ("half",): 0, ("nine-tenths",): 2, ("missed",): 0}
    assert found[metrics.BUDGET_USED] == {("app",): 0.93}
    credited_at = instant("2026-11-20 11:50") + BUILT_IN_OUTAGE.longer_than_hours * HOUR + 1
    assert found[metrics.OUTAGE_CREDIT_AT] == {("db",): credited_at / 1_000}
    assert not any(budget_series(None).values())
