"""Runs hold the same records as the client hands out by itself, and lead to the same positions."""

import asyncio
import gzip
import multiprocessing
import random
import struct
import tracemalloc

import pytest
from aiokafka import TopicPartition
from aiokafka.consumer import fetcher
from aiokafka.consumer.fetcher import READ_COMMITTED, PartitionRecords
from aiokafka.errors import CorruptRecordException
from aiokafka.record.default_records import DefaultRecordBatchBuilder
from aiokafka.record.memory_records import MemoryRecords, _MemoryRecordsPy
from aiokafka.record.util import calc_crc32c
from kafka import KafkaProducer

from services.sla.runtime.fetching import gzip_batches
from services.sla.runtime.fetching.record_runs import MAX_BYTES, RunReader, _unpack_runs
from shared.kafka.topic_reader import READER_OPTIONS, open_consumer
from shared.topics import PROBE_RESULTS, TICKET_EVENTS
from tests.kit.librdkafka import CODECS, PADDING, Raw, open_producer, produce, send, wait_for_markers
from tests.kit.waiting import WITHIN_S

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


def compacted(first, kept, last, value=b"value" * 20, compress=gzip.compress, key=None):
    """A batch from offset `first` to `last`, of which compaction has `kept` some."""
    builder = DefaultRecordBatchBuilder(2, 0, 0, -1, -1, -1, 2**30)
    for offset in kept:
        builder.append(offset - first, offset, key, value, [])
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


def with_wrong_checksum(offset):
    data = bytearray(compacted(offset, [offset], offset))
    data[30] ^= 1
    return bytes(data)


@pytest.mark.parametrize("most", [1, 4, 100])
@pytest.mark.parametrize("group_bytes", [1, 400, 10_000])
@pytest.mark.parametrize(
    "damaged",
    [
        with_wrong_checksum(10),
        compacted(10, [10], 10, compress=lambda data: gzip.compress(data)[:-9]),
        compacted(10, [10], 10, compress=lambda data: gzip.compress(data[:-9])),
        struct.pack(">qi", 10, 0),
    ],
    ids=["checksum", "gzip", "record", "length"],
)
def test_reading_stops_right_before_a_damaged_batch(damaged, group_bytes, most, monkeypatch):
    monkeypatch.setattr(gzip_batches, "_GROUP_BYTES", group_bytes)
    data = b"".join(damaged if one == 10 else compacted(one, [one], one) for one in range(20))
    with pytest.raises((CorruptRecordException, EOFError)) as theirs:
        list(fetched(data))
    ours, read = fetched(data), []
    with pytest.raises(theirs.type):
        read.extend(offset for run in _unpack_runs(ours, most) for offset in run.offsets)
    assert (read, ours.next_fetch_offset) == ([*range(10)], 10)


def test_what_shrinks_a_thousandfold_is_not_inflated_all_at_once():
    data = b"".join(compacted(one, [one], one, b"v", key=bytes(MAX_BYTES)) for one in range(40))
    tracemalloc.start()
    try:
        read = [offset for run in _unpack_runs(fetched(data), 100) for offset in run.offsets]
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert read == [*range(40)]
    assert peak < 25 * MAX_BYTES


@pytest.mark.parametrize("last_member", [b"", gzip.compress(b"x")], ids=["honest", "with a short end"])
def test_a_huge_batch_is_left_to_the_client(last_member):
    huge = compacted(0, [0], 0, bytes(3 * MAX_BYTES), lambda data: gzip.compress(data) + last_member)
    assert [*gzip_batches.inflate_ahead([huge])] == [huge]


@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")
def test_a_forked_process_inflates_with_a_thread_of_its_own(monkeypatch):
    monkeypatch.setattr(gzip_batches, "_GROUP_BYTES", 1)
    batches = [compacted(one, [one], one) for one in range(3)]
    assert len([*gzip_batches.inflate_ahead(batches)]) == 3
    child = multiprocessing.get_context("fork").Process(target=lambda: [*gzip_batches.inflate_ahead(batches)])
    child.start()
    child.join(WITHIN_S)
    child.kill()
    assert child.exitcode == 0


async def test_records_that_were_fetched_before_the_reader_was_made_are_read(topics, monkeypatch):
    monkeypatch.setattr(fetcher, "MemoryRecords", MemoryRecords)
    produce(topics, PROBE_RESULTS, [Raw(b"early", partition=0)])
    place = TopicPartition(topics.topic(PROBE_RESULTS), 0)
    async with asyncio.timeout(WITHIN_S), open_consumer(topics, **READER_OPTIONS) as consumer:
        consumer.assign([place])
        consumer.seek(place, 0)
        await consumer._fetcher._create_fetch_waiter()
        reader = RunReader(consumer)
        while not (runs := await reader.fetch()):
            pass
    assert [run.values for run in runs] == [[b"early"]]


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


def write_with_kafka_python(settings, chance):
    for codec in (None, *CODECS[1:]):
        producer = KafkaProducer(bootstrap_servers=settings.bootstrap, compression_type=codec, linger_ms=50)
        for size in (*[300] * 30, 20_000, *[300] * 30):
            value = chance.randbytes(size // 2).hex().encode()
            producer.send(settings.topic(PROBE_RESULTS), value, headers=[PADDING], partition=0)
            if chance.random() < 0.3:
                producer.flush()
        producer.close()


async def test_seeks_and_pauses_amid_small_fetches_lose_and_repeat_nothing(topics, monkeypatch):
    """A fetch ends inside a batch, and some records are larger than a fetch."""
    monkeypatch.setattr(gzip_batches, "_GROUP_BYTES", 1_000)
    chance, place = random.Random(1), TopicPartition(topics.topic(PROBE_RESULTS), 0)
    await asyncio.to_thread(write_with_kafka_python, topics, chance)
    options = {**READER_OPTIONS, "max_partition_fetch_bytes": 6_000, "fetch_max_wait_ms": 10}
    async with asyncio.timeout(WITHIN_S), open_consumer(topics, **options) as consumer:
        expected, _ = await read_by_the_client(topics, {place: 0})
        reader, read = RunReader(consumer), []
        reader.assign({place: 0})
        while len(read) < len(expected):
            for run in await reader.fetch(max_records=3):
                read += records_of(run)
            if chance.random() < 0.2:
                consumer.pause(place)
                assert not await reader.fetch(1)
                consumer.resume(place)
            if chance.random() < 0.2:
                del read[-chance.randint(1, 5) :]
                consumer.seek(place, len(read))
    assert read == expected
    assert len(read) == 61 * len(CODECS)
