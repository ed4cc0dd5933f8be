"""The interface through which `garant verify` reads topics, either from Kafka or from an archive."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping
from typing import NamedTuple, Protocol

from services.sla.runtime.journal import Journal, KafkaJournal
from services.sla.runtime.state_store import StateUnusable, read_state
from shared.kafka.blocking_reader import (
    Record,
    offsets_since,
    open_reader,
    partition_offsets,
    read_partition,
    read_topic,
)
from shared.settings import KafkaSettings
from shared.topics import Topic


class Snapshot(NamedTuple):
    """A projection's saved state. `data` is compressed, and `position` is the last applied offset."""

    version: int
    position: int
    data: bytes


class TopicSource(Protocol):
    """Read access to an installation's topics. It is pickled for worker processes, so it holds no connection.

    Its methods raise an OperatorError if something cannot be read.
    """

    @property
    def journal(self) -> Journal:
        """The journal of the same installation or archive."""

    @property
    def archived_at(self) -> int | None:
        """When the latest archive run began (ms), or None if the source is the live Kafka."""

    def ranges(self, topic: Topic) -> dict[int, list[range]]:
        """Returns, by partition, the offset ranges in which no record is missing, in ascending order. Each
        partition has at least one range, and its last range ends where the partition ends."""

    def offsets_since(self, topic: Topic, time_ms: int) -> dict[int, int]:
        """Returns each partition's first offset appended at `time_ms` or later, if it has such an offset."""

    def read_partition(self, topic: Topic, partition: int, start: int = 0) -> Iterator[Record]:
        """Yields the records of a partition from offset `start` on."""

    def read_topic(self, topic: Topic, starts: Mapping[int, int] | None = None) -> Iterator[Record]:
        """Yields the records of all partitions. `starts` selects partitions and their first offsets."""

    def read_snapshot(self, topic: Topic, partition: int) -> Snapshot | None:
        """Returns the last snapshot of a partition, or None if there is no usable snapshot."""


class KafkaTopics:
    """A `TopicSource` that reads the live Kafka of the installation that `settings` describe."""

    archived_at = None

    def __init__(self, settings: KafkaSettings) -> None:
        self.settings = settings
        self.journal = KafkaJournal(settings)

    def ranges(self, topic: Topic) -> dict[int, list[range]]:
        offsets = partition_offsets(self.settings, topic)[topic]
        return {partition: [range(first, end)] for partition, (first, end) in sorted(offsets.items())}

    def offsets_since(self, topic: Topic, time_ms: int) -> dict[int, int]:
        with open_reader(self.settings) as reader:
            return offsets_since(self.settings, topic, time_ms, reader)

    def read_partition(self, topic: Topic, partition: int, start: int = 0) -> Iterator[Record]:
        return read_partition(self.settings, topic, partition, start)

    def read_topic(self, topic: Topic, starts: Mapping[int, int] | None = None) -> Iterator[Record]:
        return read_topic(self.settings, topic, starts)

    def read_snapshot(self, topic: Topic, partition: int) -> Snapshot | None:
        # Check the offsets first: that raises PermissionMissing, whereas the snapshot's reader would wait.
        if not any(self.ranges(topic).get(partition, ())):
            return None
        try:
            found = asyncio.run(read_state(self.settings, topic, partition))
        except StateUnusable:
            return None
        return None if found is None else Snapshot(found[0].version, found[0].position, b"".join(found[1]))
