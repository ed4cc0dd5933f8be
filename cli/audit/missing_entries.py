"""Compares the input topics with the journal: each record must be in every partition in which it belongs."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from hashlib import blake2b

from msgspec import Struct

from garant.events import JournalEntry
from garant.events.codec import Undecodable, compact, decode_entry, type_of
from garant.events.origin import ORIGIN, Origin, parse_origin, remember_origin
from services.sla.projections.engine.sla_projection import journal_corrupted
from services.sla.runtime.journal_entries import CLOCK_ADVANCED, find_problem
from services.sla.runtime.journal_routing import ACCOUNT_TOPICS, INPUT_TOPICS, JournalRoutes, account_of
from shared.kafka.blocking_reader import NotUtf8, Record
from shared.kafka.cloudevents import origin_scope
from shared.topics import JOURNAL, Topic

ReadPartition = Callable[[Topic, int], Iterable[Record]]
"""A function that yields the records of a topic's partition from its beginning."""
RecordId = tuple[str, int, int]
"""The topic, partition and offset of a record."""


class MissingEntry(Struct, frozen=True):
    """A record that a journal partition lacks. If it was `skipped`, the SLA service will never record it.
    Otherwise the service has not reached it yet. `type_name` is "" if the record is not an event."""

    topic: str
    partition: int
    offset: int
    journal_partition: int
    type_name: str
    skipped: bool


class UnexpectedEntry(Struct, frozen=True):
    """A journal entry that matches no input record. If `is_changed`, the record exists but holds a different
    event. Otherwise the record is absent from its topic, or belongs to an aborted transaction."""

    journal_partition: int
    journal_offset: int
    topic: str
    partition: int
    offset: int
    type_name: str
    is_changed: bool


class InputComparison(Struct, frozen=True):
    """The differences between the input topics and the journal. `compared` counts the input records, and
    `entries` the journal entries that name a source record."""

    compared: int
    entries: int
    missing: list[MissingEntry]
    unexpected: list[UnexpectedEntry]


class InputRecord(Struct, gc=False):
    """A summary of an input record. `recorded_in` has a bit set for each journal partition that has it."""

    digest: bytes
    type_name: str
    account: str | None
    origin: Origin | None
    timestamp_ms: int
    recorded_in: int = 0


def compare_inputs(
    read: ReadPartition, partitions: Callable[[Topic], Iterable[int]], settled_ms: int
) -> InputComparison:
    """Finds the input records that the journal lacks, and the journal entries that match no input record.

    Records from the time `settled_ms` on may be in flight, so they are missing only if the SLA service
    skipped them. Keeps a digest of each input in memory. Raises JournalCorrupted, and the errors of `read`.
    """
    inputs = _read_inputs(read, partitions)
    numbers = list(partitions(JOURNAL))
    routes, highest = JournalRoutes(len(numbers)), dict[tuple[int, str, int], int]()
    doubtful: list[tuple[UnexpectedEntry, bytes]] = []
    entries = 0
    for number in numbers:
        for record in read(JOURNAL, number):
            routes.note_entry(record)
            entry = decode_journal_record(record)
            if (source := entry.source) is None:
                continue
            entries += 1
            stream, place = (
                (number, source.topic, source.partition),
                (source.topic, source.partition, source.offset),
            )
            if not source.repair:
                highest[stream] = max(source.offset, highest.get(stream, -1))
            found, digest = inputs.get(place), _digest(bytes(entry.event))
            if found is not None:
                found.recorded_in |= 1 << number
            if found is None or found.digest != digest:
                name = type_of(entry.event) or ""
                doubtful.append(
                    (UnexpectedEntry(number, record.offset, *place, name, found is not None), digest)
                )
    # Read the inputs again: a record published while the journal was read may already have its entry.
    later = _read_inputs(read, partitions) if doubtful else {}
    unexpected = [
        one
        for one, digest in doubtful
        if (found := later.get((one.topic, one.partition, one.offset))) is None or found.digest != digest
    ]
    return InputComparison(
        len(inputs), entries, _find_missing(inputs, routes, highest, settled_ms), unexpected
    )


def decode_journal_record(record: Record) -> JournalEntry:
    """The entry in a record of the journal. Raises JournalCorrupted."""
    try:
        return decode_entry(record.value or b"")
    except Undecodable as error:
        raise journal_corrupted(record.partition, record.offset, error) from None


def _read_inputs(
    read: ReadPartition, partitions: Callable[[Topic], Iterable[int]]
) -> dict[RecordId, InputRecord]:
    return {
        (topic.name, number, record.offset): _summarize(record, topic)
        for topic in INPUT_TOPICS
        for number in partitions(topic)
        for record in read(topic, number)
    }


def _summarize(record: Record, topic: Topic) -> InputRecord:
    data, origin = record.value or b"", None
    type_name = type_of(data)
    is_event = find_problem(data, type_name, topic) is None
    try:
        origin = parse_origin(record.headers[ORIGIN]) if ORIGIN in record.headers else None
    except ValueError:
        is_event = False
    if isinstance(record.headers.get(ORIGIN), NotUtf8):
        origin, is_event = None, False
    digest = _digest(compact(data) if is_event else CLOCK_ADVANCED)
    account = account_of(data) if topic in ACCOUNT_TOPICS else None
    return InputRecord(digest, (is_event and type_name) or "", account, origin, record.timestamp_ms or 0)


def _digest(event: bytes) -> bytes:
    return blake2b(event, digest_size=12).digest()


def _find_missing(
    inputs: dict[RecordId, InputRecord],
    routes: JournalRoutes,
    highest: dict[tuple[int, str, int], int],
    settled_ms: int,
) -> list[MissingEntry]:
    """Returns the records that the journal lacks.

    Records with the same origin header and the same event are duplicates, and the journal needs only one. The
    SLA service assumes that origins increase, and drops any other record as a duplicate. If a dropped record
    holds a different event, it counts as missing.
    """
    topics = {topic.name: topic for topic in INPUT_TOPICS}
    recorded_in: dict[tuple[str, Origin, bytes], int] = {}
    for (topic, _, _), one in inputs.items():
        if one.origin is not None:
            same = (topic, one.origin, one.digest)
            recorded_in[same] = recorded_in.get(same, 0) | one.recorded_in
    missing = []
    origins: dict[int, dict[str, tuple[int, int]]] = {}
    for (topic, partition, offset), one in inputs.items():
        for number in routes.partitions_for(topics[topic], partition, one.account):
            is_recorded, is_dropped = one.recorded_in >> number & 1, False
            if one.origin is not None:
                same, scope = (
                    (topic, one.origin, one.digest),
                    origin_scope(topic, partition, one.origin, number),
                )
                is_dropped = not remember_origin(origins.setdefault(number, {}), scope, one.origin)
                is_recorded = recorded_in[same] >> number & 1
                recorded_in[same] |= 1 << number  # report it only once, not for each duplicate
            skipped = is_dropped or offset < highest.get((number, topic, partition), -1)
            if not is_recorded and (skipped or one.timestamp_ms < settled_ms):
                missing.append(MissingEntry(topic, partition, offset, number, one.type_name, skipped))
    return missing
