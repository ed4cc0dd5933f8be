"""A service's FastStream broker, and publishing with it."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from aiokafka.codec import gzip_encode
from aiokafka.record.default_records import DefaultRecordBatchBuilder
from aiokafka.structs import RecordMetadata

from garant.client.author import current_author
from garant.events import Event, LocationEvent, ProbeResults, TargetConfigured, TargetsObserved
from garant.events.codec import encode
from shared.kafka.cloudevents import event_headers
from shared.kafka.consumer_stop import shield_stop
from shared.kafka.ordered_producer import count_partitions, split_by_partition
from shared.kafka.security import (
    TOKEN_PROVIDER,
    aiokafka_arguments,
    faststream_security,
)
from shared.settings import KafkaSettings
from shared.topics import MAX_RECORD_BYTES, TOPIC_OF, key_of

if TYPE_CHECKING:  # the import takes half a second, which would slow down commands
    from faststream.kafka import KafkaBroker


MAX_EVENT_BYTES = MAX_RECORD_BYTES - 1024 * 1024
"""The maximum size of an event. It leaves room for the source details that a journal entry adds."""
_BATCH_BYTES = 256 * 1024
"""The maximum size of a producer's batch. A larger record is sent alone."""
_GZIP_LEVEL = 6
"""The gzip level that Kafka's own clients use. aiokafka has no setting for it and uses level 9, which takes
twice as long for batches that are only 3 % smaller."""
_MAX_UNACKNOWLEDGED = 2_000
Publishable = Event | TargetConfigured | LocationEvent


def service_broker(
    settings: KafkaSettings, service: str, kind: type[KafkaBroker] | None = None
) -> KafkaBroker:
    """The FastStream broker of a service. Its producer is idempotent, waits until all replicas have a record,
    and compresses with gzip, which every client can read."""
    from faststream.kafka import KafkaBroker

    batches = sys.modules[DefaultRecordBatchBuilder.__module__]  # the compiled one, where there is one
    cast("Any", batches).gzip_encode = partial(gzip_encode, compresslevel=_GZIP_LEVEL)
    broker = (kind or KafkaBroker)(
        settings.bootstrap,
        security=faststream_security(settings),
        sasl_oauth_token_provider=aiokafka_arguments(settings).get(TOKEN_PROVIDER),
        client_id=f"garant-{service}",
        acks="all",
        enable_idempotence=True,
        max_request_size=MAX_RECORD_BYTES,
        max_batch_size=_BATCH_BYTES,
        compression_type="gzip",
        allow_auto_create_topics=False,
        apply_types=False,
        logger=None,
    )
    # FastStream stops its clients one by one, and a cancellation would leave the later ones open.
    cast("Any", broker).stop = shield_stop(broker.stop)
    return broker


async def send_record(
    broker: KafkaBroker,
    topic: str,
    data: bytes,
    *,
    key: bytes | None,
    headers: dict[str, str],
    partition: int | None = None,
) -> asyncio.Future[RecordMetadata]:
    """Gives a record to the producer, and returns a future that is done once every replica has it."""
    return await broker.publish(
        data,
        topic,
        key=key,
        partition=partition,
        headers=headers,
        correlation_id=headers["ce_id"],
        no_confirm=True,
    )


async def publish_events(
    settings: KafkaSettings,
    events: Iterable[Publishable],
    source: str,
    progress: Callable[[int], None] = lambda _: None,
) -> int:
    """Publishes `events` in order; returns how many, once the broker has acknowledged all of them."""
    broker = service_broker(settings, "publish")
    await broker.start()
    try:
        waiting: list[asyncio.Future[Any]] = []
        count = 0
        for event in events:
            waiting += await _send(broker, settings, event, source)
            count += 1
            if len(waiting) >= _MAX_UNACKNOWLEDGED:
                await asyncio.gather(*waiting)
                waiting.clear()
                progress(count)
        await asyncio.gather(*waiting)
        progress(count)
        return count
    finally:
        await broker.stop()


async def _send(
    broker: KafkaBroker, settings: KafkaSettings, event: Publishable, source: str
) -> list[asyncio.Future[Any]]:
    """Sends the event in one record, or in one for each partition to which its targets belong."""
    topic = settings.topic(TOPIC_OF[type(event)])
    records: Iterable[tuple[int | None, Publishable]] = [(None, event)]
    if isinstance(event, ProbeResults | TargetsObserved):
        records = split_by_partition(event, await count_partitions(broker, topic))
    waiting = []
    for partition, record in records:
        data = encode(record)
        headers = event_headers(
            data,
            type_name=type(record).__name__,
            source=source,
            time_ms=time.time_ns() // 1_000_000,
            author=current_author(),
        )
        waiting.append(
            await send_record(broker, topic, data, key=key_of(record), headers=headers, partition=partition)
        )
    return waiting
