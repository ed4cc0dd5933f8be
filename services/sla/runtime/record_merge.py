"""Merges the partitions of several topics into the order in which their events should be applied.

Kafka keeps the order only within a partition, and after a pause it delivers partitions in any order. A
fetched record therefore waits for the records that other partitions already had at that moment. It never
waits for records that were published later, or a steady flow of state changes would block tickets for ever.
"""

from __future__ import annotations

import heapq
from collections import deque
from collections.abc import Iterable, Mapping, Sequence

from aiokafka import TopicPartition

from shared.kafka.topic_reader import KafkaRecord

Offsets = Mapping[TopicPartition, int]


class RecordMerge:
    """Sorts records from several partitions: first by the order of `topics`, then by timestamp. Each
    partition keeps its own order. `starts` has the offset from which each partition is read."""

    def __init__(self, topics: Sequence[str], starts: Offsets) -> None:
        self._read = dict(starts)
        self._waiting: dict[TopicPartition, deque[tuple[KafkaRecord, Offsets]]] = {
            partition: deque() for partition in starts
        }
        self._by_topic = [[each for each in starts if each.topic == topic] for topic in topics]

    def add(self, records: Iterable[KafkaRecord], next_offsets: Offsets, ends: Offsets) -> None:
        """Adds the wanted `records` of a fetch that has read up to `next_offsets`. `ends` has the end offsets
        of all partitions, and must have been requested after the fetch."""
        for record in records:
            self._waiting[TopicPartition(record.topic, record.partition)].append((record, ends))
        self._read.update(next_offsets)

    def position(self, partition: TopicPartition) -> int:
        """Returns the partition's first offset that has been neither returned by `take` nor skipped."""
        waiting = self._waiting[partition]
        return int(waiting[0][0].offset) if waiting else self._read[partition]

    def take(self, most: int) -> list[KafkaRecord]:
        """Removes and returns up to `most` records that no longer have to wait for an earlier record."""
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
        """Whether the partition's next record no longer has to wait. A record waits for the `earlier` topics,
        and for older records of its own topic, but never for records published after it was fetched."""
        _, ends = self._waiting[partition][0]
        rank = self._rank(partition)
        return all(self.position(each) >= ends[each] for each in earlier) and all(
            self.position(each) >= ends[each] or (self._waiting[each] and self._rank(each) >= rank)
            for each in same_topic
        )

    def _rank(self, partition: TopicPartition) -> tuple[int, TopicPartition]:
        return int(self._waiting[partition][0][0].timestamp or 0), partition
