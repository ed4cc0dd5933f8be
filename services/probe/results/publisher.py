"""Publishes probe results to Kafka, in order and acknowledged by all replicas."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager

import structlog
from faststream.kafka import KafkaBroker

from garant.errors import OperatorError
from garant.events import Event, LocationEvent, ProbeResults, RequestsCounted, TargetDeclared
from garant.events.codec import encode
from services.probe.results.records import WaitingEvent, decode_record
from shared.clock import wall_clock
from shared.kafka.cloudevents import event_headers
from shared.kafka.ordered_producer import (
    OutgoingRecord,
    append_by_key,
    append_to_partitions,
    count_partitions,
    partition_of,
    split_by_partition,
)
from shared.kafka.permissions import PERMISSION_ERRORS, user
from shared.kafka.publish import service_broker
from shared.kafka.security import check_connection
from shared.runtime.failpoints import failpoint
from shared.settings import KafkaSettings
from shared.targets.reference_hosts import OWN_REFERENCES_HEADER
from shared.topics import PROBE_LOCATIONS, PROBE_RESULTS, UPTIME_CHANGES, key_of

log = structlog.get_logger()

_COUNTS_WITHIN_S = 30.0


class Publisher:
    """The Kafka producer of an agent or the receiver. It connects on demand, and again after a failure."""

    def __init__(self, settings: KafkaSettings, location: str) -> None:
        self._settings = settings
        self._topic = settings.topic(PROBE_RESULTS)
        self._location = location
        self._broker: KafkaBroker | None = None
        self._refusal = ""
        self.has_own_references = False
        """Whether records say that the agent's file names reference hosts, so that staff are not asked."""

    async def send(self, records: Sequence[bytes]) -> None:
        """Publishes records made by `encode_record`, and returns once all are acknowledged.

        If the broker is unreachable, raises the Kafka client's error. Some records may have arrived by then,
        but sending them again does no harm.
        """
        await self.send_events((self._location, decode_record(record)) for record in records)

    async def send_events(self, events: Iterable[tuple[str, WaitingEvent]]) -> None:
        """Publishes (location, event) pairs, and returns once all are acknowledged. Raises like `send`."""
        async with self._connected() as broker:
            partitions = await count_partitions(broker, self._topic)
            outgoing: dict[int, list[OutgoingRecord]] = defaultdict(list)
            for location, event in events:
                for partition, each in _divide(location, event, partitions):
                    if self.has_own_references:
                        each.headers[OWN_REFERENCES_HEADER] = "true"
                    outgoing[partition].append(each)
                await asyncio.sleep(0)  # so that checks can start on time
            failpoint("probe.outbox.sent")
            await append_to_partitions(broker, self._topic, outgoing)

    async def send_location_events(
        self, events: Iterable[LocationEvent], removed: Iterable[LocationEvent] = ()
    ) -> None:
        """Publishes events on `probe.locations`, and then deletes the `removed` ones. Raises like `send`."""
        now = wall_clock()
        records = [_outgoing(one.location, one, now, key_of(one)) for one in events]
        records += [OutgoingRecord(None, {}, key_of(one)) for one in removed]
        async with self._connected() as broker:
            await append_by_key(broker, self._settings.topic(PROBE_LOCATIONS), records)

    @asynccontextmanager
    async def _connected(self) -> AsyncIterator[KafkaBroker]:
        try:
            yield await self._connect()
        except BaseException:
            await self.stop()
            raise

    async def send_counts(self, counts: Sequence[RequestsCounted]) -> None:
        """Publishes request counts, and returns once they are acknowledged. Raises OperatorError.

        `counts` is empty as long as no request has failed. An empty call still looks up the topic, so that a
        missing permission shows early.
        """
        topic = self._settings.topic(UPTIME_CHANGES)
        try:
            async with asyncio.timeout(_COUNTS_WITHIN_S):
                broker = await self._connect()
                partitions = await count_partitions(broker, topic)
                outgoing: dict[int, list[OutgoingRecord]] = defaultdict(list)
                for one in counts:
                    key = one.target.encode()
                    outgoing[partition_of(key, partitions)].append(
                        _outgoing(self._location, one, one.until, key)
                    )
                    await asyncio.sleep(0)  # so that checks can start on time
                await append_to_partitions(broker, topic, outgoing)
        except Exception as error:
            await self.stop()
            if isinstance(error, PERMISSION_ERRORS):
                name = user(self._settings, "requests")
                raise OperatorError(
                    f"this agent may not write {topic}; run it as the Kafka user {name}"
                ) from error
            raise OperatorError(f"Kafka is unavailable ({type(error).__name__})") from error

    async def _connect(self) -> KafkaBroker:
        if self._broker is None:
            await self._check_connection()
            self._broker = service_broker(self._settings, "probe")
            await self._broker.start()
        return self._broker

    async def _check_connection(self) -> None:
        """Raises OperatorError unless a broker accepts a connection, and logs each refusal once. Call it
        before starting the Kafka client, because a client that fails to start leaks resources."""
        try:
            await check_connection(self._settings)
        except OperatorError as error:
            if str(error) != self._refusal:
                self._refusal = str(error)
                log.error("kafka.refused", error=self._refusal, what="results wait on disk; nothing is lost")
            raise
        self._refusal = ""

    async def stop(self, within_s: float = 3.0) -> None:
        """Closes the connection. Unacknowledged records may or may not arrive."""
        broker, self._broker = self._broker, None
        if broker is None:
            return
        try:
            async with asyncio.timeout(within_s):
                await broker.stop()
        except Exception as error:  # the broker may be unreachable
            log.debug("publisher.stop_failed", reason=type(error).__name__)


def _divide(location: str, event: WaitingEvent, partitions: int) -> Iterator[tuple[int, OutgoingRecord]]:
    """Yields (partition, record) pairs for `event`, which is split by the partitions of its targets."""
    if isinstance(event, TargetDeclared):
        key = event.target.encode()
        yield partition_of(key, partitions), _outgoing(location, event, event.at, key)
        return
    whole = ProbeResults(location, event.slot, event.results)
    if not event.results:
        yield 0, _outgoing(location, whole, event.slot)
    for partition, results in split_by_partition(whole, partitions):
        yield partition, _outgoing(location, results, event.slot)


def _outgoing(
    location: str, event: Event | LocationEvent, time_ms: int, key: bytes | None = None
) -> OutgoingRecord:
    data, source = encode(event), f"/garant/probe/{location}"
    headers = event_headers(data, type_name=type(event).__name__, source=source, time_ms=time_ms)
    return OutgoingRecord(data, headers, key)
