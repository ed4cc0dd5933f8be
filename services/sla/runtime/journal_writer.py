"""Copies the events of several topics into the journal exactly once, which fixes their order for good.

A journal partition has the events of its accounts, and every event that concerns all accounts. The writer
learns from the journal itself which events are recorded, so no event is lost or recorded twice after a crash.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import AsyncExitStack
from typing import Any

import structlog
from aiokafka import AIOKafkaConsumer
from aiokafka import TopicPartition as Partition
from aiokafka.errors import KafkaError
from faststream.kafka import KafkaBroker, TopicPartition

from garant.events import ClockAdvanced
from garant.events.origin import remember_origin
from services.sla.runtime import metrics, tracing
from services.sla.runtime.journal_entries import CLOCK_ADVANCED, MARKER, NewEntry, encode_record, read_entry
from services.sla.runtime.journal_routing import (
    ACCOUNT_TOPICS,
    INPUT_TOPICS,
    JournalRoutes,
    account_of,
    read_routes,
)
from services.sla.runtime.partition_ownership import MembershipLost, stop_process
from services.sla.runtime.record_merge import Offsets, RecordMerge
from shared.kafka.cloudevents import origin_scope
from shared.kafka.dead_letters import send_to_dead_letters
from shared.kafka.ordered_producer import OutgoingRecord, append_to_partitions
from shared.kafka.permissions import PERMISSION_ERRORS, explain_error
from shared.kafka.subscribe import subscribe_batches
from shared.kafka.topic_reader import Batch, KafkaRecord, check_next_offsets, next_offsets_of, open_consumer
from shared.runtime.failpoints import failpoint
from shared.runtime.metrics import end_offsets
from shared.settings import KafkaSettings
from shared.topics import JOURNAL

log = structlog.get_logger()

WORKER = "journal"
_MOST_AT_ONCE = 2_000
_ASK_AGAIN_S = 0.5


def now_ms() -> int:
    """The wall clock (ms). Only the journal writer reads it: projections take the time from the journal."""
    return time.time_ns() // 1_000_000


class WrittenPartition:
    """The writer's state for one journal partition. `sources` and `origins` show which events the partition
    already has, and `recorded_at` is the time of its last entry (ms)."""

    def __init__(
        self,
        number: int,
        sources: dict[str, int],
        origins: dict[str, tuple[int, int]],
        recorded_at: int,
        has_marker: bool,
    ) -> None:
        self.number = number
        self.sources = dict(sources)
        self.origins = dict(origins)
        self.recorded_at = recorded_at
        self.has_marker = has_marker
        """Whether the partition has the marker `RulesCorrected`. If not, the next write begins with it."""
        self.last_written_offset = -1
        """Offset of the last entry that this instance wrote."""
        self.lost = False
        """Whether another instance took the partition over. Events read for it may not have been written."""

    def recorded_offset(self, topic: str, partition: int) -> int:
        """Returns the offset of the last event that was recorded from an input partition, or -1."""
        return self.sources.get(f"{topic}/{partition}", -1)


class JournalWriter:
    """Writes the journal partitions that this instance owns.

    Writing stops when `check_membership` raises MembershipLost, which means that another instance owns them.
    """

    def __init__(
        self,
        broker: KafkaBroker,
        settings: KafkaSettings,
        check_membership: Callable[[], Awaitable[None]],
        clock: Callable[[], int] = now_ms,
    ) -> None:
        self._broker = broker
        self._settings = settings
        self._check_membership = check_membership
        self._clock = clock
        self._partitions: dict[int, WrittenPartition] = {}
        self._lock = asyncio.Lock()
        self._suspended = False
        self._subscriber: Any = None
        self._topics = {settings.topic(topic): topic for topic in INPUT_TOPICS}
        self._inputs = [
            Partition(name, number)
            for name, topic in self._topics.items()
            for number in range(settings.partitions(topic))
        ]
        self._routes = JournalRoutes(settings.partitions(JOURNAL))
        self._merge: RecordMerge | None = None
        self._ends: AIOKafkaConsumer | None = None
        """A separate connection to ask for end offsets, so that those requests never wait behind a fetch."""
        self._connections = AsyncExitStack()
        self._preparing = asyncio.Lock()

    async def prepare(self) -> None:
        """Reads the journal routes and connects to Kafka, on the first call only. This can be slow. Call it
        only when no instance with another rules version is writing the journal."""
        async with self._preparing:
            if self._ends is None:
                self._routes = await asyncio.to_thread(read_routes, self._settings)
                # The ends include open transactions: a producer learns of its commit before readers do.
                opening = open_consumer(
                    self._settings, client_id="garant-sla", isolation_level="read_uncommitted"
                )
                self._ends = await self._connections.enter_async_context(opening)

    async def suspend(self) -> None:
        """Suspends writing until `write_to` is called. Returns once the current write is acknowledged."""
        if not self._suspended:
            await self._lock.acquire()
            self._suspended = True

    async def write_to(self, partitions: Iterable[WrittenPartition]) -> None:
        """Starts or resumes writing exactly these journal partitions. No other instance may have written to
        them since `suspend`."""
        wanted = {each.number: each for each in partitions if not each.lost}
        if wanted.items() <= self._partitions.items():
            self._partitions = wanted
            self._resume()
            return
        await self.suspend()
        self._partitions = wanted
        subscriber, self._subscriber = self._subscriber, None
        self._resume()  # a batch that waits is dropped, and read again
        if subscriber is not None:
            await subscriber.stop()
        await self._start_reading()
        log.info("journal.writer.started", partitions=sorted(wanted))

    async def stop(self) -> None:
        """Stops the writer permanently. The next owner reads again any events that were not written."""
        await self.suspend()
        self._partitions = {}
        self._resume()
        if self._subscriber is not None:
            await self._subscriber.stop()
        self._subscriber = None
        await self._connections.aclose()

    async def lag(self) -> dict[int, dict[str, int]]:
        """Returns how many input records the writer has not processed yet, by journal partition and topic."""
        lag = {
            number: dict.fromkeys((each.name for each in self._topics.values()), 0)
            for number in self._partitions
        }
        ends = {} if self._subscriber is None else await end_offsets(self._subscriber.consumer)
        for source, end in ends.items():
            topic = self._topics[source.topic]
            passed = 0 if self._merge is None else self._merge.position(source)
            for each in self._partitions.values():
                missing = end - max(passed, 1 + each.recorded_offset(topic.name, source.partition))
                lag[each.number][topic.name] += max(0, missing)
        return lag

    async def advance_clock(self, partition: WrittenPartition, due: int) -> None:
        """Writes a ClockAdvanced entry to the partition if the clock has reached `due` (ms)."""
        async with self._lock:
            if partition.lost or self._clock() < due:
                return
            await self._write({partition: [NewEntry(CLOCK_ADVANCED, ClockAdvanced.__name__)]})
            failpoint("sla.journal.clock-advanced")
        metrics.ENTRIES.labels("clock").inc()

    async def write_marker(self, partition: WrittenPartition) -> None:
        """Writes the marker `RulesCorrected` without waiting for an event, unless the partition has it."""
        async with self._lock:
            if not partition.lost and not partition.has_marker:
                await self._write({partition: []})

    def _resume(self) -> None:
        if self._suspended:
            self._suspended = False
            self._lock.release()

    def _partitions_lacking(self, record: KafkaRecord) -> list[WrittenPartition]:
        """Returns this instance's journal partitions that should have the record, but do not have it yet."""
        topic = self._topics[record.topic]
        account = account_of(record.value) if topic in ACCOUNT_TOPICS else None
        return [
            each
            for number in self._routes.partitions_for(topic, record.partition, account)
            if (each := self._partitions.get(number)) is not None
            and each.recorded_offset(topic.name, record.partition) < record.offset
        ]

    async def _start_reading(self) -> None:
        """Starts reading the input topics, from where this instance's least advanced partition left off."""
        await self.prepare()
        offsets = {
            source: 1
            + min(
                (each.recorded_offset(topic.name, source.partition) for each in self._partitions.values()),
                default=-1,
            )
            for source in self._inputs
            for topic in (self._topics[source.topic],)
        }
        merge = self._merge = RecordMerge(list(self._topics), offsets)
        subscriber = self._subscriber = subscribe_batches(
            self._broker,
            self._settings,
            [],
            lambda batch, _: self._handle_batch(batch, subscriber, merge),
            lambda error: stop_process(WORKER, explain_error(self._settings, error)),
            partitions=[TopicPartition(each.topic, each.partition) for each in offsets],
            persistent=False,
            max_records=_MOST_AT_ONCE,
            title="journal writer",
        )
        async with self._lock:  # no batch is handled before every partition is at its offset
            await subscriber.start()
            # The requests for offsets would wait behind a fetch.
            subscriber.consumer.pause(*offsets)
            await check_next_offsets(subscriber.consumer, offsets)
            for partition, offset in offsets.items():
                subscriber.consumer.seek(partition, offset)
            subscriber.consumer.resume(*offsets)

    async def _handle_batch(self, batch: Batch, subscriber: Any, merge: RecordMerge) -> None:
        try:
            wanted = [record for record in batch if self._partitions_lacking(record)]
            merge.add(wanted, next_offsets_of(batch), await self._read_ends(subscriber) if wanted else {})
            while True:
                async with self._lock:
                    if subscriber is not self._subscriber or not (records := merge.take(_MOST_AT_ONCE)):
                        return
                    await self._record(records)
        except MembershipLost:
            for partition in self._partitions.values():
                partition.lost = True  # this batch was not written, so no later batch may be
            self._partitions = {}
        except Exception as error:
            stop_process(WORKER, error)

    async def _read_ends(self, subscriber: Any) -> Offsets:
        """Returns the end offsets of all input partitions, and retries until the broker answers. Returns an
        empty dict if `subscriber` is replaced in the meantime."""
        while self._ends is not None and subscriber is self._subscriber:
            try:
                return dict(await self._ends.end_offsets(self._inputs))
            except PERMISSION_ERRORS as error:
                raise explain_error(self._settings, error) from error
            except KafkaError as error:
                log.warning("journal.writer.waiting", error=repr(error))
                await asyncio.sleep(_ASK_AGAIN_S)
        return {}

    async def _record(self, batch: Sequence[KafkaRecord]) -> None:
        """Writes a batch's new events to the journal, and sends unusable records to dead.letters."""
        failpoint("sla.journal.read")
        new: dict[WrittenPartition, list[NewEntry]] = {}
        for record in batch:
            topic = self._topics[record.topic]
            lacking = self._partitions_lacking(record)
            if not lacking:
                continue
            event, problem = read_entry(record, topic)
            for each in lacking:
                each.sources[f"{topic.name}/{record.partition}"] = record.offset
                if (origin := event.origin) is not None and not remember_origin(
                    each.origins, origin_scope(topic.name, record.partition, origin, each.number), origin
                ):
                    metrics.DUPLICATES.inc()
                    continue
                new.setdefault(each, []).append(event)
                metrics.ENTRIES.labels(topic.name).inc()
                reports = topic in ACCOUNT_TOPICS or each.number == 0  # a global event is reported once
                if problem is not None and reports:
                    await send_to_dead_letters(
                        self._broker, self._settings, record, topic.name, problem, "sla"
                    )
                    metrics.DEAD_LETTERS.labels(topic.name).inc()
                    failpoint("sla.journal.dead-lettered")
        if new:
            await self._write(new)

    async def _write(self, new: dict[WrittenPartition, list[NewEntry]]) -> None:
        published: list[tracing.PublishedSpan] = []
        entries = {
            partition.number: [
                self._encode(event, partition, published)
                for event in (events if partition.has_marker else (MARKER, *events))
            ]
            for partition, events in new.items()
        }
        await self._check_membership()
        written = await append_to_partitions(self._broker, self._settings.topic(JOURNAL), entries)
        for partition in new:
            partition.last_written_offset = written[partition.number]
            partition.has_marker = True
        failpoint("sla.journal.written")
        tracing.record_published(published)

    def _encode(
        self, event: NewEntry, partition: WrittenPartition, published: list[tracing.PublishedSpan]
    ) -> OutgoingRecord:
        partition.recorded_at = max(self._clock(), partition.recorded_at)
        return encode_record(event, partition.number, partition.recorded_at, published)
