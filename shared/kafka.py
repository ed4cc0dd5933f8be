"""Reading topics from start to end (blocking), and consuming and publishing in a service (with FastStream).

All records come through `shared.topic_reader`; kafka-python-ng looks up partitions and offsets.
`shared.topic_admin` creates the topics.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, contextmanager, nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias, cast

import structlog
from aiokafka import AIOKafkaConsumer
from aiokafka.errors import ConsumerStoppedError
from aiokafka.errors import KafkaError as ClientError
from aiokafka.structs import RecordMetadata
from aiokafka.structs import TopicPartition as AsyncTopicPartition
from kafka import KafkaConsumer, TopicPartition
from kafka.errors import KafkaError, TopicAuthorizationFailedError
from kafka.future import Future
from kafka.protocol.offset import OffsetRequest

from shared import cloudevents
from shared.errors import OperatorError
from shared.kafka_permissions import PERMISSION_ERRORS, explain_error, permission_missing
from shared.kafka_security import (
    UNREACHABLE,
    blocking_arguments,
    check_connection,
    faststream_security,
)
from shared.settings import KafkaSettings
from shared.time import plausible_instant
from shared.topic_reader import FOLLOWER_WAIT_MS as FOLLOWER_WAIT_MS
from shared.topic_reader import READER_OPTIONS, KafkaRecord, TopicReader, follow_partitions
from shared.topic_reader import Batch as Batch
from shared.topic_reader import RecordsMissing as RecordsMissing
from shared.topic_reader import RecordsUnreadable as RecordsUnreadable
from shared.topic_reader import check_next_offsets as check_next_offsets
from shared.topic_reader import open_consumer as open_consumer
from shared.topics import DEAD_LETTERS, MAX_RECORD_BYTES, Topic
from shared.tracing import spans
from shared.tracing.context import add_trace_header, cause_of

if TYPE_CHECKING:  # half a second, which commands can do without
    from faststream.kafka import KafkaBroker
    from faststream.kafka.message import KafkaAckableMessage

log = structlog.get_logger()

MAX_EVENT_BYTES = MAX_RECORD_BYTES - 1024 * 1024
"""The longest event that fits into an entry of the journal, which also says where the event came from."""
_READER_WAIT_MS = 20
"""How long the broker waits for new records when somebody reads up to the present end. Other requests on the
connection wait, too."""
_GIVE_UP_AFTER_S = 120
"""How long somebody who reads up to the present end waits for a broker that sends nothing."""
_READ_COMMITTED = 1
_BATCH_BYTES = 256 * 1024
"""How much a producer sends at once. A longer record is sent alone."""


class BrokerUnreachable(OperatorError):
    """No broker answered in time."""


class Record(NamedTuple):
    """A record that was read; `timestamp_ms` is when the broker appended it, on topics with append time."""

    partition: int
    offset: int
    timestamp_ms: int
    key: bytes | None
    value: bytes | None
    headers: dict[str, str]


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
        except UNREACHABLE as error:
            if time.monotonic() >= deadline:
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


def read_topic(
    settings: KafkaSettings, topic: Topic, starts: Mapping[int, int] | None = None, reader: Any = None
) -> Iterator[Record]:
    """Reads the committed records that are on the topic now, partition by partition, each in order.

    `starts` has the first offset to read for each partition, and leaves out the others; without it the whole
    topic is read. `reader` is a connection from `open_reader`. Raises RecordsMissing where the broker has
    deleted the first record asked for although the topic is kept for ever, RecordsUnreadable,
    PermissionMissing and BrokerUnreachable.
    """
    with nullcontext(reader) if reader is not None else open_reader(settings) as consumer:
        name = settings.topic(topic)
        try:
            partitions = [
                TopicPartition(name, number)
                for number in _list_partitions(consumer, settings, name)
                if starts is None or number in starts
            ]
            first_offsets = consumer.beginning_offsets(partitions)
            ends = consumer.end_offsets(partitions)
            ranges = {}
            for one in partitions:
                start, first = (starts or {}).get(one.partition, 0), first_offsets[one]
                if first > start and not topic.compacted and topic.kept_ms is None:
                    raise RecordsMissing(
                        f"{name}/{one.partition} begins at offset {first}, but {start} is needed: records "
                        "that are kept for ever are gone. Restore the topic from its backup."
                    )
                ranges[one.partition] = (max(first, start), ends[one])
        except TopicAuthorizationFailedError as error:
            raise permission_missing(settings, f"read {name}") from error
    yield from map(_to_record, read_ranges(settings, topic, ranges))


def read_partition(settings: KafkaSettings, topic: Topic, partition: int, start: int = 0) -> Iterator[Record]:
    """Reads a partition from offset `start` to its present end. Raises like `read_topic`."""
    place = AsyncTopicPartition(settings.topic(topic), partition)

    async def find_range(consumer: AIOKafkaConsumer) -> tuple[int, int]:
        first = start
        if topic.kept_ms is not None:  # what is older may be gone
            first = max(start, (await consumer.beginning_offsets([place]))[place])
        await check_next_offsets(consumer, {place: first})
        return first, (await consumer.end_offsets([place]))[place]

    with _blocking_reader(settings) as (reader, run):
        found = run(find_range(reader.consumer))
        yield from map(_to_record, _read_range(settings, reader, run, place, *found))


def read_ranges(
    settings: KafkaSettings, topic: Topic, ranges: Mapping[int, tuple[int, int]]
) -> Iterator[KafkaRecord]:
    """Reads each partition in `ranges` from its first offset up to the second one, without it. The records
    are the client's own, with their headers as they were sent. Raises like `read_topic`."""
    if wanted := {number: (start, end) for number, (start, end) in ranges.items() if start < end}:
        with _blocking_reader(settings) as (reader, run):
            for number, (start, end) in wanted.items():
                place = AsyncTopicPartition(settings.topic(topic), number)
                yield from _read_range(settings, reader, run, place, start, end)


_Run: TypeAlias = Callable[[Coroutine[Any, Any, Any]], Any]


@contextmanager
def _blocking_reader(settings: KafkaSettings) -> Iterator[tuple[TopicReader, _Run]]:
    """A reader, and a function that runs its coroutines to their end."""
    runner, stack = asyncio.Runner(loop_factory=asyncio.new_event_loop), AsyncExitStack()
    run = partial(_outside_event_loop, runner.run)
    try:
        opening = follow_partitions(settings, "garant-reader", fetch_max_wait_ms=_READER_WAIT_MS)
        yield run(stack.enter_async_context(opening)), run
    except PERMISSION_ERRORS as error:
        raise explain_error(settings, error) from error
    except ClientError as error:
        raise BrokerUnreachable(f"Kafka at {settings.bootstrap} does not answer: {error}") from error
    finally:
        run(stack.aclose())
        _outside_event_loop(runner.close)


def _outside_event_loop(work: Callable[..., Any], *arguments: Any) -> Any:
    """Returns what `work` returns. It runs an event loop, which a thread cannot do inside of another."""
    if asyncio._get_running_loop() is None:
        return work(*arguments)
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(work, *arguments).result()


def _read_range(
    settings: KafkaSettings, reader: TopicReader, run: _Run, place: AsyncTopicPartition, start: int, end: int
) -> Iterator[KafkaRecord]:
    async def assign() -> None:
        reader.assign({place: start})

    run(assign())
    empty_fetches = 0
    while reader.positions[place] < end:
        batch = run(reader.fetch(timeout_ms=1_000))
        empty_fetches = 0 if batch.next_offsets else empty_fetches + 1
        if empty_fetches > _GIVE_UP_AFTER_S:
            raise BrokerUnreachable(
                f"Kafka at {settings.bootstrap} has sent nothing of {place.topic}/{place.partition} for "
                f"{_GIVE_UP_AFTER_S} s, from offset {reader.positions[place]} on. See the broker's log."
            )
        yield from (record for record in batch if record.offset < end)


def partition_offsets(
    settings: KafkaSettings, *topics: Topic, reader: Any = None
) -> dict[Topic, dict[int, tuple[int, int]]]:
    """For each partition of each of `topics`: the first offset that the broker has, and the one up to which
    it can be read: that of the next record, or of the first transaction that is open. A topic that does not
    exist has no partitions. Raises PermissionMissing and BrokerUnreachable."""
    with nullcontext(reader) if reader is not None else open_reader(settings) as consumer:
        partitions = {
            TopicPartition(name, number): topic
            for topic in topics
            for name in (settings.topic(topic),)
            for number in _list_partitions(consumer, settings, name)
        }
        starts, ends = consumer.beginning_offsets(list(partitions)), consumer.end_offsets(list(partitions))
        offsets: dict[Topic, dict[int, tuple[int, int]]] = {topic: {} for topic in topics}
        for one, topic in partitions.items():
            offsets[topic][one.partition] = (starts[one], ends[one])
        return offsets


def offsets_since(settings: KafkaSettings, topic: Topic, time_ms: int, reader: Any) -> dict[int, int]:
    """For each partition of `topic` the offset of the first record that was appended at `time_ms` or later;
    leaves out partitions that have none. The broker has an index for it. Raises PermissionMissing."""
    name = settings.topic(topic)
    times = {TopicPartition(name, number): time_ms for number in _list_partitions(reader, settings, name)}
    first_records = reader.offsets_for_times(times)
    return {one.partition: first.offset for one, first in first_records.items() if first is not None}


@contextmanager
def open_reader(settings: KafkaSettings) -> Iterator[Any]:
    """Opens a connection with which the functions above read several topics, one after another. Raises
    BrokerUnreachable."""
    try:
        consumer = KafkaConsumer(
            **blocking_arguments(settings),
            enable_auto_commit=False,
            auto_offset_reset="none",
            max_partition_fetch_bytes=MAX_RECORD_BYTES,
            fetch_max_wait_ms=_READER_WAIT_MS,
            retry_backoff_ms=_READER_WAIT_MS,  # the first request to each broker always waits for that
        )
    except KafkaError as error:
        raise BrokerUnreachable(f"No Kafka broker answered at {settings.bootstrap}: {error}") from error
    consumer._fetcher._send_offset_request = partial(_request_committed_offsets, consumer._fetcher)
    try:
        yield consumer
    finally:
        consumer.close()


def _request_committed_offsets(fetcher: Any, broker: int, times: Mapping[TopicPartition, int]) -> Future:
    """Asks for offsets as a reader of committed records does. kafka-python-ng knows no transactions: the ends
    that it asks for by itself may lie behind one that is open, and could not be reached."""
    by_topic: dict[str, list[tuple[int, int]]] = {}
    for partition, time_ms in times.items():
        by_topic.setdefault(partition.topic, []).append((partition.partition, time_ms))
    offsets = Future()
    sent = fetcher._client.send(broker, OffsetRequest[2](-1, _READ_COMMITTED, list(by_topic.items())))
    sent.add_callback(fetcher._handle_offset_response, offsets)
    sent.add_errback(offsets.failure)
    return offsets


def _list_partitions(consumer: Any, settings: KafkaSettings, name: str) -> list[int]:
    partitions = consumer.partitions_for_topic(name)
    if settings.secured and not partitions:  # the broker does not show topics that we may not read
        raise permission_missing(settings, f"read {name}, or there is no such topic")
    return sorted(partitions or ())


def _to_record(one: Any) -> Record:
    headers = {name: (value or b"").decode("utf-8", "replace") for name, value in one.headers}
    return Record(one.partition, one.offset, one.timestamp, one.key, one.value, headers)


def service_broker(
    settings: KafkaSettings, service: str, kind: type[KafkaBroker] | None = None
) -> KafkaBroker:
    """The FastStream broker of a service. Its producer is idempotent, waits until all replicas have a record,
    and compresses with gzip, which every client can read. That takes 20 µs for a single record, and 3 µs for
    each of a thousand probe results, which need a tenth of the disk."""
    from faststream.kafka import KafkaBroker

    return (kind or KafkaBroker)(
        settings.bootstrap,
        security=faststream_security(settings),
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
"""How long the broker waits for a record before it answers a fetch with none: at first, and once none comes.
Until then, other requests of the same consumer wait, too, such as those with which a service starts."""

BatchHandler: TypeAlias = "Callable[[Batch, Any], Awaitable[None]]"


def subscribe_batches(
    broker: KafkaBroker,
    settings: KafkaSettings,
    topics: Sequence[str],
    handle: BatchHandler,
    on_refusal: Callable[[Exception], object],
    **options: Any,
) -> Any:
    """Makes `broker` call `handle(records, consumer)` with batches of raw records; returns the subscriber.

    `handle` commits the offsets itself, after it has stored the results. It must not raise, since the
    framework would drop the exception. A batch may be empty: see `next_offsets_of`. Nothing is read of a
    partition before the caller has moved the consumer there. `on_refusal` gets the error once the broker no
    longer allows us to read, or records are gone or unreadable; no batch follows.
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
        **{**READER_OPTIONS, "fetch_max_wait_ms": _FETCH_WAIT_MS, **options},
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
            reader = TopicReader(consumer)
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
        elif had_partitions:
            consumer._fetcher._fetch_max_wait_ms = _IDLE_FETCH_WAIT_MS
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
