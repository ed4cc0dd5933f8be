"""A target as staff see it: how it is probed, its state, its uptime, and what each location found last."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from typing import Literal

from msgspec import Struct
from msgspec.structs import asdict, replace

from garant.client.status.targets import ExclusionResponse, UptimeStatus
from garant.errors import NotFound
from garant.events import Check, TargetConfigured, TargetDeclared
from garant.time import DAY, MINUTE, SECOND
from services.audit.figures.measured_outages import MeasuredOutage
from services.sla.projections.measures.timeline import Exclusion
from services.status import metrics
from services.status.page.content.config import ComponentConfig
from services.status.page.content.model import Component, Month
from services.status.page.history.component_history import (
    ComponentHistory,
    PageTime,
    page_time,
    refresh,
    refresh_month,
)
from services.status.page.history.projection import ConfiguredTarget, PageProjection
from services.status.page.history.target_history import TargetHistory
from services.status.page.history.target_outages import (
    CoveringMaintenance,
    find_covering_maintenance,
    outages_since,
)
from services.status.registry.targets.checks import has_checks
from services.status.registry.targets.latest_results import LatestResults, Results, find_ahead
from shared.clock import Clock
from shared.targets.checks import TRIAL_PREFIX

Source = Literal["console", "file"]
_ORDER = {UptimeStatus.DOWN: 0, UptimeStatus.UNMEASURED: 1, UptimeStatus.SILENT: 2, UptimeStatus.UP: 3}
_GONE_AFTER_MS = 31 * DAY
_PROBED_MS = 10 * MINUTE
"""After this long without a result, a target is assumed to be gone from the agents' configuration files."""


class TargetView(Struct, frozen=True):
    """A target's settings, state and latest results. `source` says where it is configured, and is None if it
    no longer is. `since` is when `status` began, and `as_of` is the time of the last report (both ms).
    A target that is down has an `outage`, and may have a `maintenance` that explains it."""

    target: str
    source: Source | None
    settings: TargetConfigured | TargetDeclared | None
    configured: ConfiguredTarget | None
    status: UptimeStatus
    since: int | None
    as_of: int | None
    results: Results
    outage: MeasuredOutage | None = None
    maintenance: CoveringMaintenance | None = None

    @property
    def name(self) -> str:
        return self.settings.name if self.settings else self.target

    @property
    def host(self) -> str | None:
        """The probed host. It is None if only the agents' file has it, or if the target has no checks."""
        return getattr(self.settings, "host", None) if has_checks(self.checks) else None

    @property
    def locations(self) -> list[str]:
        return list(self.settings.locations if self.settings else {one for one, _ in self.results})

    @property
    def checks(self) -> tuple[Check, ...]:
        return self.settings.checks if self.settings else ()


class TargetViews:
    """Builds staff's views of the targets' current state. Call it only from the projection's thread."""

    def __init__(self, projection: PageProjection, results: LatestResults, silent_after_ms: int) -> None:
        self._projection, self._results = projection, results
        self._silent_after_ms = silent_after_ms
        self._listed: tuple[object, list[TargetView]] = None, []

    def get(self, target: str, now_ms: int) -> TargetView:
        """Like `find`, but raises NotFound."""
        if (view := self.find(target, now_ms)) is None:
            raise NotFound(f"no target {target}; `garant target list` lists them")
        return view

    def find(self, target: str, now_ms: int) -> TargetView | None:
        state = self._projection.state
        history, configured = state.targets.get(target), state.configured.get(target)
        declared = state.declared.get(target)
        results = self._results.of(target) or self._results.of(TRIAL_PREFIX + target)
        if configured is None and declared is None and not results and not _is_known(history):
            return None
        source: Source | None = None
        is_probed = self._is_probed(declared, results, now_ms)
        if configured is not None and not (is_probed and _is_overruled(configured, declared)):
            source = "console"
        elif is_probed:
            source = "file"
        status, since, as_of = _state_of(history, now_ms - self._silent_after_ms)
        if (noticed_at := self._projection.ahead_since.get(target)) is not None:
            status, since, as_of = UptimeStatus.SILENT, noticed_at, noticed_at
        settings = configured.event if configured and source == "console" else declared
        view = TargetView(target, source, settings, configured, status, since, as_of, results)
        if history and status is UptimeStatus.DOWN:
            for outage in outages_since(history, now_ms, now_ms, state.terms, corrected=True)[-1:]:
                maintenance = find_covering_maintenance(history, outage, now_ms)
                view = replace(view, since=outage.starts_at, outage=outage, maintenance=maintenance)
        return view

    def list_targets(self, now_ms: int) -> list[TargetView]:
        """Returns the targets that are probed, or were in the last month. Those that are down come first, and
        each state is sorted by name. This is slow, so the result is cached for a second unless an event
        arrives."""
        state = self._projection.state
        version = now_ms // SECOND, sum(state.positions.values()), len(state.declared)
        if self._listed[0] == version:
            return self._listed[1]
        self._listed = version, self._list({**state.targets, **state.configured, **state.declared}, now_ms)
        return self._listed[1]

    def list_down(self, now_ms: int) -> list[TargetView]:
        """Like `list_targets`, but returns only targets that are down. It is fast however many are up."""
        return [
            one for one in self._list(self.perhaps_not_up(now_ms), now_ms) if one.status is UptimeStatus.DOWN
        ]

    def list_among(self, names: Iterable[str], now_ms: int) -> list[TargetView]:
        """Like `list_targets`, but only for the ids in `names`. It is fast however many targets there are."""
        state = self._projection.state
        known = (state.targets, state.configured, state.declared)
        return self._list({name for name in names if any(name in one for one in known)}, now_ms)

    def _list(self, names: Iterable[str], now_ms: int) -> list[TargetView]:
        found = (self.find(name, now_ms) for name in names)
        listed = (one for one in found if one and _is_listed(one, now_ms))
        return sorted(listed, key=lambda one: (_ORDER[one.status], one.name.casefold(), one.target))

    def perhaps_not_up(self, now_ms: int) -> list[str]:
        """Returns the ids of the targets not recently reported as up. It is fast even for thousands."""
        histories = self._projection.state.targets
        doubtful = self._projection.watch.list_doubtful(now_ms - self._silent_after_ms)
        doubtful.update(self._projection.ahead_since)
        return sorted(name for name in doubtful if name in histories and histories[name].timeline.states)

    def perhaps_unmeasured(self, now_ms: int) -> set[str]:
        """Returns the ids of all targets not in `surely_measured`. It is fast however many are up."""
        silent_before, histories = now_ms - self._silent_after_ms, self._projection.state.targets
        doubtful = self._projection.watch.list_doubtful(silent_before)
        unmeasured = {name for name in doubtful if not _is_measured(histories.get(name), silent_before)}
        return unmeasured.union(self._projection.ahead_since)

    def surely_measured(self, now_ms: int) -> list[str]:
        """Returns the ids of the targets recently reported as up or down. It is fast even for thousands."""
        silent_before, histories = now_ms - self._silent_after_ms, self._projection.state.targets
        measured = (name for name, one in histories.items() if _is_measured(one, silent_before))
        return [name for name in measured if name not in self._projection.ahead_since]

    async def watch_clock(self, on_change: Callable[[], None], clock: Clock) -> None:
        """Tracks targets whose results are dated in the future, as after a clock was set back. The SLA
        service silently ignores their new results until the clock passes the last probe time it has judged.
        Updates the projection's `ahead_since` and a gauge, until cancelled."""
        ahead: dict[str, int] = {}
        while True:
            now = clock()
            ahead = find_ahead(self._results.last_slots, ahead, now)
            if self._projection.note_ahead(ahead, now):
                on_change()
            probed = (slot for name, slot in ahead.items() if (view := self.find(name, now)) and view.source)
            metrics.MEASURED_AHEAD.set((max(probed, default=now) - now) / SECOND)
            await asyncio.sleep(2)

    def _is_probed(self, declared: TargetDeclared | None, results: Results, now_ms: int) -> bool:
        """Guesses whether agents still probe a target, because agents never report that they have stopped. A
        declared target counts as dropped once its locations have gone on reporting for a while without a
        result for this target."""
        last = max((one.slot for one in results.values()), default=0)
        if declared is None:
            return last > now_ms - _PROBED_MS
        known_until = max(last, declared.at, self._results.read_from)
        heard_at = max((self._results.locations.get(one, 0) for one in declared.locations), default=0)
        return heard_at - known_until < _PROBED_MS + 2 * declared.interval_s * SECOND

    def month(self, target: str, now_ms: int) -> Month | None:
        """The target's uptime in this month so far, counted as for credits."""
        component = self._component(target)
        if component.targets[0].timeline.counts:
            return next(iter(self.history(target, now_ms).months), None)
        return refresh_month(component, self._projection.state.terms, self._time(now_ms))

    def history(self, target: str, now_ms: int) -> Component:
        """The target's days, months and outages, as the status page would show them."""
        component = self._component(target)
        if component.targets[0].timeline.counts:
            component = self._projection.counted_targets.setdefault(target, component)
        if now_ms >= component.refresh_at:
            refresh(component, self._projection.state.terms, self._time(now_ms))
        assert component.component is not None  # noqa: S101 - refresh has set it
        return component.component

    def _component(self, target: str) -> ComponentHistory:
        config = ComponentConfig.model_construct(id=target, name={}, targets=(target,))
        return ComponentHistory(config, (self._projection.state.targets.get(target) or TargetHistory(),))

    def _time(self, now_ms: int) -> PageTime:
        return page_time(now_ms, self._projection.state.terms.zone, self._silent_after_ms)


def _is_listed(view: TargetView, now_ms: int) -> bool:
    if view.source == "console":
        return True
    if view.as_of is None:
        return view.source is not None
    return (view.source or view.settings) is not None and view.as_of > now_ms - _GONE_AFTER_MS


def _is_overruled(configured: ConfiguredTarget, declared: TargetDeclared | None) -> bool:
    """Whether the agents' files define a different target with this id, which agents then probe instead."""
    if declared is None or declared.at <= configured.at:
        return False
    fields = ("name", "interval_s", "checks", "locations", "confirm_down", "confirm_up")
    return any(getattr(configured.event, name) != getattr(declared, name) for name in fields)


def page_components(projection: PageProjection, target: str) -> Iterable[str]:
    return [one.id for one in projection.config.components if target in one.targets]


def _is_measured(history: TargetHistory | None, silent_before: int) -> bool:
    if history is None or not history.timeline.states:
        return False
    return history.timeline.states[-1] in ("up", "down") and history.timeline.through >= silent_before


def _is_known(history: TargetHistory | None) -> bool:
    return history is not None and bool(
        history.timeline.changed_at or history.timeline.corrections or history.timeline.counts
    )


def _state_of(
    history: TargetHistory | None, silent_before: int
) -> tuple[UptimeStatus, int | None, int | None]:
    """Returns the target's status, when that began, and when it was last reported (ms, None if never)."""
    if history is None or not history.timeline.changed_at:
        return UptimeStatus.SILENT, None, None
    timeline = history.timeline
    as_of, index = timeline.observed_until, len(timeline.states) - 1
    if as_of < silent_before:
        return UptimeStatus.SILENT, as_of, as_of
    while index and timeline.states[index - 1] == timeline.states[-1]:
        index -= 1
    return UptimeStatus(timeline.states[-1]), timeline.changed_at[index], as_of


def describe_exclusion(id: str, exclusion: Exclusion, warnings: Iterable[str] = ()) -> ExclusionResponse:
    """An exclusion as staff see it, with its author and all its subscriptions."""
    return ExclusionResponse.model_validate(asdict(exclusion) | {"exclusion": id, "warnings": [*warnings]})
