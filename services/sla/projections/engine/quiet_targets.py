"""Skips the recomputation of credits for quiet targets, which are targets whose state is not changing.

Every hour, an event reports that each target was observed for another hour. For most targets this only
extends the current state. No month and no credit can change then, so nothing has to be recomputed.
"""

from __future__ import annotations

import heapq
from bisect import bisect_right
from collections.abc import Iterable, Sequence

from services.sla.projections.engine.timeline_store import TargetGroup, TimelineStore
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.standing_windows import time_in_windows
from services.sla.projections.measures.timeline import NEVER, Timeline, steady_until
from services.sla.projections.promises.uptime import closed_until
from shared import calendar

_MAX_GROUPS = 256
"""The maximum number of `TargetGroup` objects to cache.

Each group represents the list of targets in one `TargetsObserved` event. The same lists normally recur every
hour, but a producer that varies its lists must not fill the memory.
"""


class QuietTargets:
    """The targets for which the hourly `TargetsObserved` event cannot change any month or credit."""

    def __init__(self, timelines: TimelineStore) -> None:
        self._timelines = timelines
        self._names: set[str] = set()
        self._limits: list[tuple[int, str]] = []
        """A heap of (instant in ms, target): when each target stops being quiet even if no event arrives."""
        self._groups: dict[str, TargetGroup] = {}
        """Lets one assignment update all quiet targets of a `TargetsObserved` event. It caches a
        `TargetGroup` for each event's list of targets, keyed by the list's first target."""

    def add(self, target: str, until: int) -> None:
        """Marks `target` as quiet until the instant `until` (ms). Until then, `TargetsObserved` events for
        the target cause no recomputation of credits."""
        self._names.add(target)
        if until < NEVER:
            heapq.heappush(self._limits, (until, target))

    def remove(self, targets: Iterable[str]) -> None:
        """Marks `targets` as no longer quiet, so that the next report about each target is checked for its
        effect on months and credits."""
        for target in self._names.intersection(targets):
            self._names.remove(target)
            self._timelines.separate(target)

    def observe(self, targets: Sequence[str], through: int, now: int) -> Sequence[str]:
        """Handles a report that `targets` were observed up to `through` (ms).

        For quiet targets, whose credits the report cannot change, only `through` is recorded. Returns the
        other targets, which the caller must process.
        """
        while self._limits and self._limits[0][0] <= now:
            self.remove([heapq.heappop(self._limits)[1]])
        if through > now or not targets:
            return targets
        group = self._groups.get(targets[0])
        if group is None or (group.targets is not targets and group.targets != targets):
            if len(self._groups) >= _MAX_GROUPS:
                self._groups.clear()
            group = self._groups[targets[0]] = TargetGroup.of(targets)
        apart = group.apart
        if not self._timelines.extend_group(group, apart and apart & self._names, through):
            return targets
        return tuple(filter(apart.__contains__, targets)) if apart else ()


def unaffected_until(view: SubscriptionView, target: str, now: int) -> int:
    """Returns how long `target` stays quiet, as an instant (ms). Until then, `TargetsObserved` events for it
    cannot change a month or a credit.

    Returns `now` if the next event can, for example if an outage has ended and nothing was observed since.
    """
    timeline = view.timeline(target)
    until = _steady_until(view, timeline, now)
    if until <= now:
        return now
    if view.window_end <= timeline.through:
        return NEVER
    if view.window_end <= now or (closed_until(view) or -NEVER) > timeline.through:
        return now
    targets = view.subscription.targets
    index = max(bisect_right(targets.days, calendar.local_date(now, view.zone)) - 1, 0)
    if index and calendar.day_start(targets.days[index], view.zone) >= timeline.through:
        return now
    if index + 1 < len(targets.days):
        until = min(until, calendar.day_start(targets.days[index + 1], view.zone))
    others = [name for name in targets.values[index] if name != target and name in view.targets]
    if others and target in targets.values[index]:
        if timeline.states[-1] == "down":
            return now  # further downtime can merge with outages of the other targets
        until = min(until, *(_steady_until(view, view.timeline(name), now) for name in others))
    return min(until, view.subscription.uptime_due or NEVER)


def _steady_until(view: SubscriptionView, timeline: Timeline, now: int) -> int:
    until, weeks = steady_until(timeline, now), view.uses.windows
    if until > now and weeks and time_in_windows(weeks, timeline.through - 1, timeline.through, view.zone):
        return now  # an outage that ended in a weekly window is credited only after the window
    return until
