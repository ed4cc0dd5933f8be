"""Writes a converted history as an archive, which can then be restored like any other archive.

Format 1 kept probe results for 400 days. Today's topic deletes them sooner, so the archive preserves them.
The archive includes a snapshot of the uptime projection, so the SLA service can continue without them.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from hashlib import sha256
from importlib.metadata import version

from msgspec.structs import replace

from cli.archive.manifest import FORMAT, ArchivedPartition, ArchivedSnapshot, Manifest, write_manifest
from cli.archive.partition_writer import PartitionWriter
from cli.archive.read_archive import to_record
from cli.archive.record_files import EMPTY_DIGEST, ArchivedRecord
from cli.archive.snapshots import FOLDER
from cli.archive.storage import Storage
from cli.archive.write_archive import HISTORY, Report
from cli.audit.checks.published_changes import read_changes
from cli.audit.missing_entries import MissingEntry, compare_inputs
from cli.format1.converted_history import ConvertedHistory
from garant.events import ClockAdvanced, Source
from garant.events.codec import Undecodable, decode_entry, decode_probe_event, encode
from garant.events.origin import Origin
from services.sla.projections.states.state_codec import STATE_VERSION, encode_states
from services.sla.projections.states.uptime_projection import apply_probe_event
from services.sla.runtime.journal_entries import CLOCK_ADVANCED, NewEntry, encode_record
from services.sla.runtime.state_store import PIECE_BYTES
from services.sla.runtime.uptime_publisher import SOURCE
from services.sla.runtime.uptime_worker import UptimePartition
from shared.kafka.blocking_reader import Record
from shared.kafka.cloudevents import event_headers
from shared.runtime.failpoints import failpoint
from shared.topics import JOURNAL, PROBE_RESULTS, UPTIME_CHANGES, UPTIME_STATE, Spread, Topic, key_of


def write_converted_archive(
    history: ConvertedHistory, storage: Storage, began_at: str, report: Report
) -> Manifest:
    """Writes the archive and returns its manifest. The same history always gives the same files. Raises
    NotConverted, StorageFailed, and any error from reading the old topics."""
    ranges = history.old.ranges
    counts = {
        Spread.TARGETS: len(ranges[PROBE_RESULTS]),
        Spread.ACCOUNTS: len(ranges[JOURNAL]),
        Spread.ONE: 1,
    }

    def read(topic: Topic, number: int) -> Iterator[Record]:
        return (to_record(number, record) for record in history.read(topic, number))

    skipped = compare_inputs(read, ranges.__getitem__, 0).missing
    uptime = {number: _UptimeReplay(number, read(UPTIME_CHANGES, number)) for number in ranges[PROBE_RESULTS]}
    partitions = []
    # Probe results come first, because replaying them may add uptime changes.
    for topic in sorted(HISTORY, key=lambda one: one is not PROBE_RESULTS):
        report(f"converting {topic.name}")
        for number in range(counts[topic.spread]):
            first, end = ranges[topic][number] if topic in ranges else (0, 0)
            records = history.read(topic, number) if end else iter(())
            added: Iterable[ArchivedRecord] = ()
            if topic is PROBE_RESULTS:
                records = map(uptime[number].apply, records)
            elif topic is UPTIME_CHANGES:
                added = uptime[number].unpublished
            elif topic is JOURNAL:
                added = _note_dead_letters(history, number, skipped)
            empty = ArchivedPartition(topic.name, number, first, first, EMPTY_DIGEST, None, ())
            writer = PartitionWriter(storage, topic, empty, first)
            for record in records:
                writer.add(record)
            for offset, record in enumerate(added, end):
                writer.add(replace(record, offset=offset))
            partitions.append(writer.finish(first, max(end, writer.end)))
        failpoint("upgrade.topic-converted")
    snapshots = tuple(
        uptime[number].save(storage, end - 1) for number, (_, end) in ranges[PROBE_RESULTS].items() if end
    )
    by_name = {topic.name: counts[topic.spread] for topic in HISTORY}
    manifest = Manifest(FORMAT, version("garant"), began_at, by_name, tuple(partitions), snapshots)
    history.old.check_unchanged()
    write_manifest(storage, manifest)
    return manifest


class _UptimeReplay:
    """Replays one partition's probe results through the uptime projection. `unpublished` collects the uptime
    changes that the old SLA service had not published when it stopped."""

    def __init__(self, number: int, changes: Iterable[Record]) -> None:
        self.unpublished: list[ArchivedRecord] = []
        self._number, self._state = number, UptimePartition()
        by_cause = read_changes(changes).by_cause
        self._last_cause = max(by_cause, default=-1)
        self._last_events = [one.event for one in by_cause.get(self._last_cause, ())]

    def apply(self, record: ArchivedRecord) -> ArchivedRecord:
        """Applies a probe record to the projection, and returns the record unchanged."""
        with suppress(Undecodable):
            result = decode_probe_event(record.value or b"")
            events = apply_probe_event(self._state.states, result, record.timestamp)
            self._state.note_changes(events)
            published = self._last_events if record.offset == self._last_cause else []
            new = [one for one in events if record.offset >= self._last_cause and one not in published]
            for step, event in enumerate(new, len(published)):
                data, origin = encode(event), Origin(PROBE_RESULTS.name, self._number, record.offset, step)
                headers = event_headers(
                    data,
                    type_name=type(event).__name__,
                    source=SOURCE,
                    time_ms=record.timestamp,
                    origin=origin,
                )
                self.unpublished.append(_new_record(record.timestamp, key_of(event), data, headers))
        return record

    def save(self, storage: Storage, position: int) -> ArchivedSnapshot:
        data, pieces = zlib.compress(encode_states(self._state.states, self._state.changed_at)), []
        for index, start in enumerate(range(0, len(data), PIECE_BYTES)):
            path = f"{FOLDER}0/{UPTIME_STATE.name}-{self._number}-{index}.bin"
            piece = data[start : start + PIECE_BYTES]
            storage.write(path, piece)
            pieces.append((path, sha256(piece).hexdigest()))
        return ArchivedSnapshot(UPTIME_STATE.name, self._number, STATE_VERSION, position, tuple(pieces))


def _note_dead_letters(
    history: ConvertedHistory, number: int, skipped: Iterable[MissingEntry]
) -> Iterator[ArchivedRecord]:
    """Yields a no-op journal entry for each unreadable input record (dead letter). Format 1 did not write
    these entries, and without them `garant verify` would report the records as missing."""
    dead = [one for one in skipped if one.journal_partition == number and one.skipped and not one.type_name]
    if not dead:
        return
    [last] = history.read(JOURNAL, number, history.old.ranges[JOURNAL][number][1] - 1)
    for one in dead:
        source = Source(one.topic, one.partition, one.offset, repair=1)
        entry = NewEntry(CLOCK_ADVANCED, ClockAdvanced.__name__, source)
        record = encode_record(entry, number, decode_entry(last.value or b"").recorded_at, [])
        yield _new_record(last.timestamp, None, record.value or b"", record.headers)


def _new_record(time_ms: int, key: bytes | None, value: bytes, headers: Mapping[str, str]) -> ArchivedRecord:
    return ArchivedRecord(
        0, time_ms, key, value, tuple((name, one.encode()) for name, one in headers.items())
    )
