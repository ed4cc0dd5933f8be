"""Publishes the uptime projection's events in order, while the worker goes on with the next records."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from faststream.kafka import KafkaBroker

from garant.events import Event, ProbeEvent
from garant.events.codec import encode
from garant.events.origin import Origin
from services.sla.projections.states.uptime_projection import UptimeEvent
from services.sla.runtime import metrics, tracing
from shared.kafka.ordered_producer import OutgoingRecord, append_to_partitions
from shared.kafka.topic_reader import KafkaRecord
from shared.runtime.failpoints import failpoint
from shared.topics import PROBE_RESULTS
from shared.tracing.context import Cause, cause_of

SOURCE = "/garant/sla/uptime"
_MAX_WAITING = 1_000
"""The worker pauses when this many events are waiting to be sent to the broker."""


class UptimePublisher:
    """Appends events to `topic` in the background, and calls `check_membership` before each append.

    After a failure nothing more is appended, and every call raises the error. A later event must not overtake
    a lost event, and the state that caused the lost event must not be saved.
    """

    def __init__(
        self, broker: KafkaBroker, topic: str, check_membership: Callable[[], Awaitable[None]]
    ) -> None:
        self._broker = broker
        self._topic = topic
        self._check_membership = check_membership
        self._waiting: dict[int, list[OutgoingRecord]] = {}
        self._spans: list[tracing.PublishedSpan] = []
        self._appending: asyncio.Task[None] | None = None

    async def publish(self, record: KafkaRecord, cause: ProbeEvent, events: Sequence[UptimeEvent]) -> None:
        """Starts publishing the `events` that resulted from the probe event `cause` in `record`."""
        trace = tracing.record_probe_results(record, cause, cause_of(record, PROBE_RESULTS.name))
        first = Origin(PROBE_RESULTS.name, record.partition, record.offset)
        await self.publish_from(first, trace, record.timestamp, events)

    async def publish_from(self, first: Origin, trace: Cause, at: int, events: Sequence[Event]) -> None:
        """Starts publishing `events`, caused at `at` (ms). The first event gets the origin header `first`,
        and each further event gets the next `step` of that origin."""
        self.raise_failure()
        # probe.results and uptime.changes are partitioned alike, so each target's events stay in order.
        waiting = self._waiting.setdefault(first.partition, [])
        for step, event in enumerate(events, first.step):
            origin = Origin(first.stream, first.partition, first.offset, step)
            waiting.append(
                tracing.outgoing_event(event, encode(event), SOURCE, trace, origin, at, self._spans)
            )
            metrics.CHANGES.labels(type(event).__name__).inc()
        if self._appending is None or self._appending.done():
            self._appending = asyncio.create_task(self._append_waiting())
        if sum(map(len, self._waiting.values())) >= _MAX_WAITING:
            await self.flush()

    async def flush(self) -> None:
        """Returns once all events are acknowledged."""
        if self._appending is not None:
            await asyncio.shield(self._appending)

    def raise_failure(self) -> None:
        if self._appending is not None and self._appending.done():
            self._appending.result()

    def forget_failure(self) -> None:
        """Drops the events that could not be published. The states that caused them must be dropped, too."""
        self._waiting, self._spans, self._appending = {}, [], None

    async def _append_waiting(self) -> None:
        while self._waiting:
            await self._check_membership()
            outgoing, spans = self._waiting, self._spans
            self._waiting, self._spans = {}, []
            await append_to_partitions(self._broker, self._topic, outgoing)
            failpoint("sla.uptime.published")
            tracing.record_published(spans)
