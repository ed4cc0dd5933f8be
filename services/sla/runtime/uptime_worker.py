"""Runs the uptime projection: reads probe.results, and publishes uptime.changes.

Events are acknowledged before the state is saved, and the state is saved before offsets are committed. After
a crash the records since the last save are applied again, which publishes the same events once more.

The exception is the event that makes a silent target unmeasured. No record causes it, so applying the records
again would not repeat it. That event is saved first and published afterwards.
"""

from __future__ import annotations

import asyncio
from bisect import bisect_right
from collections import deque
from collections.abc import Iterable
from functools import partial
from typing import Any

import structlog
from aiokafka import TopicPartition
from faststream.kafka import KafkaBroker
from msgspec import Struct, field

from garant.events import ProbeEvent, ProbeResults, TargetStateChanged
from garant.events.codec import decode_event, encode
from garant.events.origin import Origin
from services.sla.projections.states.probe_records import apply_probe_records
from services.sla.projections.states.silence import FIRST_ENDING_STEP, SilenceWatch, end_measuring
from services.sla.projections.states.state_codec import (
    STATE_VERSION,
    Endings,
    decode_endings,
    decode_states,
    encode_states,
)
from services.sla.projections.states.target_state import TargetState
from services.sla.projections.states.uptime_projection import UptimeEvent
from services.sla.runtime import metrics
from services.sla.runtime.fetching.record_runs import MAX_BYTES, RecordRun, RunReader
from services.sla.runtime.partition_ownership import MembershipLost, PartitionOwnership
from services.sla.runtime.state_store import StateStore
from services.sla.runtime.uptime_publisher import UptimePublisher
from shared.clock import wall_clock
from shared.kafka.dead_letters import send_to_dead_letters
from shared.kafka.ordered_producer import partition_of
from shared.kafka.topic_reader import KafkaRecord
from shared.runtime.failpoints import failpoint
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES, UPTIME_STATE
from shared.tracing.context import Cause, new_trace

log = structlog.get_logger()

_AGENTS = b"/garant/probe/"
"""The `ce_source` prefix of Garant's own agents. Their records are not checked for a wrong partition, because
the agents partition correctly and send too many results to check."""
MAX_RECORDS = 2_000
"""The most records in a batch, which MAX_BYTES limits too. Heartbeats and health checks are answered between
batches. With smaller batches, the framework's overhead becomes noticeable."""


class UptimePartition(Struct):
    """The uptime projection of one partition of probe.results."""

    states: dict[str, TargetState] = {}
    changed_at: dict[str, int] = {}
    """When (ms) each target's last published state began."""
    position: int = -1
    """The last offset that is done with: an applied record, a transaction marker or an aborted record."""
    endings: Endings = field(default_factory=Endings)
    watch: SilenceWatch = field(default_factory=SilenceWatch)

    def pass_holes(self, offset: int) -> None:
        """Advances the position to `offset`, past offsets that have no record to apply."""
        self.position = max(self.position, offset)

    def note_changes(self, events: Iterable[UptimeEvent]) -> None:
        for event in events:
            if isinstance(event, TargetStateChanged):
                self.changed_at[event.target] = max(int(event.at), self.changed_at.get(event.target, 0))


class UptimeWorker:
    """Runs the uptime projection on the partitions of probe.results that this instance owns."""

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
            reader_type=RunReader,
            title="uptime projection",
        )
        self.partitions = self.ownership.partitions
        self._publisher = UptimePublisher(
            broker, settings.topic(UPTIME_CHANGES), self.ownership.check_membership
        )

    async def apply(self, waiting: deque[Any]) -> bool:
        """Applies some of the `waiting` records or runs of records, and starts publishing their events.
        Returns whether any are left."""
        failpoint("sla.uptime.read")
        self._publisher.raise_failure()
        applied, size = [], 0
        while waiting and size < MAX_BYTES:
            run = _take_run(waiting)
            applied.append(run)
            size += run.size
            if (partition := self.partitions.get(run.partition)) is not None:
                await self._apply_run(run, partition)
        failpoint("sla.uptime.applied")
        self.ownership.note_applied(applied)
        await asyncio.sleep(0)  # lets other tasks run, which they could not while fetched records wait
        return bool(waiting)

    async def _apply_run(self, run: RecordRun, partition: UptimePartition) -> None:
        if run.offsets[-1] <= partition.position:
            return
        if known := bisect_right(run.offsets, partition.position):
            run = run.part(slice(known, None))
        await self._publish_endings(run.partition, partition)
        partition.position, partition.endings.published = run.offsets[-1], 0
        applied = apply_probe_records(partition.states, run.values, run.timestamps)
        metrics.RESULTS.inc(applied.results)
        problems = [*applied.refused]
        for index, event, targets in applied.undeclared:
            if problem := self._find_stray_results(run, index, event, targets):
                problems.append((index, problem))
        for index, problem in sorted(problems):
            await self._report(run.record(index), problem)
        for index, event, events in applied.caused:
            partition.note_changes(events)
            await self._publisher.publish(run.record(index), event, events)

    async def _report(self, record: KafkaRecord, reason: str) -> None:
        await send_to_dead_letters(self._broker, self._settings, record, PROBE_RESULTS.name, reason, "sla")
        metrics.DEAD_LETTERS.labels(PROBE_RESULTS.name).inc()

    def _find_stray_results(self, run: RecordRun, index: int, event: ProbeEvent, targets: set[str]) -> str:
        """Returns an error message if results for the undeclared `targets` were sent to the wrong partition,
        and otherwise "". Each target is reported only once, not for every slot."""
        if isinstance(event, ProbeResults):
            source = dict(run.record(index).headers).get("ce_source") or b""
            if source.startswith(_AGENTS):
                return ""
        count = self._settings.partitions(PROBE_RESULTS)
        stray = {one for one in targets - self._stray if partition_of(one.encode(), count) != run.partition}
        self._stray |= stray
        if not stray:
            return ""
        return (
            f"results of {min(stray)} do not count in partition {run.partition}, where it is not "
            "declared; publish them where its TargetDeclared is (librdkafka: partitioner=murmur2_random)"
        )

    async def restore(self, number: int, store: StateStore) -> UptimePartition:
        """Returns a partition from its last saved state, or an empty partition if no usable state is saved.

        Without a state, all probe results are read again, and the service stops if Kafka has deleted some.
        """
        partition = UptimePartition()
        if saved := await store.restore(lambda data: (decode_states(data), decode_endings(data))):
            # Ending the targets that fell silent under an earlier release would restate closed months.
            partition = UptimePartition(*saved[0], store.position, saved[1] or Endings(int(wall_clock())))
        failpoint("sla.uptime.restored")
        log.info(
            "uptime.restored", partition=number, targets=len(partition.states), position=partition.position
        )
        return partition

    async def save(self, partition: UptimePartition, store: StateStore) -> None:
        """Saves a partition once its events are acknowledged. The partition must not change meanwhile."""
        await self._publisher.flush()
        data = encode_states(partition.states, partition.changed_at, partition.endings)
        pieces = await store.write_compressed(self._broker, data)
        failpoint("sla.uptime.pieces-saved")
        await store.write_manifest(self._broker, pieces, partition.position)

    async def work_between_batches(self) -> None:
        """Marks targets as unmeasured after too long a silence. Raises any earlier publishing error."""
        self._publisher.raise_failure()
        for number, partition in self.partitions.items():
            if events := end_measuring(partition.states, self._find_silent(number, partition)):
                partition.note_changes(events)
                partition.endings.unpublished += map(encode, events)
                await self.ownership.save_now(number)
            await self._publish_endings(number, partition)

    def _find_silent(self, number: int, partition: UptimePartition) -> list[str]:
        consumer, states = self.ownership.subscriber.consumer, partition.states
        place = TopicPartition(self._settings.topic(PROBE_RESULTS), number)
        if place not in consumer.assignment() or (now := consumer.last_poll_timestamp(place)) is None:
            return []
        silent = partition.watch.find_silent(states, partition.position, consumer.highwater(place), now)
        return [target for target in silent if states[target].newest_slot >= partition.endings.since]

    async def _publish_endings(self, number: int, partition: UptimePartition) -> None:
        endings = partition.endings
        if events := [decode_event(data) for data in endings.unpublished]:
            step = FIRST_ENDING_STEP + endings.published
            first = Origin(PROBE_RESULTS.name, number, partition.position, step)
            trace = Cause(new_trace(first, endings.unpublished[0]), has_span=False)
            endings.published, endings.unpublished = endings.published + len(events), []
            self.ownership.save_again([number])
            await self._publisher.publish_from(first, trace, wall_clock(), events)

    async def suspend(self) -> None:
        """Returns once all events are acknowledged."""
        try:
            await self._publisher.flush()
        except MembershipLost:  # all partitions are given up, and restored if they come back
            self._publisher.forget_failure()
            raise


def _take_run(waiting: deque[Any]) -> RecordRun:
    """Pops the next consecutive records from `waiting`, but not so many that they block the event loop."""
    first = waiting.popleft()
    run = first if isinstance(first, RecordRun) else RecordRun.of(first)
    while run.size > 2 * MAX_BYTES and (half := len(run.values) // 2):
        waiting.appendleft(run.part(slice(half, None)))
        run = run.part(slice(half))
    return run
