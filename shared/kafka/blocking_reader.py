"""Reads topics up to their present end, blocking.

The records come through `shared.kafka.topic_reader`; kafka-python-ng looks up partitions and offsets.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, closing, contextmanager, nullcontext
from functools import partial
from typing import Any, NamedTuple, Protocol

from aiokafka import AIOKafkaConsumer
from aiokafka.errors import KafkaError as ClientError
from aiokafka.structs import TopicPartition as AsyncTopicPartition
from kafka import KafkaConsumer, TopicPartition
from kafka.errors import KafkaError, TopicAuthorizationFailedError
from kafka.future import Future
from kafka.protocol.offset import OffsetRequest
from kafka.structs import OffsetAndTimestamp

from garant.errors import OperatorError
from shared.kafka.permissions import PERMISSION_ERRORS, explain_error, permission_missing
from shared.kafka.security import blocking_arguments
from shared.kafka.topic_reader import (
    KafkaRecord,
    RecordsMissing,
    TopicReader,
    check_next_offsets,
    follow_partitions,
)
from shared.settings import KafkaSettings
from shared.topics import MAX_RECORD_BYTES, Topic

_READER_WAIT_MS = 20
"""How long the broker waits for new records before answering a blocking reader's fetch. Other requests on the
connection wait, too."""
_GIVE_UP_AFTER_S = 120
"""How long a blocking reader waits for a broker that sends nothing."""
_READ_COMMITTED = 1


class BrokerUnreachable(OperatorError):
    """No broker answered in time."""


class OffsetLookup(Protocol):
    """A connection from `open_reader` that finds partitions and offsets. A TopicReader reads the records."""

    def partitions_for_topic(self, topic: str) -> set[int] | None: ...

    def beginning_offsets(self, partitions: list[TopicPartition]) -> dict[TopicPartition, int]: ...

    def end_offsets(self, partitions: list[TopicPartition]) -> dict[TopicPartition, int]: ...

    def offsets_for_times(
        self, timestamps: dict[TopicPartition, int]
    ) -> dict[TopicPartition, OffsetAndTimestamp | None]: ...


class Record(NamedTuple):
    """A Kafka record. On topics with LogAppendTime, `timestamp_ms` is when the broker appended it."""

    partition: int
    offset: int
    timestamp_ms: int
    key: bytes | None
    value: bytes | None
    headers: dict[str, str]


def read_topic(
    settings: KafkaSettings,
    topic: Topic,
    starts: Mapping[int, int] | None = None,
    reader: OffsetLookup | None = None,
) -> Iterator[Record]:
    """Reads the committed records that are on the topic now, partition by partition, each in order.

    `starts` maps the partitions to read to their first offsets. By default the whole topic is read. `reader`
    is a connection from `open_reader`. Raises RecordsMissing if the first requested record was deleted from a
    topic that is kept for ever. Also raises RecordsUnreadable, PermissionMissing and BrokerUnreachable.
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
    yield from map(to_record, read_ranges(settings, topic, ranges))


def read_partition(settings: KafkaSettings, topic: Topic, partition: int, start: int = 0) -> Iterator[Record]:
    """Reads a partition from offset `start` to its present end. Raises like `read_topic`."""
    place = AsyncTopicPartition(settings.topic(topic), partition)

    async def find_range(consumer: AIOKafkaConsumer) -> tuple[int, int]:
        first = start
        if topic.kept_ms is not None:  # older records may have expired
            first = max(start, (await consumer.beginning_offsets([place]))[place])
        await check_next_offsets(consumer, {place: first})
        return first, (await consumer.end_offsets([place]))[place]

    with open_blocking_reader(settings) as (reader, run):
        found = run(find_range(reader.consumer))
        yield from map(to_record, read_range(settings, reader, run, place, *found))


def read_ranges(
    settings: KafkaSettings, topic: Topic, ranges: Mapping[int, tuple[int, int]]
) -> Iterator[KafkaRecord]:
    """Reads the offsets (start, exclusive end) that `ranges` gives for each partition. Yields the client
    library's records, with raw headers. Raises the same errors as `read_topic`."""
    if wanted := {number: (start, end) for number, (start, end) in ranges.items() if start < end}:
        with open_blocking_reader(settings) as (reader, run):
            for number, (start, end) in wanted.items():
                place = AsyncTopicPartition(settings.topic(topic), number)
                yield from read_range(settings, reader, run, place, start, end)


type RunCoroutine = Callable[[Coroutine[Any, Any, Any]], Any]


@contextmanager
def open_blocking_reader(
    settings: KafkaSettings, fetch_bytes: int = MAX_RECORD_BYTES
) -> Iterator[tuple[TopicReader, RunCoroutine]]:
    """Opens a TopicReader for blocking code, with a function that runs its coroutines to completion."""
    runner, stack = asyncio.Runner(loop_factory=asyncio.new_event_loop), AsyncExitStack()
    run = partial(_outside_event_loop, runner.run)
    try:
        opening = follow_partitions(
            settings, "garant-reader", fetch_max_wait_ms=_READER_WAIT_MS, fetch_bytes=fetch_bytes
        )
        yield run(stack.enter_async_context(opening)), run
    except PERMISSION_ERRORS as error:
        raise explain_error(settings, error) from error
    except ClientError as error:
        raise BrokerUnreachable(f"Kafka at {settings.bootstrap} does not answer: {error}") from error
    finally:
        run(stack.aclose())
        _outside_event_loop(runner.close)


def _outside_event_loop(work: Callable[..., Any], *arguments: Any) -> Any:
    """Calls `work`, which starts an event loop. If this thread already runs one, another thread is used."""
    if not _is_in_event_loop():
        return work(*arguments)
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(work, *arguments).result()


def _is_in_event_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def read_range(
    settings: KafkaSettings,
    reader: TopicReader,
    run: RunCoroutine,
    place: AsyncTopicPartition,
    start: int,
    end: int,
) -> Iterator[KafkaRecord]:
    """Yields the records of the partition `place` from offset `start` to `end` (exclusive). `reader` and
    `run` come from `open_blocking_reader`."""

    async def assign() -> None:
        reader.assign({place: start})

    run(assign())
    empty_fetches = 0
    while reader.positions[place] < end:
        # The broker sends whole batches, and decoding the records past a short range would be slow.
        batch = run(reader.fetch(timeout_ms=1_000, max_records=end - reader.positions[place]))
        empty_fetches = 0 if batch.next_offsets else empty_fetches + 1
        if empty_fetches > _GIVE_UP_AFTER_S:
            raise BrokerUnreachable(
                f"Kafka at {settings.bootstrap} has sent nothing of {place.topic}/{place.partition} for "
                f"{_GIVE_UP_AFTER_S} s, from offset {reader.positions[place]} on. See the broker's log."
            )
        yield from (record for record in batch if record.offset < end)


def partition_offsets(
    settings: KafkaSettings, *topics: Topic, reader: OffsetLookup | None = None
) -> dict[Topic, dict[int, tuple[int, int]]]:
    """The (first, end) offsets of each partition, by topic. The end is the offset of the next record, or of
    the first open transaction. A topic that does not exist has no partitions. Raises PermissionMissing and
    BrokerUnreachable."""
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


def offsets_since(
    settings: KafkaSettings, topic: Topic, time_ms: int, reader: OffsetLookup
) -> dict[int, int]:
    """The offset of the first record appended at or after `time_ms`, by partition. Partitions without such a
    record are left out. The lookup uses the broker's time index. Raises PermissionMissing."""
    name = settings.topic(topic)
    times = {TopicPartition(name, number): time_ms for number in _list_partitions(reader, settings, name)}
    first_records = reader.offsets_for_times(times)
    return {one.partition: first.offset for one, first in first_records.items() if first is not None}


@contextmanager
def open_reader(settings: KafkaSettings, group: str | None = None) -> Iterator[OffsetLookup]:
    """Opens a connection to reuse as the `reader` of this module's functions. It can commit offsets for
    `group`, which it does not join. Raises BrokerUnreachable."""
    try:
        consumer = KafkaConsumer(
            **blocking_arguments(settings),
            group_id=group,
            enable_auto_commit=False,
            auto_offset_reset="none",
            max_partition_fetch_bytes=MAX_RECORD_BYTES,
            fetch_max_wait_ms=_READER_WAIT_MS,
            retry_backoff_ms=_READER_WAIT_MS,  # the first request to each broker always waits this long
        )
    except KafkaError as error:
        raise BrokerUnreachable(f"No Kafka broker answered at {settings.bootstrap}: {error}") from error
    consumer._fetcher._send_offset_request = partial(_request_committed_offsets, consumer._fetcher)
    with closing(consumer):
        yield consumer


def _request_committed_offsets(fetcher: Any, broker: int, times: Mapping[TopicPartition, int]) -> Future:
    """Requests offsets with read-committed isolation. kafka-python-ng does not know transactions, so its own
    end offsets may lie past an open transaction, where a reader could not reach them."""
    by_topic: dict[str, list[tuple[int, int]]] = {}
    for partition, time_ms in times.items():
        by_topic.setdefault(partition.topic, []).append((partition.partition, time_ms))
    offsets = Future()
    sent = fetcher._client.send(broker, OffsetRequest[2](-1, _READ_COMMITTED, list(by_topic.items())))
    sent.add_callback(fetcher._handle_offset_response, offsets)
    sent.add_errback(offsets.failure)
    return offsets


def _list_partitions(consumer: OffsetLookup, settings: KafkaSettings, name: str) -> list[int]:
    partitions = consumer.partitions_for_topic(name)
    if settings.secured and not partitions:  # the broker does not show topics that we may not read
        raise permission_missing(settings, f"read {name}, or there is no such topic")
    return sorted(partitions or ())


def to_record(one: KafkaRecord) -> Record:
    return Record(one.partition, one.offset, one.timestamp, one.key, one.value, decode_headers(one.headers))


class NotUtf8(str):
    """Marks a header value that was not valid UTF-8. Its bad bytes became U+FFFD. That character alone proves
    nothing, because a valid header may contain it too."""

    __slots__ = ()


def decode_headers(headers: Iterable[tuple[str, bytes | None]]) -> dict[str, str]:
    """Decodes the headers into text. If a name appears twice, the last value wins."""
    texts = {}
    for name, value in headers:
        try:
            texts[name] = (value or b"").decode()
        except UnicodeDecodeError as error:
            texts[name] = NotUtf8(error.object, "utf-8", "replace")
    return texts
