"""Merges the partitions of several topics into the order in which their events should be applied.

Kafka keeps the order within one partition only, and after a pause it delivers partitions in any order. So a
record waits until everything has been read that was published before it arrived here, in all partitions. It
never waits for what was published later: a steady flow of state changes would keep tickets out for good.
"""

from __future__ import annotations

import heapq
from collections import deque
from collections.abc import Iterable, Mapping, Sequence

from aiokafka import TopicPartition

from shared.kafka.topic_reader import KafkaRecord

Offsets = Mapping[TopicPartition, int]


class RecordMerge:
    """Gives out records topic by topic in the order of `topics`, and those of one topic by their timestamps.
    Each partition keeps its own order. `starts` has the offset from which each partition is read."""

    def __init__(self, topics: Sequence[str], starts: Offsets) -> None:
        self._read = dict(starts)
        self._waiting: dict[TopicPartition, deque[tuple[KafkaRecord, Offsets]]] = {
            partition: deque() for partition in starts
        }
        self._by_topic = [[each for each in starts if each.topic == topic] for topic in topics]

    def add(self, records: Iterable[KafkaRecord], next_offsets: Offsets, ends: Offsets) -> None:
        """Adds those of the records up to `next_offsets` that are wanted. `ends` are the ends of all
        partitions, asked for after the records were fetched."""
        for record in records:
            self._waiting[TopicPartition(record.topic, record.partition)].append((record, ends))
        self._read.update(next_offsets)

    def position(self, partition: TopicPartition) -> int:
        """The first offset of a partition that was not given out or passed over yet."""
        waiting = self._waiting[partition]
        return int(waiting[0][0].offset) if waiting else self._read[partition]

    def take(self, most: int) -> list[KafkaRecord]:
        """Returns the next records before which no other can come any more."""
        taken: list[KafkaRecord] = []
        earlier: list[TopicPartition] = []
        for partitions in self._by_topic:
            heads = [self._rank(each) for each in partitions if self._waiting[each]]
            heapq.heapify(heads)
            while heads and len(taken) < most:
                _, partition = heapq.heappop(heads)
                if self._is_due(partition, earlier, partitions):
                    taken.append(self._waiting[partition].popleft()[0])
                    if self._waiting[partition]:
                        heapq.heappush(heads, self._rank(partition))
            earlier += partitions
        return taken

    def _is_due(
        self, partition: TopicPartition, earlier: list[TopicPartition], same_topic: list[TopicPartition]
    ) -> bool:
        """Whether the partition's next record can be given out. Of what had been published when it arrived,
        nothing may be left in `earlier` topics, and nothing older in its own."""
        _, ends = self._waiting[partition][0]
        rank = self._rank(partition)
        return all(self.position(each) >= ends[each] for each in earlier) and all(
            self.position(each) >= ends[each] or (self._waiting[each] and self._rank(each) >= rank)
            for each in same_topic
        )

    def _rank(self, partition: TopicPartition) -> tuple[int, TopicPartition]:
        return int(self._waiting[partition][0][0].timestamp or 0), partition
