"""Stores the rejected events that `sla.rejected` and `dead.letters` report, without duplicates.

Every instance reads both topics, without a consumer group: they are small, and storing twice is harmless. A
failure to read shows in a gauge but never stops the service, since tickets and emails are not affected.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from contextlib import suppress
from hashlib import sha256

import structlog
from aiokafka import TopicPartition
from sqlalchemy import Engine

from garant.events import EventRejected, JournalEntry, Source
from garant.events.codec import Undecodable, decode_emitted_event, decode_entry
from garant.events.origin import origin_of
from garant.time import plausible_instant, seconds_since
from services.support import metrics
from services.support.installation.rejections.rejection import NewRejection, describe_rejection
from services.support.installation.rejections.store import LastRecord, read_last_records, store_rejections
from shared.clock import Clock
from shared.kafka.cloudevents import DEAD_LETTER_REASON
from shared.kafka.connection import KafkaConnection
from shared.kafka.permissions import permission_missing
from shared.kafka.reconnect import Reconnector
from shared.kafka.topic_reader import KafkaRecord, TopicReader, follow_partitions, list_partitions
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS, JOURNAL, REJECTED

log = structlog.get_logger()

_CLIENT = "garant-support-rejections"
_RETRY_S = 5.0
_LOOKUP_WAIT_MS = 20
"""How long a journal lookup waits for data. The entries exist already, and waiting delays other requests."""
_NEAR = 1_000
"""Journal entries whose offsets differ by less than this are read in one range."""


async def follow_rejections(connection: KafkaConnection, engine: Engine, clock: Clock) -> None:
    """Stores the rejections that Kafka reports until the task is cancelled. Database errors are raised."""
    await connection.connected.wait()
    kafka, read_at = connection.kafka, clock()
    reconnector = Reconnector(
        kafka, _RETRY_S, lambda why: log.warning("support.rejections.unread", error=why)
    )

    def note_progress() -> None:
        nonlocal read_at
        read_at = clock()
        reconnector.recovered()
        metrics.REJECTIONS_UNREAD.set(0)

    await reconnector.run(
        lambda: _follow(kafka, engine, note_progress),
        lambda _: metrics.REJECTIONS_UNREAD.set(seconds_since(read_at, clock())),
    )


async def _follow(kafka: KafkaSettings, engine: Engine, note_progress: Callable[[], None]) -> None:
    topics = {kafka.topic(topic): topic.name for topic in (REJECTED, DEAD_LETTERS)}
    async with follow_partitions(kafka, _CLIENT) as reader:
        needed = [*topics, kafka.topic(JOURNAL)]
        visible = await list_partitions(reader.consumer, needed)
        if hidden := sorted(set(needed) - {one.topic for one in visible}):
            raise permission_missing(kafka, f"read {', '.join(hidden)}, or there is no such topic")
        known = await asyncio.to_thread(read_last_records, engine)
        partitions = {TopicPartition(name, 0): known.get(topic) for name, topic in topics.items()}
        reader.assign({one: await _find_start(reader, one, last) for one, last in partitions.items()})
        ends = await reader.end_offsets()
        while True:
            if records := await reader.fetch(5_000, max_records=1_000):
                found = [_read_dead_letter(one) for one in records if topics[one.topic] == DEAD_LETTERS.name]
                if rejected := [one for one in records if topics[one.topic] == REJECTED.name]:
                    found += await _read_rejected(kafka, rejected)
                last_records = {topics[one.topic]: _identify(one) for one in records}
                await asyncio.to_thread(store_rejections, engine, found, last_records)
            if all(reader.positions[one] >= end for one, end in ends.items()):
                note_progress()


def _identify(record: KafkaRecord) -> LastRecord:
    return LastRecord(record.offset, sha256(b"%d " % record.timestamp + (record.value or b"")).hexdigest())


async def _find_start(reader: TopicReader, partition: TopicPartition, last: LastRecord | None) -> int:
    """The offset at which to resume reading: the one after `last`, the last stored record. If the topic lacks
    that record, Kafka was restored or replaced, so reading starts at the topic's first offset."""
    first, end = await _read_bounds(reader, partition)
    if last is not None and first <= last.offset < end:
        there = [_identify(one) async for one in reader.read_range(partition, last.offset, last.offset + 1)]
        if there == [last]:
            return last.offset + 1
    return first


async def _read_bounds(reader: TopicReader, partition: TopicPartition) -> tuple[int, int]:
    firsts = await reader.consumer.beginning_offsets([partition])
    ends = await reader.consumer.end_offsets([partition])
    return firsts[partition], ends[partition]


def _read_dead_letter(record: KafkaRecord) -> NewRejection:
    source = Source(DEAD_LETTERS.name, record.partition, record.offset)
    # Without valid origin headers, no service wrote the record, so it is its own source.
    with suppress(ValueError):
        if (origin := origin_of(record.headers)) is not None and origin.stream.isprintable():
            source = Source(origin.stream, origin.partition, origin.offset)
    reason = dict(record.headers).get(DEAD_LETTER_REASON) or b"no reason was given"
    return _unreadable(record, source, reason.decode(errors="replace"))


def _unreadable(record: KafkaRecord, source: Source, reason: str) -> NewRejection:
    at = plausible_instant(record.timestamp)
    return describe_rejection("unreadable", record.value or b"", source, reason, at)


async def _read_rejected(kafka: KafkaSettings, records: Iterable[KafkaRecord]) -> list[NewRejection]:
    """Turns `sla.rejected` records into rejections. An EventRejected has only a reason and a position, so the
    rejected event and its time are looked up in the journal."""
    found: list[NewRejection] = []
    reports: list[tuple[EventRejected, KafkaRecord]] = []
    for record in records:
        try:
            event = decode_emitted_event(record.value or b"")
            if not isinstance(event, EventRejected):
                raise Undecodable(f"{type(event).__name__} does not belong on {REJECTED.name}")
            reports.append((event, record))
        except Undecodable as error:
            found.append(_unreadable(record, Source(REJECTED.name, 0, record.offset), str(error)))
    entries = await _read_entries(kafka, {(one.journal.partition, one.journal.offset) for one, _ in reports})
    for event, record in reports:
        entry = entries.get((event.journal.partition, event.journal.offset))
        if entry is not None and entry.source == event.source:
            data, at = bytes(entry.event), entry.recorded_at
        else:
            data, at = b"", plausible_instant(record.timestamp)
        found.append(describe_rejection("rejected", data, event.source, event.reason, at))
    return found


async def _read_entries(
    kafka: KafkaSettings, wanted: set[tuple[int, int]]
) -> dict[tuple[int, int], JournalEntry]:
    """Reads the journal's entries at these partitions and offsets. Missing entries are left out."""
    entries = {}
    async with follow_partitions(kafka, _CLIENT, fetch_max_wait_ms=_LOOKUP_WAIT_MS) as reader:
        for number in {number for number, _ in wanted if 0 <= number < kafka.partitions(JOURNAL)}:
            partition = TopicPartition(kafka.topic(JOURNAL), number)
            first, end = await _read_bounds(reader, partition)
            offsets = sorted(offset for one, offset in wanted if one == number and first <= offset < end)
            for start, stop in _ranges(offsets):
                async for record in reader.read_range(partition, start, stop):
                    if (number, record.offset) in wanted:
                        with suppress(Undecodable):
                            entries[number, record.offset] = decode_entry(record.value or b"")
    return entries


def _ranges(offsets: list[int]) -> list[tuple[int, int]]:
    ranges: list[tuple[int, int]] = []
    for offset in offsets:
        start = ranges.pop()[0] if ranges and offset - ranges[-1][1] < _NEAR else offset
        ranges.append((start, offset + 1))
    return ranges
