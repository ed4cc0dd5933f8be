"""Records are appended in order, also where the broker refuses a batch in the middle."""

from __future__ import annotations

import gzip
from random import Random
from unittest.mock import Mock

import pytest
from aiokafka.errors import KafkaError
from aiokafka.producer.message_accumulator import BatchBuilder

from garant.events import MAX_RESULTS, CheckOutcome, ProbeResult, ProbeResults, TargetsObserved
from garant.events.codec import decode_probe_event
from garant.time import Instant
from shared.kafka.blocking_reader import read_topic
from shared.kafka.cloudevents import event_headers
from shared.kafka.ordered_producer import OutgoingRecord, append_by_key, append_records, split_by_partition
from shared.kafka.publish import publish_events, service_broker
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, MAX_RECORD_BYTES, PROBE_RESULTS


def record(text: str, key: str | None = None, length: int = 0) -> OutgoingRecord:
    """With a `length`, the value is filled up with bytes that cannot be compressed."""
    value = text.encode() + Random(text).randbytes(max(0, length - len(text)))
    headers = event_headers(value, type_name="Test", source="/test", time_ms=0)
    return OutgoingRecord(value, headers, None if key is None else key.encode())


async def test_no_record_after_a_refused_batch_is_appended(topics: KafkaSettings) -> None:
    """The third batch holds a record that is too long for the topic; a hundred batches wait behind it."""
    before = [record(f"before {number}", length=200_000) for number in range(2)]
    behind = [record(f"behind {number}", length=200_000) for number in range(100)]

    records = [*before, record("too long", length=MAX_RECORD_BYTES), *behind]
    async with service_broker(topics, "test") as broker:
        await broker.start()
        with pytest.raises(KafkaError):
            await append_records(broker, topics.topic(JOURNAL), 0, records)
    assert [one.value for one in read_topic(topics, JOURNAL)] == [one.value for one in before]


async def test_records_of_a_key_keep_their_order_and_partition(topics: KafkaSettings) -> None:
    """It is the partition that Kafka's own clients choose."""
    records = [record(f"{number}", f"target-{number % 7}", length=1_000) for number in range(2_000)]
    records += [record(f"{number}", f"target-{number % 7}", length=100) for number in range(2_000, 4_000)]

    async with service_broker(topics, "test") as broker:
        await broker.start()
        await append_by_key(broker, topics.topic(PROBE_RESULTS), records[:1_000])
        for one in records[1_000:1_010]:
            await broker.publish(one.value, topics.topic(PROBE_RESULTS), key=one.key)
        await append_by_key(broker, topics.topic(PROBE_RESULTS), records[1_010:])
    by_key: dict[bytes, list[tuple[int, bytes]]] = {}
    for appended in read_topic(topics, PROBE_RESULTS):
        by_key.setdefault(appended.key or b"", []).append((appended.partition, appended.value or b""))
    for key, found in by_key.items():
        assert len({partition for partition, _ in found}) == 1
        assert [value for _, value in found] == [one.value for one in records if one.key == key]
    assert sum(map(len, by_key.values())) == len(records)


async def test_results_of_many_targets_are_published_in_the_partitions_of_their_keys(
    topics: KafkaSettings,
) -> None:
    names = [f"target-{number}" for number in range(100)]
    single = [ProbeResult(name, "icmp", "zurich", Instant(0), "up", 1, None) for name in names]
    many = ProbeResults(
        "zurich", Instant(0), tuple(CheckOutcome(name, "icmp", "up", 1, None) for name in names)
    )
    await publish_events(topics, [*single, many], "/test")
    partitions: dict[str, set[int]] = {name: set() for name in names}
    results = 0
    for one in read_topic(topics, PROBE_RESULTS):
        event = decode_probe_event(one.value or b"")
        for each in event.results if isinstance(event, ProbeResults) else [event]:
            partitions[each.target].add(one.partition)
            results += 1
    assert results == 200
    assert {len(found) for found in partitions.values()} == {1}


def test_no_record_holds_more_targets_than_allowed() -> None:
    targets = tuple(f"target-{number}" for number in range(2 * MAX_RESULTS + 1))
    parts = list(split_by_partition(TargetsObserved(targets, Instant(0)), 1))
    assert [len(part.targets) for _, part in parts] == [MAX_RESULTS, MAX_RESULTS, 1]  # type: ignore[union-attr]
    assert tuple(target for _, part in parts for target in part.targets) == targets  # type: ignore[union-attr]


def test_batches_are_compressed_at_the_level_of_other_clients(topics, monkeypatch):
    monkeypatch.setattr(gzip, "GzipFile", opened := Mock(wraps=gzip.GzipFile))
    service_broker(topics, "test")
    batch = BatchBuilder(1_000, 1)
    batch.append(timestamp=None, key=None, value=b"value")
    batch._build()
    assert opened.call_args.kwargs["compresslevel"] == 6
