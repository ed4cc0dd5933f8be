"""Keeps the gauges about targets and error budgets up to date, for Prometheus' alerts.

An instance exports no series for a value that it is unsure of. The alert rules then use another instance's
value, or keep their last state.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence

from prometheus_client import Gauge

from garant.client.status.targets import UptimeStatus
from garant.errors import Unavailable
from services.audit.budgets.budget_book import BudgetBook
from services.audit.budgets.budgets import BudgetGroup
from services.sla.projections.measures.timeline import NEVER
from services.status import metrics
from services.status.page.history.consumer import EventConsumer
from services.status.page.history.projection import PageProjection
from services.status.registry.targets.target_view import TargetViews
from services.status.runtime.pauses import with_pauses
from shared.clock import Clock

Series = Mapping[tuple[str, ...], float]
"""A gauge's values, keyed by label values."""

_EVERY_S = 5.0


async def keep_gauges(
    consumer: EventConsumer,
    projection: PageProjection,
    views: TargetViews,
    book: BudgetBook,
    clock: Clock,
) -> None:
    """Updates the gauges of targets and budgets every few seconds, until the task is cancelled."""
    shown: dict[Gauge, Series] = {}
    counted: Sequence[BudgetGroup] | None = None
    while True:
        is_known = consumer.caught_up and not consumer.problems()
        found = await targets_not_up(projection, views, clock()) if is_known else {}
        _replace_series(shown, metrics.TARGET_SINCE, found)
        metrics.TARGETS_KNOWN.set(is_known)
        try:
            groups = book.groups()
        except Unavailable:
            groups = None
        if groups is not counted:
            for gauge, series in (await asyncio.to_thread(budget_series, groups)).items():
                _replace_series(shown, gauge, series)
        counted = groups
        metrics.FIGURES_AVAILABLE.set(groups is not None)
        await asyncio.sleep(_EVERY_S)


async def targets_not_up(projection: PageProjection, views: TargetViews, now_ms: int) -> Series:
    """The start of each target's current state (Unix time, s), by target and state. Targets that are up are
    left out, because thousands of series would slow the public page at each scrape."""
    found: dict[tuple[str, ...], float] = {}
    state = projection.state
    async for name in with_pauses(views.perhaps_not_up(now_ms)):
        view = views.find(name, now_ms)
        if view is None or view.since is None or view.status is UptimeStatus.UP:
            continue
        # A removed target keeps its last state for a while. A target that no agent has ever named is reported
        # by another producer.
        is_gone = view.settings is not None or name in state.removed or view.status is UptimeStatus.SILENT
        if view.source is None and is_gone:
            continue
        is_planned = view.maintenance is not None and not view.maintenance.overrunning
        found[name, "maintenance" if is_planned else view.status.value] = view.since / 1_000
    return found


def budget_series(groups: Sequence[BudgetGroup] | None) -> Mapping[Gauge, Series]:
    """The budget gauges' series, by cause and never by customer. They are empty if `groups` is None."""
    counts = dict.fromkeys(() if groups is None else ("under-half", "half", "nine-tenths", "missed"), 0)
    used: dict[tuple[str, ...], float] = {}
    credit_at: dict[tuple[str, ...], float] = {}
    for group in groups or ():
        budget, percent = group.time_budget, group.time_budget.used_percent
        band = "nine-tenths" if percent >= 90 else "half" if percent >= 50 else "under-half"
        counts["missed" if budget.is_missed else band] += len(group.payers)
        if group.cause is None:
            continue
        cause = (group.cause,)
        if percent >= 50:
            used[cause] = max(used.get(cause, 0), percent / 100)
        if group.is_down and budget.earns_credit_at is not None:
            credit_at[cause] = min(credit_at.get(cause, NEVER), budget.earns_credit_at / 1_000)
    bands: Series = {(name,): count for name, count in counts.items()}
    return {metrics.BUDGETS: bands, metrics.BUDGET_USED: used, metrics.OUTAGE_CREDIT_AT: credit_at}


def _replace_series(shown: dict[Gauge, Series], gauge: Gauge, new: Series) -> None:
    old, shown[gauge] = shown.get(gauge, {}), new
    for labels in old.keys() - new.keys():
        gauge.remove(*labels)
    for labels, value in new.items():
        if old.get(labels) != value:
            gauge.labels(*labels).set(value)
