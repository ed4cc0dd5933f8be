"""What other producers write is read whole, and no error moves a position past a record that is unread."""

from __future__ import annotations

import asyncio
import struct

import pytest
from aiokafka import TopicPartition
from aiokafka.consumer import fetcher
from aiokafka.record.memory_records import MemoryRecords
from aiokafka.record.util import calc_crc32c
from confluent_kafka import TopicPartition as Place
from confluent_kafka.admin import AdminClient
from kafka import TopicPartition as BlockingPartition

from services.sla.runtime.fetching.record_runs import RunReader
from shared.kafka import idle_fetches
from shared.kafka.blocking_reader import open_reader, partition_offsets, read_partition, read_topic
from shared.kafka.ordered_producer import _producer
from shared.kafka.publish import service_broker
from shared.kafka.topic_admin import ensure_topics
from shared.kafka.topic_reader import (
    READER_OPTIONS,
    RecordsMissing,
    RecordsUnreadable,
    TopicReader,
    follow_partitions,
    open_consumer,
)
from shared.settings import KafkaSettings
from shared.topics import TICKET_EVENTS
from tests.kit.librdkafka import CODECS, Raw, open_producer, produce, send, wait_for_markers
from tests.kit.waiting import WITHIN_S


def records(name, count=3, partition=0):
    return [Raw(f"{name} {number} ".encode() * 100, partition=partition) for number in range(count)]


def values(read):
    return [record.value for record in read]


def place(settings, number=0):
    return TopicPartition(settings.topic(TICKET_EVENTS), number)


async def read_to_end(reader, into):
    ends = await reader.end_offsets()
    async with asyncio.timeout(WITHIN_S):
        while any(reader.positions[partition] < end for partition, end in ends.items()):
            into += await reader.fetch()
    return into


async def test_both_clients_read_every_codec(topics):
    sent = []
    for codec in CODECS:
        # Some megabytes, which a codec does not always write in one block.
        batch = records(codec) + records(codec * 20, 300)
        produce(topics, TICKET_EVENTS, batch, codec)
        sent += values(batch)
    assert values(read_topic(topics, TICKET_EVENTS)) == sent
    assert values(read_partition(topics, TICKET_EVENTS, 0, 2)) == sent[2:]
    async with follow_partitions(topics, "test", {place(topics): 0}) as reader:
        assert values(await read_to_end(reader, [])) == sent
    with open_reader(topics) as blocking:
        partition, polled = BlockingPartition(*place(topics)), []
        blocking.assign([partition])
        blocking.seek(partition, 0)
        while len(polled) < len(sent):
            polled += blocking.poll(1_000).get(partition, [])
    assert values(polled) == sent


def test_a_blocking_read_builds_no_text_of_its_records(topics, monkeypatch):
    produce(topics, TICKET_EVENTS, records("kept"), "lz4")
    described = []
    monkeypatch.setattr("reprlib.repr", lambda value: described.append(value) or "")
    assert values(read_partition(topics, TICKET_EVENTS, 0)) == values(records("kept"))
    assert not any(described)


async def test_aborted_records_do_not_count_and_positions_pass_the_markers(topics):
    produce(topics, TICKET_EVENTS, records("kept"), "lz4", "commit")
    produce(topics, TICKET_EVENTS, records("taken back"), "zstd", "abort")
    assert values(read_topic(topics, TICKET_EVENTS)) == values(records("kept"))
    assert values(read_partition(topics, TICKET_EVENTS, 0, 3)) == []
    async with follow_partitions(topics, "test", {place(topics): 0}) as reader:
        assert values(await read_to_end(reader, [])) == values(records("kept"))
        assert reader.positions == {place(topics): 8}


def test_reading_ends_before_a_transaction_that_is_open(topics):
    produce(topics, TICKET_EVENTS, records("before"))
    producer = open_producer(topics, transactional=True)
    written = send(producer, topics.topic(TICKET_EVENTS), records("open"))
    assert partition_offsets(topics, TICKET_EVENTS)[TICKET_EVENTS][0] == (0, 3)
    assert values(read_topic(topics, TICKET_EVENTS)) == values(records("before"))
    producer.commit_transaction(WITHIN_S)
    wait_for_markers(topics, TICKET_EVENTS, written)
    assert values(read_topic(topics, TICKET_EVENTS)) == values(records("before") + records("open"))


@pytest.fixture
def own_broker(start_kafka):
    settings = KafkaSettings(bootstrap=start_kafka().bootstrap, prefix="")
    ensure_topics(settings)
    return settings


async def test_a_damaged_record_takes_no_other_record_with_it(own_broker, tmp_path):
    settings = own_broker
    for number in range(6):
        produce(settings, TICKET_EVENTS, records("first", partition=number))
        produce(settings, TICKET_EVENTS, records("second", partition=number))
    (log,) = tmp_path.rglob("ticket.events-3/*.log")
    with log.open("r+b") as file:
        file.seek(log.read_bytes().index(b"second 1"))
        file.write(b"SECOND")
    read = []
    async with follow_partitions(settings, "test", {place(settings, n): 0 for n in range(6)}) as reader:
        with pytest.raises(RecordsUnreadable, match=r"ticket\.events/3 cannot be read from offset 0"):
            await read_to_end(reader, read)
        with pytest.raises(RecordsUnreadable):
            await reader.fetch()
        for partition, position in reader.positions.items():
            assert [one.offset for one in read if one.partition == partition.partition] == [*range(position)]
    with pytest.raises(RecordsUnreadable):
        list(read_topic(settings, TICKET_EVENTS))


async def test_deleted_records_are_not_jumped_over(topics):
    produce(topics, TICKET_EVENTS, records("gone", 5))
    admin = AdminClient({"bootstrap.servers": topics.bootstrap})
    (deleting,) = admin.delete_records([Place(topics.topic(TICKET_EVENTS), 0, 3)]).values()
    deleting.result(WITHIN_S)
    async with follow_partitions(topics, "test", {place(topics): 1}) as reader:
        with pytest.raises(RecordsMissing, match="has no offset 1 any more"):
            await read_to_end(reader, [])
        assert reader.positions == {place(topics): 1}


async def test_a_header_name_that_is_not_utf_8_stops_nobody(topics, monkeypatch):
    monkeypatch.setattr(fetcher, "MemoryRecords", fetcher.MemoryRecords)  # as before, after the test
    produce(topics, TICKET_EVENTS, records("before", 1))
    async with service_broker(topics, "test") as broker:
        producer = _producer(broker)
        producer._message_accumulator._compression_type = 0
        batch = producer.create_batch()
        batch.append(timestamp=None, key=None, value=b"odd", headers=[("gr?n", b"1")])
        build = batch._build

        def in_latin_1():
            data = bytearray(bytes(build()).replace(b"gr?n", b"gr\xfcn"))
            struct.pack_into(">I", data, 17, calc_crc32c(bytes(data[21:])))
            return data

        batch._build = in_latin_1
        await (await producer.send_batch(batch, topics.topic(TICKET_EVENTS), partition=0))
    produce(topics, TICKET_EVENTS, records("after", 1), "zstd", "commit")
    async with open_consumer(topics, **READER_OPTIONS) as consumer:
        reader = RunReader(consumer)
        reader.assign({place(topics): 0})
        in_runs = [run.find(offset) for run in await read_to_end(reader, []) for offset in run.offsets]
    assert [record.headers for record in in_runs] == [(), (("gr\ufffdn", b"1"),), ()]
    monkeypatch.setattr(fetcher, "MemoryRecords", MemoryRecords)  # the next reader must find out by itself
    before, odd, after = read_topic(topics, TICKET_EVENTS)
    assert (odd.value, odd.headers) == (b"odd", {"gr\ufffdn": "1"})
    assert values([before, after]) == values(records("before", 1) + records("after", 1))


async def test_the_long_fetch_of_an_idle_reader_delays_no_record_request_or_move(topics, monkeypatch):
    monkeypatch.setattr(idle_fetches, "LONG_WAIT_MS", 3_600_000)
    monkeypatch.setattr(idle_fetches, "_SHORTEST_MS", 0)
    options = {**READER_OPTIONS, "fetch_max_wait_ms": 10, "request_timeout_ms": 3_600_000}
    async with open_consumer(topics, **options) as consumer, asyncio.timeout(WITHIN_S):
        idle_fetches.lengthen_idle_fetches(consumer)
        reader = TopicReader(consumer)
        reader.assign({place(topics): 0})
        for act in (
            lambda: produce(topics, TICKET_EVENTS, records("a", 1)),
            lambda: consumer.seek(place(topics), 0),
            lambda: reader.assign({place(topics): 0}),
        ):
            while not any(
                group == 2 and one._requests for (_, group), one in consumer._client._conns.items()
            ):
                assert not await reader.fetch(50)
            await reader.end_offsets()
            act()
            assert values(await reader.fetch(3_600_000)) == values(records("a", 1))


@pytest.mark.parametrize("task", ["_proc_fetch_request", "_update_fetch_positions"])
async def test_fetching_goes_on_if_the_client_is_woken_just_as_one_of_its_tasks_ends(
    topics, monkeypatch, task
):
    options = {**READER_OPTIONS, "fetch_max_wait_ms": 10, "consumer_timeout_ms": 3_600_000}
    async with open_consumer(topics, **options) as consumer, asyncio.timeout(WITHIN_S):
        run_task, has_ended = getattr(consumer._fetcher, task), asyncio.Event()

        async def wake_before_end(*arguments):
            result = await run_task(*arguments)
            if not has_ended.is_set():
                consumer.seek(place(topics), 0)  # it wakes the client, as taking the last records does
                await asyncio.sleep(0)
                has_ended.set()
            return result

        monkeypatch.setattr(consumer._fetcher, task, wake_before_end)
        idle_fetches.lengthen_idle_fetches(consumer)
        reader = TopicReader(consumer)
        consumer.assign([place(topics)])  # without a position, as when a group assigns a partition
        if task == "_proc_fetch_request":
            consumer.seek(place(topics), 0)
        await has_ended.wait()
        produce(topics, TICKET_EVENTS, records("a", 1))
        assert values(await reader.fetch(3_600_000)) == values(records("a", 1))
