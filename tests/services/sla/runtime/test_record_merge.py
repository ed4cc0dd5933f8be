"""The order in which waiting records go into the journal does not depend on how they were fetched."""

from __future__ import annotations

from itertools import combinations
from random import Random
from types import SimpleNamespace

import pytest
from aiokafka import TopicPartition

from services.sla.runtime.record_merge import RecordMerge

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


@pytest.mark.parametrize("busy", [PARTITIONS[0], PARTITIONS[4]], ids=["earlier topic", "slow clock"])
def test_a_steady_flow_does_not_hold_up_a_record_that_was_there_before(busy):
    other, quiet = TopicPartition(busy.topic, busy.partition + 1), PARTITIONS[3]
    merge, ends = RecordMerge(TOPICS, dict.fromkeys(PARTITIONS, 0)), dict.fromkeys(PARTITIONS, 0)
    ends |= {quiet: 1, busy: 1}
    response = record(quiet, 0, 3_600_000)
    merge.add([response], {quiet: 1}, dict(ends))
    assert merge.take(9) == []
    taken = []
    for now in range(4):  # whenever one partition was fetched, the other has a new record
        fetched, written = (other, busy) if now % 2 else (busy, other)
        ends[written] += 1
        merge.add([record(fetched, ends[fetched] - 1, now)], {fetched: ends[fetched]}, dict(ends))
        taken += merge.take(9)
    assert response in taken[1:3]


@pytest.mark.parametrize("seed", range(50))
def test_while_producers_go_on_nothing_overtakes_what_it_may_depend_on_and_nothing_is_left(seed):
    rng, logs, read = Random(seed), {one: [] for one in PARTITIONS}, dict.fromkeys(PARTITIONS, 0)
    merge, taken = RecordMerge(TOPICS, read), []

    def fetch(partition):
        fetched = logs[partition][read[partition] :][: rng.randint(1, 4)]
        read[partition] += len(fetched)
        merge.add(fetched, {partition: read[partition]}, {one: len(logs[one]) for one in PARTITIONS})
        while records := merge.take(3):
            taken.extend(records)

    for now in range(80):
        partition = rng.choice(PARTITIONS)
        logs[partition].append(record(partition, len(logs[partition]), now))
        if rng.random() < 0.7:
            fetch(rng.choice(PARTITIONS))
    while unread := [one for one in PARTITIONS if read[one] < len(logs[one])]:
        fetch(rng.choice(unread))
    assert sorted(one.timestamp for one in taken) == list(range(80))
    for first, second in combinations(taken, 2):
        assert first.timestamp < second.timestamp or TOPICS.index(first.topic) < TOPICS.index(second.topic)
