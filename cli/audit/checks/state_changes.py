"""Compares the changes of state on uptime.changes with a replay of the probe results that are kept.

An event names the probe result that caused it, so the two are compared result by result. The events are read
first, so that the results that are read afterwards include every event's cause.
"""

from __future__ import annotations

import zlib
from collections import Counter, deque
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, takewhile

import msgspec
from msgspec import Struct

from cli.archive.topic_source import TopicSource
from cli.audit.checks.findings import Difference, Findings, differing_fields
from cli.audit.checks.published_changes import (
    PublishedChange,
    PublishedChanges,
    describe_change,
    read_changes,
    targets_of,
    unexpected_change,
)
from cli.audit.checks.uptime_replay import UptimeReplay
from garant.events import ProbeResults, TargetDeclared, TargetsObserved, TargetStateChanged
from garant.events.codec import Undecodable, decode_probe_event, encode
from garant.time import DAY, format_instant, plausible_instant
from services.audit.replay.partition_replay import useful_processes
from services.audit.replay.worker_processes import run_tasks
from services.sla.projections.states.quorum import QuorumPolicy
from services.sla.projections.states.state_codec import STATE_VERSION, decode_states
from services.sla.projections.states.uptime_projection import UptimeEvent
from shared.kafka.blocking_reader import Record
from shared.kafka.permissions import PermissionMissing
from shared.locales.plurals import counted
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES, UPTIME_STATE

_CHANGE, _HOUR = TargetStateChanged.__name__, TargetsObserved.__name__
_NO_POLICIES: tuple[Mapping[str, QuorumPolicy], int] = {}, -1


class _Result(Struct):
    """One partition's findings. `compared` and `left_out` count events by type, once for each target."""

    differences: list[Difference] = []
    stated: list[tuple[int, str]] = []
    results: int = 0
    compared: Counter[str] = msgspec.field(default_factory=Counter)
    left_out: Counter[str] = msgspec.field(default_factory=Counter)
    is_whole: bool = True
    exact_since: int | None = None
    """For a replay that lacks earlier probe results: when (ms) it first knew any target's state for certain.
    None if that never happened, or if the replay began at the partition's first record."""
    has_snapshot: bool = True


def compare_states(
    source: TopicSource, settled_ms: int, since_ms: int | None = None, processes: int | None = None
) -> Findings:
    """Compares uptime.changes with a replay of the probe results (from `since_ms` on, if given). Results from
    `settled_ms` on are too recent for their events to count as missing. Errors of `source` propagate."""
    ranges = source.ranges(PROBE_RESULTS)
    starts = {} if since_ms is None else source.offsets_since(PROBE_RESULTS, since_ms)
    tasks, records = [], 0
    for partition, changes in source.ranges(UPTIME_CHANGES).items():
        kept = ranges.get(partition, [range(0)])
        if not (changes[-1].stop or kept[-1].stop):
            continue
        start = 0 if since_ms is None else starts.get(partition, kept[-1].stop)
        records += sum(max(one.stop - max(one.start, start), 0) for one in kept)
        is_late = max(start, kept[-1].start) > 0
        tasks.append(partial(_compare_partition, source, partition, start, is_late, settled_ms))
    done = run_tasks(tasks, processes or useful_processes(len(tasks), records), (__name__,))
    by_partition = {number: result for number, result in done if result is not None}
    results = [by_partition[number] for number in sorted(by_partition)]
    compared = sum((one.compared for one in results), Counter[str]())
    probed = counted(sum(one.results for one in results), "probe result")
    findings = Findings(
        differences=[each for one in results for each in one.differences],
        compared=[f"{_count(compared)} on {UPTIME_CHANGES.name} with a replay of {probed}"],
        stated=[line for _, line in sorted(each for one in results for each in one.stated)],
    )
    if not all(one.is_whole for one in results):
        findings.left_out.append(_explain_edge(results, source, since_ms))
    return findings


def _count(events: Counter[str]) -> str:
    changes = counted(events[_CHANGE], "change of state", "changes of state")
    return f"{changes} and {counted(events[_HOUR], 'observed hour')}"


def _explain_edge(results: Sequence[_Result], source: TopicSource, since_ms: int | None) -> str:
    times = [one.exact_since for one in results if one.exact_since is not None]
    if since_ms is not None:
        why = "--probe-days leaves out the earlier probe results"
    elif source.archived_at is None:
        why = f"Kafka keeps probe results for {(PROBE_RESULTS.kept_ms or 0) // DAY} days (--archive has more)"
    else:
        why = "the archive lacks earlier probe results"
    since = f"begins at {format_instant(plausible_instant(max(times)))}" if times else "could not begin"
    without = (
        "" if all(one.has_snapshot for one in results) else f", and {UPTIME_STATE.name} or a declaration"
    )
    return (
        f"{_count(sum((one.left_out for one in results), Counter[str]()))} on {UPTIME_CHANGES.name}: {why}, "
        f"and a replay needs some hours of them{without} to know a target's state. The comparison {since}."
    )


def _compare_partition(
    source: TopicSource, partition: int, start: int, is_late: bool, settled_ms: int
) -> Iterator[_Result]:
    published = read_changes(source.read_partition(UPTIME_CHANGES, partition))
    comparison = _Comparison(partition, published, settled_ms)
    # Read the snapshot before the end offsets, so that the results include all of its target declarations.
    declared = _read_policies(source, partition) if is_late else _NO_POLICIES
    kept = source.ranges(PROBE_RESULTS).get(partition, [range(0)])
    for one in kept:
        offsets = range(min(max(one.start, start), one.stop), one.stop)
        comparison.pass_over(offsets.start)
        if offsets:
            _compare_range(source, comparison, offsets, *(declared if one is kept[-1] else _NO_POLICIES))
    yield comparison.finish()


def _compare_range(
    source: TopicSource,
    comparison: _Comparison,
    offsets: range,
    policies: Mapping[str, QuorumPolicy],
    position: int,
) -> None:
    partition, replay = comparison.partition, UptimeReplay()
    records = takewhile(
        lambda one: one.offset < offsets.stop, source.read_partition(PROBE_RESULTS, partition, offsets.start)
    )
    head = next(records, None)
    first = offsets.start
    if head is not None and head.offset > first and source.archived_at is None:
        # Either a transaction's marker came first, or Kafka has deleted more just now.
        first = max(first, min(source.ranges(PROBE_RESULTS)[partition][0].start, head.offset))
    if first > 0:
        comparison.pass_over(first)
        if position < first - 1:
            policies, position = _NO_POLICIES
            comparison.result.has_snapshot = False
        replay.begin_late(head.timestamp_ms if head else 0, comparison.first_causes, policies, position)
    for record in records if head is None else chain([head], records):
        comparison.compare(replay, record)
    comparison.end_range(replay, offsets.stop)


def _read_policies(source: TopicSource, partition: int) -> tuple[Mapping[str, QuorumPolicy], int]:
    """Returns each target's quorum policy in the last snapshot, and the snapshot's offset. The offset is -1
    if no snapshot can be read."""
    try:
        snapshot = source.read_snapshot(UPTIME_STATE, partition)
        if snapshot is None or snapshot.version != STATE_VERSION:
            return _NO_POLICIES
        states, _ = decode_states(zlib.decompress(snapshot.data))
    except PermissionMissing, zlib.error, msgspec.DecodeError:
        return _NO_POLICIES
    return {target: state.policy for target, state in states.items()}, snapshot.position


class _Comparison:
    """Compares one partition's published events with a replay, one probe result at a time."""

    def __init__(self, partition: int, published: PublishedChanges, settled_ms: int) -> None:
        self.partition = partition
        self.first_causes = published.first_causes
        self.result = _Result(published.differences, published.stated)
        self._waiting = deque(sorted(published.by_cause.items()))
        self._endings = published.endings
        self._settled_ms = settled_ms
        self._end = 0
        self._compared: Counter[tuple[str, str]] = Counter()
        self._differences: dict[str, list[Difference]] = {}
        """The differences found so far, keyed by target."""

    def pass_over(self, offset: int) -> None:
        """Skips the results before `offset`, and counts their events as not compared."""
        if offset > self._end:
            self._end, self.result.is_whole = offset, False
        for _, published in self._take_before(offset):
            for _, event in published:
                self.result.left_out[type(event).__name__] += len(targets_of(event))

    def compare(self, replay: UptimeReplay, record: Record) -> None:
        """Applies the next record of probe.results, and compares the events that it causes."""
        self.end_range(replay, record.offset)
        try:
            event = decode_probe_event(record.value or b"")
        except Undecodable:
            return
        if not isinstance(event, TargetDeclared):
            self.result.results += len(event.results) if isinstance(event, ProbeResults) else 1
        elif replay.refutes_policy(record.offset, event) and event.target in self._differences:
            del self._differences[event.target]
            for name in (_CHANGE, _HOUR):  # another policy may explain the differences
                self.result.left_out[name] += self._compared.pop((event.target, name), 0)
        caused = replay.apply(record.offset, event, record.timestamp_ms)
        published = [one for _, each in self._take_before(record.offset + 1) for one in each]
        if caused or published:
            missing = self._match(replay, published, caused)
            if record.timestamp_ms < self._settled_ms:
                where = f"missing-state:{PROBE_RESULTS.name}/{self.partition}/{record.offset}"
                for target, one in missing:
                    self._note(target, Difference("missing-state", where, describe_change(one, target)))
            replay.converge(caused, record.timestamp_ms)
            is_first = self.result.exact_since is None and not self.result.is_whole
            if is_first and any(replay.is_exact(target) for one in caused for target in targets_of(one)):
                self.result.exact_since = record.timestamp_ms

    def end_range(self, replay: UptimeReplay, offset: int) -> None:
        """Notes that every probe result before `offset` has been replayed. Reports the unmatched events that
        name one of these results as their cause, unless the replay is unsure of the target's state."""
        self._end = offset
        if self._waiting and self._waiting[0][0] < offset:
            for _, published in self._take_before(offset):
                self._match(replay, published, ())

    def finish(self) -> _Result:
        """Returns the result, with one difference for each record, however many targets it is about."""
        result = self.result
        for cause, published in self._waiting:
            detail = f"there is no {PROBE_RESULTS.name}/{self.partition}/{cause}, which is its origin"
            for offset, event in published:
                result.differences.append(
                    unexpected_change(self.partition, offset, describe_change(event), detail)
                )
        by_id: dict[str, Difference] = {}
        for difference in chain(result.differences, *self._differences.values()):
            by_id.setdefault(difference.id, difference)
        result.differences = list(by_id.values())
        for (_, name), number in self._compared.items():
            result.compared[name] += number
        return result

    def _take_before(self, offset: int) -> Iterator[tuple[int, list[PublishedChange]]]:
        while self._waiting and self._waiting[0][0] < offset:
            yield self._waiting.popleft()

    def _match(
        self, replay: UptimeReplay, published: Sequence[PublishedChange], caused: Sequence[UptimeEvent]
    ) -> list[tuple[str, UptimeEvent]]:
        """Records a difference for each `published` event that is not among the replay's events, `caused`.
        Returns (target, event) for the replay's events that were not published. An event can cover several
        targets. Targets whose state the replay does not know for certain are skipped."""
        ended = {name for offset, event in published if offset in self._endings for name in targets_of(event)}
        expected = {
            (target, _claim(event)): event
            for event in (*caused, *replay.end_measuring(ended))
            for target in targets_of(event)
            if replay.is_exact(target)
        }
        unpublished, others = dict(expected), []
        for offset, event in published:
            name, claim = type(event).__name__, _claim(event)
            for target in targets_of(event):
                if not replay.is_exact(target):
                    self.result.left_out[name] += 1
                    continue
                self._compared[target, name] += 1
                unpublished.pop((target, claim), None)
                if (target, claim) not in expected:
                    others.append((target, offset, event))
        for target, offset, event in others:
            about = describe_change(event, target)
            alike = (key for key, one in unpublished.items() if key[0] == target and type(one) is type(event))
            if (key := next(alike, None)) is None:
                self._note(target, unexpected_change(self.partition, offset, about))
                continue
            detail = differing_fields(encode(unpublished.pop(key)), encode(event), "the probe results")
            where = f"changed-state:{UPTIME_CHANGES.name}/{self.partition}/{offset}"
            self._note(target, Difference("changed-state", where, about, detail))
        return [(target, event) for (target, _), event in unpublished.items()]

    def _note(self, target: str, difference: Difference) -> None:
        self._differences.setdefault(target, []).append(difference)


def _claim(event: UptimeEvent) -> TargetStateChanged | int:
    """Returns the part of an event to compare: a whole state change, or the `through` of an observation."""
    return event.through if isinstance(event, TargetsObserved) else event
