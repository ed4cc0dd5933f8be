"""A blocking reader for many short ranges of records over one Kafka connection."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from aiokafka import TopicPartition

from shared.kafka.blocking_reader import Record, RunCoroutine, open_blocking_reader, read_range, to_record
from shared.kafka.topic_reader import TopicReader, list_partitions
from shared.settings import KafkaSettings
from shared.topics import Topic

_FETCH_BYTES = 256 * 1024
"""The fetch size, which is small so that little is read beyond a range. The broker still sends a larger batch
if it is the first of a fetch."""


class RangeReader:
    """Reads ranges of Kafka records, one range at a time. Starting a new range ends the previous one."""

    def __init__(self, settings: KafkaSettings, reader: TopicReader, run: RunCoroutine) -> None:
        self.settings = settings
        self._reader = reader
        self._run = run

    def ends(self, *topics: Topic) -> dict[Topic, dict[int, int]]:
        """Returns the end offset of each partition of `topics`. A topic that does not exist, or that this
        client may not see, has no partitions."""
        consumer = self._reader.consumer
        by_name = {self.settings.topic(topic): topic for topic in topics}
        places = self._run(list_partitions(consumer, by_name))
        ends: dict[Topic, dict[int, int]] = {topic: {} for topic in topics}
        for place, end in sorted(self._run(consumer.end_offsets(places)).items()) if places else ():
            ends[by_name[place.topic]][place.partition] = end
        return ends

    def starts(self, topic: Topic, partitions: Iterable[int]) -> dict[int, int]:
        """Returns the oldest offset that the broker still has in each partition, which must exist."""
        places = [TopicPartition(self.settings.topic(topic), number) for number in partitions]
        starts = self._run(self._reader.consumer.beginning_offsets(places)) if places else {}
        return {place.partition: start for place, start in starts.items()}

    def read(self, topic: Topic, partition: int, start: int, end: int) -> Iterator[Record]:
        """Yields the records from offset `start` to `end` (exclusive). The partition must reach `end`."""
        if start < end:
            place = TopicPartition(self.settings.topic(topic), partition)
            yield from map(to_record, read_range(self.settings, self._reader, self._run, place, start, end))


@contextmanager
def open_range_reader(settings: KafkaSettings) -> Iterator[RangeReader]:
    """Opens a RangeReader, which is unusable after an error. Raises the same errors as
    `shared.kafka.blocking_reader.read_topic`."""
    with open_blocking_reader(settings, _FETCH_BYTES) as (reader, run):
        yield RangeReader(settings, reader, run)
