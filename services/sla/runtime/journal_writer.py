"""Records events from several topics in the journal, each once: their order there is history.

A journal partition has the events of its accounts, and every event that concerns all accounts. What is in the
journal already is known from the journal itself, so that no event is lost or recorded twice after a crash.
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
from services.sla.runtime.journal_entries import CLOCK_ADVANCED, NewEntry, encode_record, read_entry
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
    """What the writer knows of a journal partition: `sources` and `origins` say which events are in it,
    `recorded_at` is the time of its last entry (ms)."""

    def __init__(
        self, number: int, sources: dict[str, int], origins: dict[str, tuple[int, int]], recorded_at: int
    ) -> None:
        self.number = number
        self.sources = dict(sources)
        self.origins = dict(origins)
        self.recorded_at = recorded_at
        self.last_written_offset = -1
        """Offset of the last entry that this instance wrote."""
        self.lost = False
        """Whether others own it now. Events that were read for it may be missing here."""

    def recorded_offset(self, topic: str, partition: int) -> int:
        """The offset of the last event of a topic's partition that is in the journal."""
        return self.sources.get(f"{topic}/{partition}", -1)


class JournalWriter:
    """Writes the journal partitions that this instance owns.

    `check_membership` raises MembershipLost once others own them: then nothing more is written.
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
        """Only asks where partitions end. On the subscriber's connection that would wait behind a fetch."""
        self._connections = AsyncExitStack()
        self._preparing = asyncio.Lock()

    async def prepare(self) -> None:
        """Reads the routes and connects, unless that is done. It may take long, and no instance with other
        rules may be writing the journal any more."""
        async with self._preparing:
            if self._ends is None:
                self._routes = await asyncio.to_thread(read_routes, self._settings)
                # The ends include open transactions: a producer learns of its commit before readers do.
                opening = open_consumer(
                    self._settings, client_id="garant-sla", isolation_level="read_uncommitted"
                )
                self._ends = await self._connections.enter_async_context(opening)

    async def suspend(self) -> None:
        """Returns once what is being written is acknowledged. Nothing more is written until `write_to`."""
        if not self._suspended:
            await self._lock.acquire()
            self._suspended = True

    async def write_to(self, partitions: Iterable[WrittenPartition]) -> None:
        """Writes these partitions from now on, and no others. Nobody else may have written them since
        `suspend`."""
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
        """Stops for good. Events that were read and not written are read again by the next owner."""
        await self.suspend()
        self._partitions = {}
        self._resume()
        if self._subscriber is not None:
            await self._subscriber.stop()
        self._subscriber = None
        await self._connections.aclose()

    async def lag(self) -> dict[int, dict[str, int]]:
        """How many records of each topic each partition has still to record, or to pass over."""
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
        """Records in a partition that time has passed, once the clock has reached `due` (ms)."""
        async with self._lock:
            if partition.lost or self._clock() < due:
                return
            await self._write({partition: [NewEntry(CLOCK_ADVANCED, ClockAdvanced.__name__)]})
            failpoint("sla.journal.clock-advanced")
        metrics.ENTRIES.labels("clock").inc()

    def _resume(self) -> None:
        if self._suspended:
            self._suspended = False
            self._lock.release()

    def _partitions_lacking(self, record: KafkaRecord) -> list[WrittenPartition]:
        """The partitions of this instance in which a record belongs and is not yet."""
        topic = self._topics[record.topic]
        account = account_of(record.value) if topic in ACCOUNT_TOPICS else None
        return [
            each
            for number in self._routes.partitions_for(topic, record.partition, account)
            if (each := self._partitions.get(number)) is not None
            and each.recorded_offset(topic.name, record.partition) < record.offset
        ]

    async def _start_reading(self) -> None:
        """Reads each topic from the first event that one of the partitions may lack."""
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
                partition.lost = True  # without this batch, nothing after it may be written
            self._partitions = {}
        except Exception as error:
            stop_process(WORKER, error)

    async def _read_ends(self, subscriber: Any) -> Offsets:
        """The ends of all input partitions. Asks until the broker answers, or `subscriber` is replaced."""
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
        """Writes the new events of a batch to the journal, and reports what is no event as dead letters."""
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
            partition.number: [self._encode(event, partition, published) for event in events]
            for partition, events in new.items()
        }
        await self._check_membership()
        written = await append_to_partitions(self._broker, self._settings.topic(JOURNAL), entries)
        for partition in new:
            partition.last_written_offset = written[partition.number]
        failpoint("sla.journal.written")
        tracing.record_published(published)

    def _encode(
        self, event: NewEntry, partition: WrittenPartition, published: list[tracing.PublishedSpan]
    ) -> OutgoingRecord:
        partition.recorded_at = max(self._clock(), partition.recorded_at)
        return encode_record(event, partition.number, partition.recorded_at, published)
