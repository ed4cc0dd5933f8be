"""Feeds a FastStream subscriber with the batches of `shared.kafka.topic_reader`."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Any, TypeAlias, cast

import structlog
from aiokafka import AIOKafkaConsumer, TopicPartition
from aiokafka.errors import ConsumerStoppedError
from aiokafka.errors import KafkaError as ClientError

from garant.errors import OperatorError
from shared.kafka.idle_fetches import LONG_WAIT_MS, lengthen_idle_fetches
from shared.kafka.permissions import PERMISSION_ERRORS
from shared.kafka.topic_reader import READER_OPTIONS, Batch, TopicReader
from shared.settings import KafkaSettings

if TYPE_CHECKING:  # half a second, which commands can do without
    from faststream.kafka import KafkaBroker
    from faststream.kafka.message import KafkaAckableMessage

log = structlog.get_logger()


_FETCH_WAIT_MS, _IDLE_FETCH_WAIT_MS = 100, 500
"""How long the broker waits for a record before it answers a fetch with none: at first or in a backlog,
and once none comes. Until then, other requests of the same consumer wait, too, such as those with which a
service starts."""
_FETCHER_TIMEOUT_MS = LONG_WAIT_MS
"""How often the client's fetching task wakes without a cause. An answer, a seek or a rebalance wakes it at
once. With the default, these wake-ups are the most frequent ones of an idle service."""

BatchHandler: TypeAlias = "Callable[[Batch, AIOKafkaConsumer], Awaitable[None]]"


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
        await handle(batch, cast("AIOKafkaConsumer", message.consumer))

    subscriber(handle_message, parser=parse, decoder=keep_message)

    reader: TopicReader | None = None
    fetched: list[Batch] = []
    is_idle = False

    async def fetch_or_report(consumer: AIOKafkaConsumer) -> list[Batch]:
        """The batch is in a list until it is handled. If the framework fails before that, which it does in
        silence, the same batch is given to it again."""
        nonlocal reader, is_idle
        if reader is None or reader.consumer is not consumer:
            lengthen_idle_fetches(consumer)
            reader = reader_type(consumer)
            fetched.clear()
        if fetched:
            log.error("kafka.batch.not-handled", next="tries again")
            await asyncio.sleep(1)
            return fetched
        had_partitions = bool(consumer.assignment())
        try:  # the framework sleeps where it gets nothing, and would be late for the next record
            batch = await reader.fetch(LONG_WAIT_MS if is_idle else 1_000, subscriber.max_records)
        except (OperatorError, *PERMISSION_ERRORS) as error:
            on_refusal(error)
            raise ConsumerStoppedError from error
        except ClientError as error:  # the framework tries again, and says nothing
            log.warning("kafka.group.error", error=repr(error), next="tries again")
            raise
        is_idle = had_partitions and not batch.next_offsets
        if batch.next_offsets:
            fetched.append(batch)
            if len(batch) == subscriber.max_records:  # a backlog: its handler may ask the broker each time
                reader.set_fetch_wait(_FETCH_WAIT_MS)
        elif is_idle:
            reader.set_fetch_wait(idle_wait_ms)
        return fetched

    cast("Any", subscriber).get_msg = fetch_or_report
    cast("Any", subscriber).get_log_context = lambda _: {}  # it looks at a first record, and logs nothing
    return subscriber


async def commit_offsets(consumer: AIOKafkaConsumer, next_offsets: dict[TopicPartition, int]) -> None:
    """Commits the offsets of the records that are to be read next, so that the lag can be seen.

    The broker refuses that where the partitions have gone to another instance. That is no loss, because the
    offsets that count are stored with the results.
    """
    try:
        if next_offsets:
            await consumer.commit(next_offsets)
    except ClientError as error:
        log.warning("commit.refused", error=str(error))
