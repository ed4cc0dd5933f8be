"""Runs the SLA projection: reads the journal, and publishes events about months, credits, deadlines, quota
and terms.

Events are acknowledged before a snapshot is saved, and the snapshot is saved before offsets are committed.
Once an instance has caught up with a journal partition, it also appends the new entries to that partition.
"""

from __future__ import annotations

import asyncio
import gc
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

import structlog
from aiokafka import TopicPartition
from faststream.kafka import KafkaBroker
from msgspec import Struct

from garant.events import EmittedEvent
from garant.events.codec import encode, encode_state
from garant.events.origin import Origin, origin_of, remember_origin
from services.sla.projections import rules_version
from services.sla.projections.engine.history import STATE_VERSION, History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime import metrics, tracing
from services.sla.runtime.imported_credits import find_imported
from services.sla.runtime.journal import KafkaJournal
from services.sla.runtime.journal_entries import RULES
from services.sla.runtime.journal_writer import JournalWriter, WrittenPartition, now_ms
from services.sla.runtime.newer_python import acceptance_may_differ, find_restatements, is_of_earlier_rules
from services.sla.runtime.partition_ownership import PartitionOwnership
from services.sla.runtime.renewed_deadlines import apply_entry
from services.sla.runtime.sla_snapshots import Snapshot, decode_snapshot
from services.sla.runtime.state_store import StateStore
from shared.kafka.blocking_reader import read_topic, to_record
from shared.kafka.cloudevents import CLAIM_UNTIL, IMPORTED, origin_scope, source_of
from shared.kafka.ordered_producer import OutgoingRecord, append_by_key
from shared.kafka.topic_reader import KafkaRecord
from shared.runtime.failpoints import failpoint
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, MONTHS, SLA_STATE, TOPIC_OF
from shared.tracing.context import Cause, cause_of

log = structlog.get_logger()

SOURCE = "/garant/sla/projection"
_PUBLISH_EVERY_S = 0.25
"""While applying entries, the worker pauses this often to publish events. One entry can close many months."""
_STOP_WITHIN_S = 5.0
_MAX_BATCH_MS = 24 * 60 * 60 * 1_000
"""The consumer's `max_poll_interval_ms`. It is very long, because a consumer leaves its group if a batch
takes longer. The liveness check detects a stuck worker instead."""


class SlaPartition:
    """The SLA projection of one journal partition."""

    def __init__(self, snapshot: Snapshot, end: int) -> None:
        self.snapshot = snapshot
        self.projection = SlaProjection(snapshot.history)
        self.end = end
        """The offset at which the journal ended when the partition was restored."""
        self.written: WrittenPartition | None = None
        """The journal writer's state for this partition. None until the projection has caught up."""
        self.next_due = self.projection.next_due
        """When (ms) the projection's next timer is due, as of the last applied entries. This is a copy,
        because the projection must not be read while it works in its thread."""
        self.is_restated = False

    @property
    def position(self) -> int:
        return self.snapshot.history.position

    @property
    def caught_up(self) -> bool:
        return self.position + 1 >= self.end


class AppliedEntries(Struct):
    """A series of applied journal records, with the events and tracing spans to publish for them."""

    oldest: int
    """When the first record that caused an event was appended (ms)."""
    records: list[KafkaRecord] = []
    outgoing: dict[str, list[OutgoingRecord]] = {}
    spans: list[tracing.PublishedSpan] = []


class SlaWorker:
    """Runs the SLA projection and the journal writer on the journal partitions that this instance owns."""

    def __init__(
        self,
        broker: KafkaBroker,
        settings: KafkaSettings,
        save_every_s: float,
        clock: Callable[[], int] = now_ms,
        instance: str = "",
    ) -> None:
        self._broker = broker
        self._settings = settings
        self._clock = clock
        self.ownership = PartitionOwnership[SlaPartition](
            self,
            "sla",
            broker,
            settings,
            JOURNAL,
            partial(StateStore, settings, SLA_STATE, STATE_VERSION),
            save_every_s,
            instance,
            max_records=5_000,
            max_poll_interval_ms=_MAX_BATCH_MS,
            title="SLA projection",
        )
        self.partitions = self.ownership.partitions
        self.writer = JournalWriter(broker, settings, self.ownership.check_membership, clock)

    @property
    def ready(self) -> bool:
        """Whether every assigned partition is restored, has caught up, and has its journal writer running."""
        return self.ownership.assigned and all(partition.written for partition in self.partitions.values())

    async def close(self) -> None:
        """Saves everything and gives up all partitions."""
        await self.ownership.close()
        with suppress(TimeoutError):  # if Kafka is unreachable, the next owner reads the unwritten events
            async with asyncio.timeout(_STOP_WITHIN_S):
                await self.writer.stop()

    async def work_between_batches(self) -> None:
        """Starts writing the journal partitions that have caught up, and advances their clocks when due."""
        for number, partition in self.partitions.items():
            if partition.written is None and partition.caught_up:
                snapshot, history = partition.snapshot, partition.snapshot.history
                partition.written = WrittenPartition(
                    number, history.sources, snapshot.origins, history.recorded_at, history.rules_corrected
                )
        written = {each: each.written for each in self.partitions.values() if each.written is not None}
        await self.writer.write_to(written.values())
        for partition, journal in written.items():
            # `garant journal repair` writes entries, too, by a clock of its own.
            journal.recorded_at = max(journal.recorded_at, partition.snapshot.history.recorded_at)
            # An empty partition gets its marker with its first entry, so that an archive can still be
            # restored into an installation that has only been started.
            if not journal.has_marker and partition.position >= 0:
                await self.writer.write_marker(journal)
            due = partition.projection.next_due
            # An entry that is written but not yet applied may already advance the clock far enough.
            if due is not None and journal.last_written_offset <= partition.position:
                await self.writer.advance_clock(journal, due)

    async def apply(self, waiting: deque[Any]) -> bool:
        """Applies some of the `waiting` records and publishes their events. Returns whether any are left."""
        failpoint("sla.projection.read")
        # Closing months creates many objects but no cycles. The collector would scan the state repeatedly.
        gc.disable()
        try:
            applied = await self.ownership.run_in_thread(lambda: self._apply_entries(waiting))
        finally:
            gc.enable()
        if applied.outgoing:
            await self.ownership.check_membership()
            # Months come after their credits: billing issues an invoice once the months before it are closed.
            months = applied.outgoing.pop(self._settings.topic(MONTHS), [])
            await asyncio.gather(*[append_by_key(self._broker, *each) for each in applied.outgoing.items()])
            await append_by_key(self._broker, self._settings.topic(MONTHS), months)
            failpoint("sla.projection.published")
            tracing.record_published(applied.spans)
            metrics.DELAY.observe(max(self._clock() - applied.oldest, 0) / 1_000)
        self.ownership.note_applied(applied.records)
        return bool(waiting)

    def _apply_entries(self, waiting: deque[Any]) -> AppliedEntries:
        applied, until = AppliedEntries(self._clock()), time.monotonic() + _PUBLISH_EVERY_S
        while waiting and time.monotonic() < until:
            record = waiting.popleft()
            applied.records.append(record)
            partition = self.partitions.get(record.partition)
            if partition is None or record.offset <= partition.position:
                continue
            if record.offset < partition.end and not partition.is_restated:
                self._restate(applied, partition, record)
            emitted, renewed = apply_entry(partition.projection, record.offset, record.value or b"")
            if (origin := origin_of(record.headers)) is not None:
                source = source_of(record.headers)
                scope = origin_scope(source.stream, source.partition, origin, record.partition)
                remember_origin(partition.snapshot.origins, scope, origin)
            metrics.APPLIED.inc()
            if emitted:
                applied.oldest = min(applied.oldest, record.timestamp)
                cause = cause_of(record, JOURNAL.name)
                headers = {at: {CLAIM_UNTIL: str(until)} for at, until in renewed.items()}
                for one in find_imported(partition.projection.history, (event for event, _ in emitted)):
                    headers.setdefault(one.journal, {})[IMPORTED] = "true"
                for event, data in emitted:
                    self._add_outgoing(applied, record, cause, event, data, headers.get(event.journal))
        for partition in self.partitions.values():
            partition.next_due = partition.projection.next_due
        return applied

    def _restate(self, applied: AppliedEntries, partition: SlaPartition, entry: Any) -> None:
        """Queues corrected months and credits if an earlier release may have read `entry` differently. They
        precede the entry's own events, so that billing holds a changed credit before new revisions arrive."""
        if acceptance_may_differ(entry.value or b"") and is_of_earlier_rules(to_record(entry).headers):
            journal, credits = KafkaJournal(self._settings), read_topic(self._settings, CREDITS)
            for event in (found := find_restatements(journal, entry.partition, credits)):
                self._add_outgoing(applied, entry, cause_of(entry, JOURNAL.name), event, encode(event))
            log.warning("sla.restated", partition=entry.partition, offset=entry.offset, events=len(found))
            partition.is_restated = True

    def _add_outgoing(
        self,
        applied: AppliedEntries,
        entry: Any,
        cause: Cause,
        event: EmittedEvent,
        data: bytes,
        headers: dict[str, str] | None = None,
    ) -> None:
        origin = Origin(JOURNAL.name, entry.partition, event.journal.offset, event.journal.index)
        record = tracing.outgoing_event(event, data, SOURCE, cause, origin, entry.timestamp, applied.spans)
        record.headers[RULES] = str(rules_version.RULES_VERSION)
        record.headers.update(headers or {})
        topic = self._settings.topic(TOPIC_OF[type(event)])
        applied.outgoing.setdefault(topic, []).append(record)
        metrics.count_event(event)

    async def restore(self, number: int, store: StateStore) -> SlaPartition:
        """Returns a partition from its last snapshot, or an empty partition if no snapshot is usable."""
        saved, _ = await asyncio.gather(store.restore(decode_snapshot), self.writer.prepare())
        snapshot = saved or Snapshot(History(partition=number))
        journal = TopicPartition(self._settings.topic(JOURNAL), number)
        end = (await self.ownership.subscriber.consumer.end_offsets([journal]))[journal]
        partition = SlaPartition(snapshot, end)
        failpoint("sla.projection.restored")
        log.info("sla.restored", partition=number, position=partition.position, end=end)
        return partition

    async def save(self, partition: SlaPartition, store: StateStore) -> None:
        pieces = await store.write_compressed(self._broker, encode_state(partition.snapshot))
        failpoint("sla.projection.pieces-saved")
        await store.write_manifest(self._broker, pieces, partition.position)
        failpoint("sla.projection.saved")

    async def suspend(self) -> None:
        await self.writer.suspend()
