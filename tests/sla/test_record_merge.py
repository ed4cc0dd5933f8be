"""The order in which waiting records go into the journal does not depend on how they were fetched."""

from __future__ import annotations

from random import Random
from types import SimpleNamespace

import pytest
from aiokafka import TopicPartition

from services.sla.record_merge import RecordMerge

TOPICS = ("subscriptions", "tickets")
PARTITIONS = [TopicPartition(topic, number) for topic in TOPICS for number in range(3)]


def record(partition, offset, timestamp):
    return SimpleNamespace(
        topic=partition.topic, partition=partition.partition, offset=offset, timestamp=timestamp
    )


@pytest.mark.parametrize("seed", range(20))
def test_a_backlog_comes_out_by_topic_and_time_however_it_is_fetched(seed):
    rng, logs, ends = Random(seed), {one: [] for one in PARTITIONS}, dict.fromkeys(PARTITIONS, 0)
    everything = []
    for now in range(60):
        partition = rng.choice(PARTITIONS)
        everything.append(record(partition, ends[partition], now))
        logs[partition].append(everything[-1])
        ends[partition] += rng.choice((1, 2))  # the marker of a transaction
    merge, taken = RecordMerge(TOPICS, dict.fromkeys(PARTITIONS, 0)), []
    while unread := [one for one in PARTITIONS if logs[one]]:
        partition, count = rng.choice(unread), rng.randint(1, 6)
        fetched, logs[partition] = logs[partition][:count], logs[partition][count:]
        merge.add(
            fetched, {partition: logs[partition][0].offset if logs[partition] else ends[partition]}, ends
        )
        while records := merge.take(4):
            taken += records
    assert taken == sorted(everything, key=lambda one: (TOPICS.index(one.topic), one.timestamp))
    assert {one: merge.position(one) for one in PARTITIONS} == ends


def test_a_partition_keeps_its_order_whatever_its_timestamps_say():
    first = PARTITIONS[0]
    records = [record(first, 0, 9), record(first, 1, None), record(first, 2, 5)]
    merge = RecordMerge(TOPICS, dict.fromkeys(PARTITIONS, 0))
    merge.add(records, {first: 3}, dict.fromkeys(PARTITIONS, 0) | {first: 3})
    assert merge.take(9) == records
