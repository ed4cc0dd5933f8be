"""Runs the uptime projection: probe.results in, uptime.changes out.

Events are acknowledged before the state is saved, and the state is saved before offsets are committed. After
a crash the records since the last save are applied again, which publishes the same events once more.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any

import structlog
from faststream.kafka import KafkaBroker
from msgspec import Struct

from services.sla import metrics, tracing
from services.sla.partition_ownership import PartitionOwnership
from services.sla.projections.state_codec import STATE_VERSION, decode_states, encode_states
from services.sla.projections.uptime_projection import TargetState, UptimeEvent, apply_probe_event
from services.sla.state_store import StateStore
from shared.cloudevents import Origin
from shared.codec import Undecodable, decode_probe_event, encode
from shared.events import ProbeEvent, ProbeResult, ProbeResults, TargetStateChanged
from shared.failpoints import failpoint
from shared.kafka import send_to_dead_letters
from shared.ordered_producer import OutgoingRecord, append_to_partitions, partition_of
from shared.settings import KafkaSettings
from shared.topic_reader import KafkaRecord
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES, UPTIME_STATE
from shared.tracing.context import cause_of

log = structlog.get_logger()

SOURCE = "/garant/sla/uptime"
_AGENTS = b"/garant/probe/"
"""The source of our own agents' records. They know the partitions, and send too many results to check."""
MAX_RECORDS = 250
"""Records of a batch. With more, the garbage collector starts to walk each batch; with fewer, the framework's
cost of a batch shows: see docs/reference/benchmarks.md."""
MAX_BYTES = 1024 * 1024
"""Events are published, and heartbeats and health checks answered, after so many bytes of records: an agent's
records hold up to a thousand results."""


class UptimePartition(Struct):
    """The uptime projection of one partition of probe.results."""

    states: dict[str, TargetState] = {}
    changed_at: dict[str, int] = {}
    """Since when (ms) a target has the state that was published last."""
    position: int = -1
    """Offset of the last record applied, or of what transactions have left behind it."""

    def pass_holes(self, offset: int) -> None:
        """Notes that there is no record to apply up to `offset`."""
        self.position = max(self.position, offset)

    def note_changes(self, events: Iterable[UptimeEvent]) -> None:
        """Notes since when targets have their state, from the events that a record has caused."""
        for event in events:
            if isinstance(event, TargetStateChanged):
                self.changed_at[event.target] = max(int(event.at), self.changed_at.get(event.target, 0))


class UptimeWorker:
    """The partitions of probe.results that this instance owns."""

    def __init__(
        self,
        broker: KafkaBroker,
        settings: KafkaSettings,
        save_every_s: float,
        instance: str = "",
        max_records: int = MAX_RECORDS,
    ) -> None:
        self._broker = broker
        self._settings = settings
        self._stray: set[str] = set()
        self.ownership = PartitionOwnership[UptimePartition](
            self,
            "uptime",
            broker,
            settings,
            PROBE_RESULTS,
            partial(StateStore, settings, UPTIME_STATE, STATE_VERSION),
            save_every_s,
            instance,
            UptimePartition.pass_holes,
            max_records=max_records,
            title="uptime projection",
        )
        self.partitions = self.ownership.partitions

    async def apply(self, waiting: deque[Any]) -> bool:
        """Applies some of the waiting records and publishes their events. Returns whether more wait."""
        failpoint("sla.uptime.read")
        caused: list[tuple[Any, ProbeEvent, Sequence[UptimeEvent]]] = []
        applied, size, results = [], 0, 0
        while waiting and size < MAX_BYTES:
            record = waiting.popleft()
            applied.append(record)
            data = record.value or b""
            size += len(data)
            partition = self.partitions.get(record.partition)
            if partition is None or record.offset <= partition.position:
                continue
            partition.position = record.offset
            try:
                event = decode_probe_event(data)
            except Undecodable as error:
                await self._report(record, str(error))
                continue
            if problem := self._find_stray_results(record, event, partition):
                await self._report(record, problem)
            results += len(event.results) if isinstance(event, ProbeResults) else 1
            if events := apply_probe_event(partition.states, event, record.timestamp):
                partition.note_changes(events)
                caused.append((record, event, events))
        metrics.RESULTS.inc(results)
        failpoint("sla.uptime.applied")
        if caused:
            await self._publish(caused)
        self.ownership.note_applied(applied)
        return bool(waiting)

    async def _report(self, record: KafkaRecord, reason: str) -> None:
        await send_to_dead_letters(self._broker, self._settings, record, PROBE_RESULTS.name, reason, "sla")
        metrics.DEAD_LETTERS.labels(PROBE_RESULTS.name).inc()

    def _find_stray_results(self, record: KafkaRecord, event: ProbeEvent, partition: UptimePartition) -> str:
        """Says so if results cannot count because their producer has chosen another partition than the
        target's. Each target is reported once, or every slot would be."""
        if isinstance(event, ProbeResults):
            if (dict(record.headers).get("ce_source") or b"").startswith(_AGENTS):
                return ""
            targets = {result.target for result in event.results if result.target not in partition.states}
        elif isinstance(event, ProbeResult) and event.target not in partition.states:
            targets = {event.target}
        else:
            return ""
        count = self._settings.partitions(PROBE_RESULTS)
        stray = {
            one for one in targets - self._stray if partition_of(one.encode(), count) != record.partition
        }
        self._stray |= stray
        if not stray:
            return ""
        return (
            f"results of {min(stray)} do not count in partition {record.partition}, where it is not "
            "declared; publish them where its TargetDeclared is (librdkafka: partitioner=murmur2_random)"
        )

    async def _publish(self, caused: list[tuple[Any, ProbeEvent, Sequence[UptimeEvent]]]) -> None:
        outgoing: dict[int, list[OutgoingRecord]] = {}
        published: list[tracing.PublishedSpan] = []
        for record, probe_event, events in caused:
            cause = cause_of(record, PROBE_RESULTS.name)
            cause = tracing.record_probe_results(record, probe_event, cause)
            for step, event in enumerate(events):
                origin = Origin(PROBE_RESULTS.name, record.partition, record.offset, step)
                outgoing.setdefault(record.partition, []).append(
                    tracing.outgoing_event(
                        event, encode(event), SOURCE, cause, origin, record.timestamp, published
                    )
                )
                metrics.CHANGES.labels(type(event).__name__).inc()
        await self.ownership.check_membership()
        # Both topics have the same number of partitions and share the targets alike, so the order stays.
        await append_to_partitions(self._broker, self._settings.topic(UPTIME_CHANGES), outgoing)
        failpoint("sla.uptime.published")
        tracing.record_published(published)

    async def restore(self, number: int, store: StateStore) -> UptimePartition:
        """Returns a partition as it was saved last, or an empty one if nothing usable is saved.

        All probe results are then read again. If the first of them are no longer on the topic, the service
        stops.
        """
        partition = UptimePartition()
        if (saved := await store.restore(decode_states)) is not None:
            partition = UptimePartition(*saved, store.position)
        failpoint("sla.uptime.restored")
        log.info(
            "uptime.restored", partition=number, targets=len(partition.states), position=partition.position
        )
        return partition

    async def save(self, partition: UptimePartition, store: StateStore) -> None:
        """Saves the states of a partition, which must not change meanwhile."""
        data = encode_states(partition.states, partition.changed_at)
        pieces = await store.write_compressed(self._broker, data)
        failpoint("sla.uptime.pieces-saved")
        await store.write_manifest(self._broker, pieces, partition.position)

    async def work_between_batches(self) -> None:
        """There is nothing that no record brings about."""

    async def suspend(self) -> None:
        """Nothing else is written for the partitions."""
