"""Runs hold the same records as the client hands out by itself, and lead to the same positions."""

import asyncio
import gzip
import struct

import pytest
from aiokafka import TopicPartition
from aiokafka.consumer.fetcher import READ_COMMITTED, PartitionRecords
from aiokafka.errors import CorruptRecordException
from aiokafka.record.default_records import DefaultRecordBatchBuilder
from aiokafka.record.memory_records import _MemoryRecordsPy
from aiokafka.record.util import calc_crc32c

from shared import gzip_batches
from shared.record_runs import MAX_BYTES, RunReader, _unpack_runs
from shared.topic_reader import READER_OPTIONS, open_consumer
from shared.topics import PROBE_RESULTS, TICKET_EVENTS
from tests.librdkafka import CODECS, PADDING, Raw, open_producer, produce, send, wait_for_markers
from tests.waiting import WITHIN_S

GZIP_AND_APPEND_TIME = 0b1001
ODD_HEADERS = [("twice", b"1"), ("twice", b"\xff"), ("null", None), ("", b""), ("grün", b"")]


def records(name):
    return [
        *(Raw(f"{name} {n}".encode(), b"key", [PADDING], n % 2, 1_000 + n) for n in range(12)),
        Raw(None, b"tombstone", ODD_HEADERS, 0),
        Raw(b"", None, (), 0),
    ]


def write_as_others_do(settings, topic):
    name = settings.topic(topic)
    for codec in CODECS:
        produce(settings, topic, records(codec), codec)
    kept, aborted = (open_producer(settings, "gzip", transactional=True) for _ in range(2))
    for _ in range(2):
        send(kept, name, records("committed"))
        send(aborted, name, records("taken back"))
    aborted.abort_transaction(WITHIN_S)
    aborted.begin_transaction()
    written = send(aborted, name, records("second try"))
    kept.commit_transaction(WITHIN_S)
    aborted.commit_transaction(WITHIN_S)
    wait_for_markers(settings, topic, written)
    produce(settings, topic, records("taken back"), "zstd", "abort")


def records_of(run):
    whole = [run.record(index) for index in range(len(run.offsets))]
    columns = zip(run.offsets, run.timestamps, run.values, strict=True)
    assert [*columns] == [(one.offset, one.timestamp, one.value or b"") for one in whole]
    return whole


async def read_by_the_client(settings, starts):
    async with open_consumer(settings, **READER_OPTIONS, fetch_max_wait_ms=10) as consumer:
        consumer.assign(list(starts))
        ends, read = await consumer.end_offsets(list(starts)), []
        for place, start in starts.items():
            consumer.seek(place, start)
        for place, end in ends.items():
            while await consumer.position(place) < end:
                read += (await consumer.getmany(place, timeout_ms=10)).get(place, [])
        return sorted(read, key=lambda record: record.partition), ends


async def read_in_runs(settings, starts, ends, most):
    async with open_consumer(settings, **READER_OPTIONS, fetch_max_wait_ms=10) as consumer:
        reader, read = RunReader(consumer), []
        reader.assign(starts)
        while any(reader.positions[place] < end for place, end in ends.items()):
            for run in await reader.fetch(max_records=most):
                read += records_of(run)
        assert reader.positions == ends
        return sorted(read, key=lambda record: record.partition)


@pytest.mark.parametrize("topic", [PROBE_RESULTS, TICKET_EVENTS], ids=["broker's time", "producer's time"])
async def test_runs_have_what_the_client_reads_of_other_producers(topics, topic):
    await asyncio.to_thread(write_as_others_do, topics, topic)
    async with asyncio.timeout(WITHIN_S):
        for start, most in ((0, None), (3, 1), (11, 5)):
            starts = {TopicPartition(topics.topic(topic), number): start for number in range(2)}
            expected, ends = await read_by_the_client(topics, starts)
            assert await read_in_runs(topics, starts, ends, most) == expected
            kinds = {(record.value or b"").rpartition(b" ")[0] for record in expected}
            assert kinds >= {b"zstd", b"committed", b"second try"}
            assert b"taken back" not in kinds


def compacted(first, kept, last, value=b"value" * 20, compress=gzip.compress):
    """A batch from offset `first` to `last`, of which compaction has `kept` some."""
    builder = DefaultRecordBatchBuilder(2, 0, 0, -1, -1, -1, 2**30)
    for offset in kept:
        builder.append(offset - first, offset, None, value, [])
    data = bytearray(builder.build())
    data[61:] = compress(bytes(data[61:]))
    struct.pack_into(">qi", data, 0, first, len(data) - 12)
    struct.pack_into(">hi", data, 21, GZIP_AND_APPEND_TIME, last - first)
    struct.pack_into(">I", data, 17, calc_crc32c(bytes(data[21:])))
    return bytes(data)


def fetched(data, start=0):
    place = TopicPartition("topic", 0)
    return PartitionRecords(place, _MemoryRecordsPy(data), [], start, None, None, True, READ_COMMITTED)


@pytest.mark.parametrize("most", [1, 2, 100])
def test_gaps_of_compaction_are_passed_and_a_batch_that_is_cut_off_is_left(most):
    log = [(0, [1, 4], 6), (7, [], 9), (15, [15, 16, 18], 20), (21, [21], 21)]
    for start in range(21):
        data = b"".join(compacted(*batch) for batch in log if batch[-1] >= start)[:-5]
        theirs, ours, read = fetched(data, start), fetched(data, start), []
        for run in _unpack_runs(ours, most):
            read += records_of(run)
            assert ours.next_fetch_offset in (read[-1].offset + 1, 21)
        assert read == list(theirs)
        assert ours.next_fetch_offset == theirs.next_fetch_offset == 21


def test_a_damaged_batch_moves_the_position_past_no_record_that_is_unread(monkeypatch):
    monkeypatch.setattr(gzip_batches, "_GROUP_BYTES", 1)
    damaged = bytearray(compacted(3, [3], 3))
    damaged[30] ^= 1
    ours, read = fetched(b"".join(compacted(one, [one], one) for one in range(3)) + damaged), []
    with pytest.raises(CorruptRecordException):
        read.extend(offset for run in _unpack_runs(ours, 1) for offset in run.offsets)
    assert read == [*range(ours.next_fetch_offset)] != []


def test_a_run_ends_once_it_has_enough_bytes():
    data = b"".join(compacted(offset, [offset], offset, bytes(MAX_BYTES // 2)) for offset in range(5))
    assert [len(run.values) for run in _unpack_runs(fetched(data), 100)] == [2, 2, 1]


@pytest.mark.parametrize(
    "compress",
    [
        gzip.compress,
        lambda data: gzip.compress(data[:30]) + gzip.compress(data[30:]),
        lambda data: gzip.compress(data) + bytes(8),
    ],
    ids=["usual", "two members", "padded"],
)
def test_batches_that_are_inflated_together_keep_their_own_records(compress, monkeypatch):
    monkeypatch.setattr(gzip_batches, "_GROUP_BYTES", 400)
    data = b"".join(
        compacted(2 * n, [2 * n, 2 * n + 1], 2 * n + 1, b"%d" % n * n, compress if n % 7 else gzip.compress)
        for n in range(40)
    )
    read = [record for run in _unpack_runs(fetched(data), 9) for record in records_of(run)]
    assert read == list(fetched(data))
    assert len(read) == 80
