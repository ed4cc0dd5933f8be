"""Reads records from Kafka as the archive keeps them: committed ones only, with every byte."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from cli.archive.record_files import ArchivedRecord
from shared.kafka.blocking_reader import read_ranges
from shared.settings import KafkaSettings
from shared.topics import Topic


class KafkaPartition(NamedTuple):
    """A Kafka partition with its available offsets: from `first` up to, but not including, `end`."""

    settings: KafkaSettings
    topic: Topic
    partition: int
    first: int
    end: int

    @property
    def name(self) -> str:
        """The partition's name on the broker: "TOPIC/NUMBER", with the topic's prefix."""
        return f"{self.settings.topic(self.topic)}/{self.partition}"

    def read(self, start: int, end: int) -> Iterator[ArchivedRecord]:
        """Yields the records from offset `start` up to `end`. Raises the same errors as `read_topic`."""
        offsets = max(start, self.first), min(end, self.end)
        for one in read_ranges(self.settings, self.topic, {self.partition: offsets}):
            yield ArchivedRecord(one.offset, one.timestamp, one.key, one.value, tuple(one.headers))
