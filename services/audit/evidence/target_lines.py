"""Selects the events about an account's targets for its evidence file, limited to the "times in service": the
periods in which the account had each target. A newer evidence file keeps all lines of an older one. A
backdated subscription can add lines about the past."""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from heapq import merge
from itertools import count
from typing import NamedTuple

from msgspec.structs import replace

from garant import events
from garant.events.codec import decode_entry, decode_entry_with_event
from garant.events.origin import ORIGIN
from garant.time import HOUR, Instant
from services.audit.evidence.account_history import AccountHistory, Line, StatedLine, replay_contracts
from services.audit.evidence.account_lines import plans_by_version
from services.audit.evidence.edge_states import EdgeStates
from services.sla.late_facts.facts import ProbeWatch
from services.sla.late_facts.service_times import extend_times
from services.sla.projections.measures.credit_amounts import clip, cut_out
from services.sla.projections.measures.exclusions import ExclusionEvent
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from services.sla.projections.measures.timeline import NEVER, add_correction
from services.sla.runtime.journal import Journal
from shared.locations.monitors import MONITOR_CHECK, find_lone_monitors

Spans = list[tuple[int, int]]
_Maintenance = events.MaintenanceAnnounced | events.MaintenanceCancelled

CORRECTED = "Corrected by a person"
IMPORTED = "Imported from a former monitor"
"""A correction's reason is internal to staff, so the evidence file shows this text or `CORRECTED` instead."""


class _Version(NamedTuple):
    """Each target's times in service, as they were known right after the event `cause`."""

    cause: Line
    times: dict[str, Spans]
    bridge_ms: int
    """The longest gap in the measurements that any terms count as down."""
    by_requests: bool = False
    """Whether any of the account's terms measure by requests. If not, its file has no request counts. Such an
    account must not learn the vendor's traffic."""
    subscriptions: frozenset[str] = frozenset()


def target_lines(
    journal: Journal,
    own: AccountHistory,
    subscriptions: Sequence[SubscriptionHistory],
    names: Mapping[str, str],
) -> list[Line]:
    """Returns the events about the targets of `subscriptions`, with the targets renamed by `names`. Lines are
    in order only within one journal entry. Raises the errors of `journal`."""
    versions = list(_times_in_service(own, {one.subscription for one in subscriptions}))
    targets = _Targets(versions, names)
    for line in merge(_read_lines(journal, own), (one.cause for one in versions), key=lambda line: line[:2]):
        if concludes := line.offset in own.conclusions:
            targets.write_observations()
        targets.add(line)
        if concludes:
            targets.write_observations()
    return targets.finish()


def _read_lines(journal: Journal, own: AccountHistory) -> Iterator[Line]:
    """Yields every entry of the partition. A rejected or duplicate entry becomes a mere clock advance.

    A correction that is part of a batch is yielded at the entry where the whole batch took effect. The
    evidence file has only some of the batch, so a replay of the file could not work out that entry itself.
    """
    recorded_at, watch = 0, ProbeWatch()
    for record in journal.read_partition(own.history.partition):
        if record.offset > own.history.position:
            break
        entry = decode_entry_with_event(record.value or b"")
        recorded_at = max(recorded_at, (entry or decode_entry(record.value or b"")).recorded_at)
        event = events.ClockAdvanced() if entry is None or record.offset in own.ignored else entry.event
        kind = StatedLine if watch.is_stated(event, record.headers.get(ORIGIN)) else Line
        for one in own.released.get(record.offset, (event,)):
            yield kind(recorded_at, record.offset, one)


def _times_in_service(own: AccountHistory, subscriptions: set[str]) -> Iterator[_Version]:
    times: dict[str, Spans] = {}
    for line, then in replay_contracts(own):
        own_now = (one for one in then.subscriptions if one.subscription in subscriptions)
        times = extend_times(times, line.recorded_at, own_now, then.history.terms)
        bridge_hours = max(one.terms.bridge_hours for one in then.history.terms.since(date.min))
        by_requests = any(
            uptime.measure == "requests"
            for number, plans in plans_by_version([then]).items()
            for plan in plans
            if (uptime := then.history.terms.numbered(number).for_plan(plan).terms.uptime)
        )
        yield _Version(line, times, bridge_hours * HOUR, by_requests, frozenset(then.history.subscriptions))


class _Targets:
    """Collects the evidence file's lines about targets. Hourly observations are written only as needed."""

    def __init__(self, versions: Iterable[_Version], names: Mapping[str, str]) -> None:
        self._versions = deque([_Version(Line(0, -1, events.ClockAdvanced()), {}, 0), *versions])
        """When the account had each target: first as known at the current journal entry, then as known after
        each later contract change. An event goes into the evidence file if any version covers it."""
        self._names = names
        self._by_requests = any(one.by_requests for one in self._versions)
        self._visible = self._merge_versions()
        self._states = {target: EdgeStates() for target in names}
        self._next_start = NEVER
        self._lines: list[Line] = []
        self._through: dict[tuple[str, type[Line]], int] = {}
        self._unwritten: dict[tuple[str, type[Line]], Line] = {}
        """For each target, the entry with its latest observation, until that is written to the file."""
        edges = {
            at for one in self._versions for spans in one.times.values() for span in spans for at in span
        }
        self._turns = sorted({*edges, NEVER})
        """The instants (ms) at which an outage may end, for example because the account gives up a target.
        Once a target is observed up to such an instant, that observation must be written to the file."""
        self._is_needed = False
        """Whether the pending observations must be written now, as they may end or prolong an outage."""
        self._announced: set[tuple[str, str]] = set()
        """The target name and id of each maintenance whose last announcement is shown in the file."""
        self._unshown: dict[tuple[str, str], list[events.Event]] = {}
        """The events of each maintenance since it was last shown in the file."""
        self._is_corrected = False
        self._excluded: dict[tuple[str, str, tuple[int, int]], events.DowntimeExcluded | None] = {}
        """Each exclusion as this account sees it, by target, exclusion id and entry of `_versions`."""
        self._shown_since: dict[tuple[str, str, str], tuple[int, ...]] = {}
        """A sort key for each maintenance and exclusion, to number them in order of first appearance."""

    def add(self, line: Line) -> None:
        event, public = line.event, list[events.Event]()
        self._is_corrected |= isinstance(event, events.RulesCorrected)
        if len(self._versions) > 1 and line is self._versions[1].cause:
            self.write_observations()
            self._versions.popleft()
            self._visible = self._merge_versions()
        elif isinstance(event, events.TargetsObserved) and (observed := self._names.keys() & event.targets):
            for target in sorted(observed):
                self._observe(line, target, event.through)
        elif isinstance(event, events.TargetObserved) and event.target in self._names:
            self._observe(line, event.target, event.through)
        elif isinstance(event, events.TargetStateChanged) and event.target in self._names:
            public += self._change_state(line, event)
        elif isinstance(event, events.DowntimeCorrected) and event.target in self._names:
            public += self._correct(event)
        elif isinstance(event, _Maintenance) and event.target in self._names:
            public += self._maintain(line, event)
        elif isinstance(event, ExclusionEvent) and event.target in self._names:
            public += self._exclude(line, event)
        elif isinstance(event, events.RequestsCounted) and event.target in self._names:
            public += self._count(event)
        elif line.recorded_at < self._next_start:
            return
        self._write_edges(line)
        if public or self._is_needed:
            self.write_observations()
        if public:
            self._lines += [line._replace(event=one) for one in public]
            for name in {"at", "starts_at", "ends_at"}.intersection(event.__struct_fields__):
                insort(self._turns, getattr(event, name))

    def write_observations(self) -> None:
        """Adds lines for the unwritten observations, which say up to when each target was observed."""
        together: dict[tuple[type[Line], int, int, int], list[str]] = {}
        for (target, kind), line in self._unwritten.items():
            key = kind, line.recorded_at, line.offset, self._through[target, kind]
            together.setdefault(key, []).append(self._names[target])
        for (kind, recorded_at, offset, through), names in together.items():
            event = events.TargetsObserved(tuple(sorted(names)), Instant(through))
            self._lines.append(kind(recorded_at, offset, event))
        self._unwritten, self._is_needed = {}, False

    def finish(self) -> list[Line]:
        self.write_observations()
        in_order = sorted(self._shown_since, key=self._shown_since.__getitem__)
        counters = {"maintenance": count(1), "exclusion": count(1)}
        ids = {key: f"{key[0]}-{next(counters[key[0]])}" for key in in_order}
        for index, line in enumerate(self._lines):
            if isinstance(event := line.event, _Maintenance | ExclusionEvent):
                kind = "maintenance" if isinstance(event, _Maintenance) else "exclusion"
                event = replace(event, **{kind: ids[kind, event.target, getattr(event, kind)]})
                self._lines[index] = line._replace(event=event)
        return self._lines

    def _merge_versions(self) -> dict[str, Spans]:
        return {
            target: merge_overlaps(span for one in self._versions for span in one.times.get(target, ()))
            for target in self._names
        }

    def _observe(self, line: Line, target: str, through: int) -> None:
        self._states[target].report(through, None, isinstance(line, StatedLine))
        through = max((end for _, end in clip(self._visible[target], -NEVER, through)), default=-NEVER)
        if through > (before := self._through.get((target, type(line)), -NEVER)):
            self._through[target, type(line)], self._unwritten[target, type(line)] = through, line
            was_down = "down" in self._states[target].timeline.states[-1:]
            self._is_needed |= was_down or self._turns[bisect_left(self._turns, before)] <= through

    def _change_state(self, line: Line, event: events.TargetStateChanged) -> Iterator[events.Event]:
        target, at = event.target, event.at
        in_service = bool(clip(self._versions[0].times.get(target, []), at, at + 1))
        self._states[target].report(at, event.state, isinstance(line, StatedLine), in_service)
        if clip(self._visible[target], at, at + 1):
            # Name the monitors that alone saw an outage, but no checks: those describe the vendor's servers.
            votes = event.because if find_lone_monitors(event.because) else ()
            because = tuple(dict.fromkeys(replace(vote, check=MONITOR_CHECK) for vote in votes))
            yield replace(event, target=self._names[target], because=because)
        else:
            self._observe(line, target, at)

    def _write_edges(self, line: Line) -> None:
        """Adds lines for states that began outside the account's time in service but affect its results (see
        `EdgeStates`). Only what was known at `line` is used, so later events never alter these lines."""
        times = {target: spans for target, spans in self._versions[0].times.items() if spans}
        known = [(self._states[target].timeline.known_until, spans[0][0]) for target, spans in times.items()]
        # Missing results can only prolong an outage, and none exists until a time in service has some data.
        now = max((max(until, line.recorded_at) for until, start in known if until >= start), default=-NEVER)
        for target, spans in times.items():
            for at, state, is_stated in self._states[target].missing(spans, now, self._versions[0].bridge_ms):
                event = events.TargetStateChanged(self._names[target], Instant(at), state, Instant(at), ())
                self._lines.append((StatedLine if is_stated else Line)(line.recorded_at, line.offset, event))
        starts = (start for spans in times.values() for start, _ in spans if start > line.recorded_at)
        self._next_start = min(starts, default=NEVER)

    def _correct(self, event: events.DowntimeCorrected) -> Iterator[events.Event]:
        """Yields the parts of a correction that fall in the account's time with the target, anonymised. If a
        later contract change extends that time, the newly covered parts are yielded separately."""
        add_correction(self._states[event.target].timeline, event)
        reason = IMPORTED if event.imported else CORRECTED
        public = replace(event, target=self._names[event.target], reason=reason, author="", batch=None)
        hidden: Spans = [(event.starts_at, event.ends_at)]
        for _, times, *_ in self._versions:
            for since, until in times.get(event.target, ()):
                for start, end in clip(hidden, since, until):
                    yield replace(public, starts_at=Instant(start), ends_at=Instant(end))
                hidden = cut_out(hidden, since, until)

    def _count(self, event: events.RequestsCounted) -> Iterator[events.Event]:
        """Yields the request count if the account may see it. The count is kept whole even if the account had
        the target for only part of its interval, because split counts would be rounded differently."""
        if self._by_requests and clip(self._visible[event.target], event.since, event.until):
            yield replace(event, target=self._names[event.target])

    def _maintain(self, line: Line, event: _Maintenance) -> Iterator[events.Event]:
        """Yields a maintenance event if the account has the target in the new or the replaced time window.
        Under the corrected rules all events of such a maintenance count, so none of them is left out."""
        key = self._names[event.target], event.maintenance
        was_visible = key in self._announced
        if isinstance(event, events.MaintenanceAnnounced):
            if not self._is_corrected:
                self._announced.discard(key)
            for cause, times, *_ in self._versions:
                if clip(times.get(event.target, []), event.starts_at, event.ends_at):
                    self._note_shown(("maintenance", *key), line, cause)
                    self._announced.add(key)
        self._unshown.setdefault(key, []).append(replace(event, target=key[0]))
        if was_visible or key in self._announced:
            yield from self._unshown.pop(key)[0 if self._is_corrected else -1 :]

    def _exclude(self, line: Line, event: ExclusionEvent) -> Iterator[events.Event]:
        """Yields the exclusion as this account should see it. An exclusion that was changed to cover only
        other customers is yielded as a withdrawal. If a later contract change, such as a new subscription,
        widens the exclusion's effect on the account, the wider version follows and replaces the first."""
        target, new, is_written = self._names[event.target], None, False
        for version in self._versions:
            key = target, event.exclusion, version.cause[:2]
            old = new if is_written else self._excluded.get(key)
            if isinstance(event, events.DowntimeExcluded):
                own = event.subscriptions and tuple(sorted(version.subscriptions & {*event.subscriptions}))
                if own != () and clip(version.times.get(event.target, []), event.starts_at, event.ends_at):
                    self._note_shown(("exclusion", target, event.exclusion), line, version.cause)
                    new = replace(event, target=target, author="", subscriptions=own)
            self._excluded[key] = new
            if new != (old and replace(old, at=event.at)):
                is_written = True
                yield new or events.ExclusionWithdrawn(event.exclusion, target, "", event.at)

    def _note_shown(self, key: tuple[str, str, str], line: Line, cause: Line) -> None:
        since = (*max(cause[:2], line[:2]), line.offset)
        self._shown_since[key] = min(since, self._shown_since.get(key, since))
