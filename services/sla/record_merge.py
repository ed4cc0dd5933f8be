"""Merges the partitions of several topics into the order in which their events should be applied.

Kafka keeps the order within one partition only, and after a pause it delivers partitions in any order. So a
record waits until everything has been read that was published before it arrived here, in all partitions.
"""

from __future__ import annotations

import heapq
from collections import deque
from collections.abc import Iterable, Mapping, Sequence

from aiokafka import TopicPartition

from shared.topic_reader import KafkaRecord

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
        rivals: list[TopicPartition] = []
        for partitions in self._by_topic:
            rivals += partitions
            heads = [(self._time(each), each) for each in partitions if self._waiting[each]]
            heapq.heapify(heads)
            while heads:
                _, partition = heapq.heappop(heads)
                record, ends = self._waiting[partition][0]
                is_early = any(self._read[each] < ends[each] and not self._waiting[each] for each in rivals)
                if is_early or len(taken) == most:
                    return taken
                taken.append(record)
                self._waiting[partition].popleft()
                if self._waiting[partition]:
                    heapq.heappush(heads, (self._time(partition), partition))
        return taken

    def _time(self, partition: TopicPartition) -> int:
        return int(self._waiting[partition][0][0].timestamp or 0)
