"""Reads a busy topic in runs of consecutive records, to avoid the Kafka client's cost for each record.

The client copies each record in Python, and the garbage collector then walks its headers. That costs more
than applying a probe result. A run keeps only offsets, timestamps and values, and decodes a record again if
other fields are needed. The client and `TopicReader` still handle positions, pauses and errors.

This relies on the internals of aiokafka (`PartitionRecords`), so pyproject.toml pins its version.
tests/services/sla/runtime/test_record_runs.py compares the result with that of the unmodified client.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from aiokafka import AIOKafkaConsumer, TopicPartition
from aiokafka.consumer import fetcher
from aiokafka.errors import CorruptRecordException
from aiokafka.record.default_records import DefaultRecordBatch
from aiokafka.record.memory_records import _MemoryRecordsPy
from msgspec import Struct

from services.sla.runtime.fetching.gzip_batches import BatchBytes, inflate_ahead
from shared.kafka.topic_reader import KafkaRecord, TopicReader

MAX_BYTES = 1024 * 1024
"""A fetch takes no further records once their values total this many bytes."""
_MAX_RECORDS = 1_000
"""The record limit of a fetch if the caller gives none."""
_MAX_HELD = 4 * MAX_BYTES
"""The most bytes of raw batches in a run. `MAX_BYTES` counts only values, not the keys and headers. Those can
be far longer than the values."""


class RecordRun(Struct, frozen=True):
    """Consecutive committed records of one partition, as parallel lists of offsets, timestamps (ms) and
    values. A tombstone's value is empty. `size` is the total length of the values. `find` returns the whole
    record at one of the offsets."""

    partition: int
    offsets: list[int]
    timestamps: list[int]
    values: list[bytes]
    size: int
    find: Callable[[int], KafkaRecord]

    @classmethod
    def of(cls, record: KafkaRecord) -> RecordRun:
        value = record.value or b""
        return cls(
            record.partition, [record.offset], [record.timestamp], [value], len(value), lambda _: record
        )

    @property
    def timestamp(self) -> int:
        """The timestamp (ms) of the run's last record."""
        return self.timestamps[-1]

    def record(self, index: int) -> KafkaRecord:
        """Returns the whole record at `index` in the run, with its key and headers."""
        return self.find(self.offsets[index])

    def part(self, which: slice) -> RecordRun:
        offsets, timestamps, values = self.offsets[which], self.timestamps[which], self.values[which]
        return RecordRun(self.partition, offsets, timestamps, values, sum(map(len, values)), self.find)


class RunReader(TopicReader):
    """A reader that returns one RecordRun for each partition instead of single records. A run ends only at
    the end of a producer's batch, so it may have more records than were asked for."""

    def __init__(self, consumer: AIOKafkaConsumer) -> None:
        super().__init__(consumer)
        if not issubclass(fetcher.MemoryRecords, _MemoryRecordsPy):
            fetcher.MemoryRecords = _MemoryRecordsPy  # the compiled one hides the bytes of its batches

    def _room(self, read: Sequence[Any], max_records: int | None) -> int:
        most = max_records or _MAX_RECORDS
        full = sum(len(run.values) for run in read) >= most or sum(run.size for run in read) >= MAX_BYTES
        return 0 if full else most

    async def _read(self, partition: TopicPartition, position: int | None, most: int | None) -> list[Any]:
        fetched = getattr(self._fetcher._records.get(partition), "_partition_records", None)
        if fetched is not None and not hasattr(fetched, "is_drained"):
            if not isinstance(fetched._records, _MemoryRecordsPy):  # fetched before this reader was made
                self.consumer.seek(partition, position)
                return []
            fetched._records_iterator = _unpack_runs(fetched, most or _MAX_RECORDS)
            fetched.is_drained = False
        runs = await super()._read(partition, position, 1)
        if fetched is not None and fetched.is_drained:  # the client fetches more once it finds the end
            await super()._read(partition, position, 1)
        return runs


class _Unpacked:
    """The records of the batches that make up a run."""

    def __init__(self, fetched: Any) -> None:
        self.offsets: list[int] = []
        self.timestamps: list[int] = []
        self.values: list[bytes] = []
        self.size = 0
        self.held = 0
        self._place: TopicPartition = fetched._tp
        self._start: int = fetched.next_fetch_offset
        self._decoder = type(fetched._records)  # shared.kafka.header_names may have chosen another
        self._batches: list[BatchBytes] = []
        self._ends: list[int] = []
        self._decoded: tuple[int, list[Any]] = -1, []

    def add(self, data: BatchBytes) -> None:
        batch = self._decoder(data).next_batch()
        if (
            isinstance(batch, DefaultRecordBatch)
            and batch.timestamp_type == 1  # the broker's time, which all records of a batch share
            and batch.base_offset >= self._start  # the broker sends whole batches, even if they begin earlier
            and len(values := [record.value or b"" for record in batch]) == batch.last_offset_delta + 1
        ):
            self.offsets += range(batch.base_offset, batch.next_offset)
            self.timestamps += [batch.max_timestamp] * len(values)
        else:
            records = [record for record in self._decoder(data).next_batch() if record.offset >= self._start]
            values = [record.value or b"" for record in records]
            self.offsets += [record.offset for record in records]
            self.timestamps += [record.timestamp for record in records]
        self.values += values
        self.size += sum(map(len, values))
        self.held += len(data)
        self._batches.append(data)
        self._ends.append(batch.next_offset)

    def as_run(self) -> RecordRun:
        return RecordRun(
            self._place.partition, self.offsets, self.timestamps, self.values, self.size, self._find
        )

    def _find(self, offset: int) -> KafkaRecord:
        number = bisect_right(self._ends, offset)
        if self._decoded[0] != number:
            self._decoded = number, list(self._decoder(self._batches[number]).next_batch())
        records = self._decoded[1]
        found = records[bisect_left(records, offset, key=lambda record: record.offset)]
        return KafkaRecord(
            topic=self._place.topic,
            partition=self._place.partition,
            offset=found.offset,
            timestamp=found.timestamp,
            timestamp_type=found.timestamp_type,
            key=found.key,
            value=found.value,
            checksum=found.checksum,
            serialized_key_size=-1 if found.key is None else len(found.key),
            serialized_value_size=-1 if found.value is None else len(found.value),
            headers=tuple(found.headers),
        )


def _unpack_runs(fetched: Any, most: int) -> Iterator[RecordRun]:
    """Yields the fetched records of one partition as runs. The Kafka client takes `next_fetch_offset` as its
    position. This function therefore advances that offset only with each yielded run, and at the end.

    If a batch is faulty, the records before it are yielded first. The error then leaves the position at that
    batch.
    """
    end = fetched.next_fetch_offset
    failure: Exception | None = None

    def committed_batches() -> Iterator[BatchBytes]:
        nonlocal end, failure
        try:
            while (data := fetched._records._next_slice) is not None:
                batch = fetched._records.next_batch()
                if not batch.validate_crc():
                    raise CorruptRecordException("Invalid CRC")
                if _is_committed_data(fetched, batch):
                    yield data
                end = batch.next_offset  # compaction may have removed its last records
        except Exception as error:  # raised later, because earlier batches are still to be yielded
            failure = error

    unpacked = _Unpacked(fetched)
    for data in inflate_ahead(committed_batches()):
        if len(unpacked.values) >= most or unpacked.size >= MAX_BYTES or unpacked.held >= _MAX_HELD:
            if unpacked.values:
                fetched.next_fetch_offset = unpacked.offsets[-1] + 1
                yield unpacked.as_run()
            unpacked = _Unpacked(fetched)
        try:
            unpacked.add(data)
        except Exception as error:
            failure = error
            break
    if failure is None:
        fetched.next_fetch_offset, fetched.is_drained = end, True
    elif unpacked.values:
        fetched.next_fetch_offset = unpacked.offsets[-1] + 1
    if unpacked.values:
        yield unpacked.as_run()
    if failure is not None:
        raise failure


def _is_committed_data(fetched: Any, batch: Any) -> bool:
    """Whether a batch is neither a transaction marker nor part of an aborted transaction. Call this for every
    batch, in order."""
    if not batch.is_transactional:
        return not batch.is_control_batch
    fetched._consume_aborted_up_to(batch.base_offset)
    if not batch.is_control_batch:
        return batch.producer_id not in fetched._aborted_producers
    if batch.producer_id in fetched._aborted_producers and fetched._contains_abort_marker(batch):
        fetched._aborted_producers.remove(batch.producer_id)
    return False
