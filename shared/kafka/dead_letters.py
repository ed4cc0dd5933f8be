"""Sets aside records that cannot be read."""

from __future__ import annotations

from typing import TYPE_CHECKING

import structlog

from garant.events.origin import Origin
from garant.time import plausible_instant
from shared.kafka import cloudevents
from shared.kafka.publish import MAX_EVENT_BYTES, send_record
from shared.kafka.topic_reader import KafkaRecord
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS
from shared.tracing import spans
from shared.tracing.context import add_trace_header, cause_of

if TYPE_CHECKING:  # the import takes half a second, which would slow down commands
    from faststream.kafka import KafkaBroker

log = structlog.get_logger()


async def send_to_dead_letters(
    broker: KafkaBroker,
    settings: KafkaSettings,
    record: KafkaRecord,
    source_topic: str,
    reason: str,
    service: str,
) -> None:
    """Publishes an unreadable record on `dead.letters`, with its original bytes (up to MAX_EVENT_BYTES), its
    origin and the reason."""
    origin = Origin(source_topic, record.partition, record.offset)
    data = (record.value or b"")[:MAX_EVENT_BYTES]
    headers = cloudevents.event_headers(
        data,
        type_name="DeadLetter",
        source=f"/garant/{service}",
        time_ms=plausible_instant(record.timestamp),
        origin=origin,
    )
    headers[cloudevents.DEAD_LETTER_REASON] = reason
    with spans.logging_trace(add_trace_header(headers, cause_of(record, source_topic).trace)):
        log.error("record.undecodable", service=service, origin=str(origin), reason=reason)
    await (await send_record(broker, settings.topic(DEAD_LETTERS), data, key=record.key, headers=headers))
