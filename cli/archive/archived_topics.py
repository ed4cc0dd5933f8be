"""The topics in an archive, for `garant verify --archive`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from cli.archive.manifest import ArchivedPartition, read_manifest, utc_day
from cli.archive.read_archive import ArchivedJournal, read_partition, to_record
from cli.archive.storage import Storage
from cli.archive.topic_source import Snapshot
from garant.time import parse_instant
from shared.kafka.blocking_reader import Record
from shared.topics import Topic


class ArchivedTopics:
    """A `TopicSource` that reads the archive at `location`. It does not see records that a later archive run
    adds. Raises ArchiveMissing, ArchiveDamaged and StorageFailed."""

    def __init__(self, location: str) -> None:
        self._location = location
        self._manifest = read_manifest(Storage(location))
        self.journal = ArchivedJournal(location, self._manifest)
        self.archived_at = int(parse_instant(self._manifest.began_at))

    def ranges(self, topic: Topic) -> dict[int, list[range]]:
        return {number: _ranges(topic, one) for number, one in self._partitions(topic).items()}

    def offsets_since(self, topic: Topic, time_ms: int) -> dict[int, int]:
        offsets, day = {}, utc_day(time_ms)
        for number, partition in self._partitions(topic).items():
            start = next((file.first for file in partition.files if file.day >= day), partition.end)
            for record in self.read_partition(topic, number, start):
                if record.timestamp_ms >= time_ms:
                    offsets[number] = record.offset
                    break
        return offsets

    def read_partition(self, topic: Topic, partition: int, start: int = 0) -> Iterator[Record]:
        for record in read_partition(Storage(self._location), self._partitions(topic)[partition], start):
            yield to_record(partition, record)

    def read_topic(self, topic: Topic, starts: Mapping[int, int] | None = None) -> Iterator[Record]:
        for number in self._partitions(topic):
            if starts is None or number in starts:
                yield from self.read_partition(topic, number, (starts or {}).get(number, 0))

    def read_snapshot(self, topic: Topic, partition: int) -> Snapshot | None:
        storage = Storage(self._location)
        for one in self._manifest.snapshots:
            if (one.topic, one.partition) == (topic.name, partition):
                data = b"".join(storage.read_checked(path, checksum) for path, checksum in one.pieces)
                return Snapshot(one.version, one.position, data)
        return None

    def _partitions(self, topic: Topic) -> dict[int, ArchivedPartition]:
        return {one.partition: one for one in self._manifest.partitions if one.topic == topic.name}


def _ranges(topic: Topic, partition: ArchivedPartition) -> list[range]:
    """Returns the offset ranges that the archive covers. A topic with limited retention can have gaps, where
    Kafka deleted records before they were archived."""
    if topic.kept_ms is None:
        return [range(partition.end)]
    ranges: list[range] = []
    for file in partition.files:
        first = ranges.pop().start if ranges and ranges[-1].stop == file.first else file.first
        ranges.append(range(first, file.end))
    first = ranges.pop().start if ranges and partition.kept_from <= ranges[-1].stop else partition.kept_from
    return [*ranges, range(first, partition.end)]
