"""A service's FastStream broker, and publishing with it."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, cast

from aiokafka.structs import RecordMetadata

from shared.kafka.consumer_stop import shield_stop
from shared.kafka.security import (
    TOKEN_PROVIDER,
    aiokafka_arguments,
    faststream_security,
)
from shared.settings import KafkaSettings
from shared.topics import MAX_RECORD_BYTES

if TYPE_CHECKING:  # half a second, which commands can do without
    from faststream.kafka import KafkaBroker


MAX_EVENT_BYTES = MAX_RECORD_BYTES - 1024 * 1024
"""The longest event that fits into an entry of the journal, which also says where the event came from."""
_BATCH_BYTES = 256 * 1024
"""How much a producer sends at once. A longer record is sent alone."""


def service_broker(
    settings: KafkaSettings, service: str, kind: type[KafkaBroker] | None = None
) -> KafkaBroker:
    """The FastStream broker of a service. Its producer is idempotent, waits until all replicas have a record,
    and compresses with gzip, which every client can read."""
    from faststream.kafka import KafkaBroker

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
    # It stops one client after the other, and a cancellation would leave the later ones open.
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
