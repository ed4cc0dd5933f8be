"""Keeps the gauges about targets and customers' figures up to date, for Prometheus' alerts.

What an instance does not know for sure has no series: the rules then believe another instance, or keep what
they knew.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from prometheus_client import Gauge

from services.sla.figures.replica import JournalReplica
from services.sla.projections.timeline import NEVER, Timeline
from services.status import metrics
from services.status.consumer import EventConsumer
from services.status.history.projection import PageProjection
from services.status.site import Condition
from services.status.targets.target_view import TargetViews
from shared.database import Clock

Series = Mapping[tuple[str, ...], float]
"""The values of a gauge, by the values of its labels."""

_EVERY_S = 5.0
_TARGETS_AT_ONCE = 500


async def keep_gauges(
    consumer: EventConsumer,
    projection: PageProjection,
    views: TargetViews,
    replica: JournalReplica,
    clock: Clock,
) -> None:
    """Runs until it is cancelled."""
    targets: Series = {}
    while True:
        is_known = consumer.caught_up and not consumer.problems()
        found = await targets_not_up(projection, views, clock()) if is_known else {}
        targets = _replace_series(metrics.TARGET_SINCE, targets, found)
        metrics.TARGETS_KNOWN.set(is_known)
        metrics.FIGURES_AVAILABLE.set(replica.problem is None)
        await asyncio.sleep(_EVERY_S)


async def targets_not_up(projection: PageProjection, views: TargetViews, now_ms: int) -> Series:
    """Since when (s) each has its state. Those that are up are left out: thousands of series would hold up
    the public page at each scrape."""
    found: dict[tuple[str, ...], float] = {}
    state = projection.state
    for number, name in enumerate(views.perhaps_not_up(now_ms), 1):
        if number % _TARGETS_AT_ONCE == 0:
            await asyncio.sleep(0)
        view = views.find(name, now_ms)
        if view is None or view.since is None or view.condition is Condition.UP:
            continue
        # The last state of a removed target stands for a while. One that no agent has ever named is
        # reported by another producer.
        is_gone = view.settings is not None or name in state.removed or view.condition is Condition.SILENT
        if view.source is None and is_gone:
            continue
        is_planned = view.condition is Condition.DOWN and _in_maintenance(
            state.targets[name].timeline, now_ms
        )
        found[name, "maintenance" if is_planned else view.condition.value] = view.since / 1_000
    return found


def _in_maintenance(timeline: Timeline, now_ms: int) -> bool:
    return any(
        one.starts_at <= now_ms < min(one.ends_at, NEVER if one.cancelled_at is None else one.cancelled_at)
        for one in timeline.maintenance.values()
    )


def _replace_series(gauge: Gauge, old: Series, new: Series) -> Series:
    for labels in old.keys() - new.keys():
        gauge.remove(*labels)
    for labels, value in new.items():
        if old.get(labels) != value:
            gauge.labels(*labels).set(value)
    return new
