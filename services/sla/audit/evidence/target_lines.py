"""What the journal says about an account's targets, cut to the time in which the account had them."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from services.sla.audit.evidence.account_history import AccountHistory, Line
from services.sla.audit.journal import Journal
from services.sla.projections.availability import SubscriptionView, target_periods
from services.sla.projections.spans import merge_overlaps
from services.sla.projections.subscriptions import SubscriptionHistory
from services.sla.projections.timeline import NEVER, Timeline, TimelineState, spans_between
from shared import events
from shared.events.codec import decode_entry_with_event
from shared.time import Instant

Spans = list[tuple[int, int]]

CORRECTED = "Corrected by a person"
IMPORTED = "Imported from a former monitor"
"""In the place of a correction's reason, which staff write for one another."""


def target_lines(
    journal: Journal,
    own: AccountHistory,
    subscriptions: Sequence[SubscriptionHistory],
    names: Mapping[str, str],
) -> list[Line]:
    """The events about the targets of `subscriptions`, each under its name in `names`, in no order. Raises
    the errors of `journal`."""
    history = own.history
    targets = _Targets(own, _times_in_service(own, subscriptions), names)
    recorded_at = 0
    for record in journal.read_partition(history.partition):
        if record.offset > history.position:
            break
        if concludes := record.offset in own.conclusions:
            targets.write_observations()
        if (entry := decode_entry_with_event(record.value or b"")) is None:
            continue
        recorded_at = max(recorded_at, entry.recorded_at)
        if record.offset not in own.ignored:
            targets.add(Line(recorded_at, record.offset, entry.event))
        if concludes:
            targets.write_observations()
    return targets.finish()


def _times_in_service(own: AccountHistory, subscriptions: Iterable[SubscriptionHistory]) -> dict[str, Spans]:
    """By target, the times that the results depend on, as history stands now: a target that was assigned by
    mistake and taken away again has none."""
    times: dict[str, Spans] = {}
    for subscription in subscriptions:
        view = SubscriptionView(subscription, own.history.targets, own.history.terms, {})
        for start, end, targets in target_periods(view, view.window_start, view.window_end):
            for target in targets:
                times.setdefault(target, []).append(_with_bridges(view, view.timeline(target), start, end))
    return {target: merge_overlaps(spans) for target, spans in times.items()}


def _with_bridges(view: SubscriptionView, timeline: Timeline, start: int, end: int) -> tuple[int, int]:
    """Unmeasured time across an edge counts as down only with the downtime on its other side."""
    reported = Timeline(timeline.changed_at, timeline.states, timeline.through)
    changed_at, states = timeline.changed_at, timeline.states

    def bridge_at(at: int) -> tuple[int, int]:
        first = last = bisect_right(changed_at, at) - 1
        if first < 0 or states[first] != "unmeasured":
            return start, end
        if spans_between(reported, at, at + 1, view.bridge_ms)[0][2] is not TimelineState.DOWN:
            return start, end
        while states[first - 1] == "unmeasured":
            first -= 1
        while states[last] == "unmeasured":
            last += 1
        return changed_at[first] - 1, changed_at[last] + 1

    return min(start, bridge_at(start)[0]), max(end, bridge_at(end - 1)[1])


class _Targets:
    """Collects the lines. Of the hourly observations, only the last before something depends on it is one."""

    def __init__(self, own: AccountHistory, times: dict[str, Spans], names: Mapping[str, str]) -> None:
        self._history, self._times, self._names = own.history, times, names
        self._lines: list[Line] = []
        self._through: dict[str, int] = {}
        self._unwritten: dict[str, Line] = {}
        """The entry that has last extended `_through`."""
        self._not_up: set[str] = set()
        self._maintenance: dict[tuple[str, str], list[Line]] = {}
        """The last announcement, and its cancellations."""
        self._first_states: dict[tuple[str, int], Line] = {}
        """By target and the beginning of a time, the change that was in force then."""

    def add(self, line: Line) -> None:
        event = line.event
        if isinstance(event, events.TargetsObserved):
            for target in self._times.keys() & event.targets:
                self._observe(line, target, event.through)
        elif getattr(event, "target", None) not in self._times:
            return
        elif isinstance(event, events.TargetObserved):
            self._observe(line, event.target, event.through)
        elif isinstance(event, events.TargetStateChanged):
            self._change_state(line, event)
        elif isinstance(event, events.DowntimeCorrected):
            self._correct(line, event)
        elif isinstance(event, events.MaintenanceAnnounced):
            is_own = any(self._parts(event.target, event.starts_at, event.ends_at))
            self._maintenance[event.target, event.maintenance] = [line] if is_own else []
        elif isinstance(event, events.MaintenanceCancelled):
            announced = self._maintenance[event.target, event.maintenance]
            announced += [line] if announced else []

    def write_observations(self, targets: Iterable[str] | None = None) -> None:
        """Writes how far these targets, or all, have been observed."""
        together: dict[tuple[int, int, int], list[str]] = {}
        for target in list(self._unwritten if targets is None else targets):
            if (line := self._unwritten.pop(target, None)) is not None:
                key = line.recorded_at, line.offset, self._through[target]
                together.setdefault(key, []).append(self._names[target])
        for (recorded_at, offset, through), names in together.items():
            event = events.TargetsObserved(tuple(sorted(names)), Instant(through))
            self._lines.append(Line(recorded_at, offset, event))

    def finish(self) -> list[Line]:
        self.write_observations()
        for number, lines in enumerate(filter(None, self._maintenance.values()), 1):
            for line in lines:
                assert isinstance(line.event, events.MaintenanceAnnounced | events.MaintenanceCancelled)  # noqa: S101
                target = self._names[line.event.target]
                event = replace(line.event, target=target, maintenance=f"maintenance-{number}")
                self._lines.append(line._replace(event=event))
        return [*self._first_states.values(), *self._lines]

    def _parts(self, target: str, start: int, end: int) -> Iterator[tuple[int, int]]:
        parts = ((max(start, since), min(end, until)) for since, until in self._times[target])
        return (part for part in parts if part[0] < part[1])

    def _observe(self, line: Line, target: str, through: int) -> None:
        through = max((end for _, end in self._parts(target, -NEVER, through)), default=-NEVER)
        if through > self._through.get(target, -NEVER):
            self._through[target], self._unwritten[target] = through, line

    def _change_state(self, line: Line, event: events.TargetStateChanged) -> None:
        target, name = event.target, self._names[event.target]
        if any(self._parts(target, event.at, event.at + 1)):
            if event.at >= self._through.get(target, -NEVER):  # it says as much as the observation
                self._through[target] = event.at
                self._unwritten.pop(target, None)
            self._write(line, replace(event, target=name, because=()))
            (self._not_up.discard if event.state == "up" else self._not_up.add)(target)
        else:
            self._observe(line, target, event.at)
        timeline = self._history.targets[target]
        following = bisect_right(timeline.changed_at, event.at)
        until = timeline.changed_at[following] if following < len(timeline.changed_at) else NEVER
        for start, _ in self._times[target]:
            if event.at < start < until:
                at = Instant(min(start, timeline.observed_until))
                if at == start or event.state == "down":  # an outage without an end goes on in silence
                    recorded_at = min(max(line.recorded_at, at), self._history.recorded_at)
                    first = events.TargetStateChanged(name, at, event.state, at, ())
                    self._first_states[target, start] = Line(recorded_at, line.offset, first)

    def _correct(self, line: Line, event: events.DowntimeCorrected) -> None:
        reason = IMPORTED if event.imported else CORRECTED
        public = replace(event, target=self._names[event.target], reason=reason, author="")
        for start, end in self._parts(event.target, event.starts_at, event.ends_at):
            self._write(line, replace(public, starts_at=Instant(start), ends_at=Instant(end)))

    def _write(self, line: Line, event: events.Event) -> None:
        self.write_observations(self._not_up)  # or their outage would seem to have paused
        self._lines.append(line._replace(event=event))
