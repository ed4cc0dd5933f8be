"""Waiting for the broker, and consuming and publishing in a service (with FastStream).

`shared.read_topic` reads topics up to their end, and `shared.topic_admin` creates them.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Any, TypeAlias, cast

import structlog
from aiokafka import AIOKafkaConsumer
from aiokafka.errors import ConsumerStoppedError
from aiokafka.errors import KafkaError as ClientError
from aiokafka.structs import RecordMetadata

from shared import cloudevents
from shared.errors import OperatorError
from shared.kafka_permissions import PERMISSION_ERRORS
from shared.kafka_security import (
    TOKEN_PROVIDER,
    UNREACHABLE,
    BrokerRefused,
    NoToken,
    aiokafka_arguments,
    check_connection,
    faststream_security,
)
from shared.read_topic import BrokerUnreachable as BrokerUnreachable
from shared.read_topic import Record as Record
from shared.read_topic import offsets_since as offsets_since
from shared.read_topic import open_reader as open_reader
from shared.read_topic import partition_offsets as partition_offsets
from shared.read_topic import read_partition as read_partition
from shared.read_topic import read_ranges as read_ranges
from shared.read_topic import read_topic as read_topic
from shared.settings import KafkaSettings
from shared.time import plausible_instant
from shared.topic_reader import FOLLOWER_WAIT_MS as FOLLOWER_WAIT_MS
from shared.topic_reader import READER_OPTIONS, TopicReader
from shared.topic_reader import Batch as Batch
from shared.topic_reader import RecordsMissing as RecordsMissing
from shared.topic_reader import RecordsUnreadable as RecordsUnreadable
from shared.topic_reader import check_next_offsets as check_next_offsets
from shared.topic_reader import open_consumer as open_consumer
from shared.topics import DEAD_LETTERS, MAX_RECORD_BYTES
from shared.tracing import spans
from shared.tracing.context import add_trace_header, cause_of

if TYPE_CHECKING:  # half a second, which commands can do without
    from faststream.kafka import KafkaBroker
    from faststream.kafka.message import KafkaAckableMessage

log = structlog.get_logger()

MAX_EVENT_BYTES = MAX_RECORD_BYTES - 1024 * 1024
"""The longest event that fits into an entry of the journal, which also says where the event came from."""
_BATCH_BYTES = 256 * 1024
"""How much a producer sends at once. A longer record is sent alone."""


def wait_for_broker(settings: KafkaSettings, *, report: Callable[[str], None] | None = None) -> None:
    """Returns once the broker answers and accepts our credentials. Where it has to wait, it says so once: to
    people with `report`, else in the log. Raises BrokerUnreachable after `wait_s`, and BrokerRefused at
    once."""
    deadline = time.monotonic() + settings.wait_s
    reported = False
    while True:
        try:
            asyncio.run(check_connection(settings))
            return
        except BrokerRefused:
            raise
        except UNREACHABLE as error:
            if time.monotonic() >= deadline:
                if isinstance(error, NoToken):
                    raise BrokerUnreachable(str(error)) from error
                raise BrokerUnreachable(
                    f"No Kafka broker answered at {settings.bootstrap} within {settings.wait_s:g} s. "
                    "Start it, or set GARANT_KAFKA_BOOTSTRAP to its address."
                    + (_HINT.format(settings.security_protocol) if _was_closed(error) else "")
                ) from error
            if not reported:
                reported = True
                if report is None:
                    log.warning("kafka.waiting", bootstrap=settings.bootstrap, up_to_s=settings.wait_s)
                else:
                    report(f"waiting for Kafka at {settings.bootstrap} (up to {settings.wait_s:g} s)")
            time.sleep(0.5)


_HINT = (
    " A server answers there, but closes the connection. Check that GARANT_KAFKA_SECURITY_PROTOCOL ({}) is "
    "right for this port, and that the broker accepts our certificate if it asks for one."
)


def _was_closed(error: BaseException) -> bool:
    return isinstance(error, ConnectionResetError) or str(error).endswith(" closed")


def service_broker(
    settings: KafkaSettings, service: str, kind: type[KafkaBroker] | None = None
) -> KafkaBroker:
    """The FastStream broker of a service. Its producer is idempotent, waits until all replicas have a record,
    and compresses with gzip, which every client can read."""
    from faststream.kafka import KafkaBroker

    return (kind or KafkaBroker)(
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


_FETCH_WAIT_MS, _IDLE_FETCH_WAIT_MS = 100, 500
"""How long the broker waits for a record before it answers a fetch with none: at first or in a backlog,
and once none comes. Until then, other requests of the same consumer wait, too, such as those with which a
service starts."""
_FETCHER_TIMEOUT_MS = 1_000
"""How often the client's fetching task wakes without a cause. An answer, a seek or a rebalance wakes it at
once. With the default, these wake-ups are the most frequent ones of an idle service."""

BatchHandler: TypeAlias = "Callable[[Batch, Any], Awaitable[None]]"


def subscribe_batches(
    broker: KafkaBroker,
    settings: KafkaSettings,
    topics: Sequence[str],
    handle: BatchHandler,
    on_refusal: Callable[[Exception], object],
    *,
    reader_type: type[TopicReader] = TopicReader,
    idle_wait_ms: int = _IDLE_FETCH_WAIT_MS,
    **options: Any,
) -> Any:
    """Makes `broker` call `handle(records, consumer)` with batches of raw records; returns the subscriber.

    `handle` commits the offsets itself, after it has stored the results. It must not raise, since the
    framework would drop the exception. A batch may be empty: see `next_offsets_of`. Nothing is read of a
    partition before the caller has moved the consumer there. `on_refusal` gets the error once the broker no
    longer allows us to read, or records are gone or unreadable; no batch follows. `reader_type` makes the
    batches. While no records come, the consumer's other requests may have to wait for `idle_wait_ms`.
    """
    from faststream import AckPolicy
    from faststream.kafka.message import KafkaAckableMessage

    if "group_id" in options:
        session_ms = int(settings.session_s * 1_000)
        options = {
            "session_timeout_ms": session_ms,
            "heartbeat_interval_ms": session_ms // 4,
            **options,
        }
    subscriber = broker.subscriber(
        *topics,
        batch=True,
        ack_policy=AckPolicy.MANUAL,
        no_reply=True,
        **{
            **READER_OPTIONS,
            "fetch_max_wait_ms": _FETCH_WAIT_MS,
            "consumer_timeout_ms": _FETCHER_TIMEOUT_MS,
            **options,
        },
    )

    # The framework's own parser decodes every header, which is slow, and it drops a batch where that fails.
    async def parse(batches: Any) -> KafkaAckableMessage:
        return KafkaAckableMessage(raw_message=batches, body=b"", consumer=subscriber.consumer)

    async def keep_message(message: KafkaAckableMessage) -> KafkaAckableMessage:
        return message

    async def handle_message(message: KafkaAckableMessage) -> None:
        # The framework's message and its parser's cache refer to each other. With the batch in it, every
        # record would stay in memory until the garbage collector runs, which costs more than handling them.
        batch = cast("list[Batch]", message.raw_message).pop()
        await handle(batch, message.consumer)

    subscriber(handle_message, parser=parse, decoder=keep_message)

    reader: TopicReader | None = None
    fetched: list[Batch] = []

    async def fetch_or_report(consumer: AIOKafkaConsumer) -> list[Batch]:
        """The batch is in a list until it is handled. If the framework fails before that, which it does in
        silence, the same batch is given to it again."""
        nonlocal reader
        if reader is None or reader.consumer is not consumer:
            reader = reader_type(consumer)
            fetched.clear()
        if fetched:
            log.error("kafka.batch.not-handled", next="tries again")
            await asyncio.sleep(1)
            return fetched
        had_partitions = bool(consumer.assignment())
        try:  # the framework sleeps where it gets nothing, and would be late for the next record
            batch = await reader.fetch(1_000, subscriber.max_records)
        except (OperatorError, *PERMISSION_ERRORS) as error:
            on_refusal(error)
            raise ConsumerStoppedError from error
        except ClientError as error:  # the framework tries again, and says nothing
            log.warning("kafka.group.error", error=repr(error), next="tries again")
            raise
        if batch.next_offsets:
            fetched.append(batch)
            if len(batch) == subscriber.max_records:  # a backlog: its handler may ask the broker each time
                consumer._fetcher._fetch_max_wait_ms = _FETCH_WAIT_MS
        elif had_partitions:
            consumer._fetcher._fetch_max_wait_ms = idle_wait_ms
        return fetched

    cast("Any", subscriber).get_msg = fetch_or_report
    cast("Any", subscriber).get_log_context = lambda _: {}  # it looks at a first record, and logs nothing
    return subscriber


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


async def commit_offsets(consumer: Any, next_offsets: dict[Any, int]) -> None:
    """Commits the offsets of the records that are to be read next, so that the lag can be seen.

    The broker refuses that where the partitions have gone to another instance. That is no loss, because the
    offsets that count are stored with the results.
    """
    try:
        if next_offsets:
            await consumer.commit(next_offsets)
    except ClientError as error:
        log.warning("commit.refused", error=str(error))


async def send_to_dead_letters(
    broker: KafkaBroker, settings: KafkaSettings, record: Any, source_topic: str, reason: str, service: str
) -> None:
    """Publishes a record that cannot be read on dead.letters: its bytes as they are (at most
    MAX_EVENT_BYTES), where it came from, and the reason."""
    origin = cloudevents.Origin(source_topic, record.partition, record.offset)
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
