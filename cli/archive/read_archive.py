"""Reads the records of an archive, also for a replay without Kafka, and checks that they are complete and
undamaged."""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce
from typing import NamedTuple

from cli.archive.manifest import ArchivedFile, ArchivedPartition, Manifest, read_manifest, utc_day
from cli.archive.record_files import ArchivedRecord, extend_digest, read_records
from cli.archive.storage import ArchiveDamaged, Storage
from services.sla.runtime.journal import JournalMissing
from shared.kafka.blocking_reader import Record, decode_headers
from shared.topics import JOURNAL, PROBE_RESULTS, Topic


def read_partition(
    storage: Storage, partition: ArchivedPartition, start: int = 0
) -> Iterator[ArchivedRecord]:
    """Yields the records of a partition in order, from offset `start` on. Raises ArchiveDamaged and
    StorageFailed."""
    for file in partition.files:
        if file.end > start:
            yield from _read_file(storage, file, start)


def _read_file(storage: Storage, file: ArchivedFile, start: int = 0) -> Iterator[ArchivedRecord]:
    for record in read_records(_read_data(storage, file), start):
        if record.offset < file.end:
            yield record


def _read_data(storage: Storage, file: ArchivedFile) -> bytes:
    """Returns a file's content. If a newer archive run has replaced the file, returns the replacement, which
    also has later records of the day. Raises ArchiveDamaged and StorageFailed."""
    try:
        return storage.read_checked(file.path, file.sha256)
    except ArchiveDamaged:
        written = (one for partition in read_manifest(storage).partitions for one in partition.files)
        same_start = file.path.rpartition("-")[0]
        newer = next((one for one in written if one.path.rpartition("-")[0] == same_start), file)
        if newer.sha256 == file.sha256:
            raise
        return _read_data(storage, newer)


class ArchivedJournal:
    """The journal in the archive at `location`, a folder or `s3://BUCKET/PREFIX`. If `manifest` is given,
    only the records that it lists are read."""

    def __init__(self, location: str, manifest: Manifest | None = None) -> None:
        self.location = location
        self._manifest = manifest

    def partition_sizes(self) -> dict[int, int]:
        """Returns how many records each partition has. Raises JournalMissing, ArchiveMissing, ArchiveDamaged
        and StorageFailed."""
        partitions = self._partitions(Storage(self.location))
        if not partitions:
            raise JournalMissing(f"The archive in {self.location} has no {JOURNAL.name}: use another copy.")
        return {number: partition.end for number, partition in sorted(partitions.items())}

    def read_partition(self, partition: int, start: int = 0) -> Iterator[Record]:
        """Yields the records of `partition` in order, from offset `start` on. Raises ArchiveDamaged and
        StorageFailed."""
        storage = Storage(self.location)
        for record in read_partition(storage, self._partitions(storage)[partition], start):
            yield to_record(partition, record)

    def _partitions(self, storage: Storage) -> dict[int, ArchivedPartition]:
        manifest = self._manifest or read_manifest(storage)
        return {each.partition: each for each in manifest.partitions if each.topic == JOURNAL.name}


def to_record(partition: int, record: ArchivedRecord) -> Record:
    """Converts an archived record to the `Record` that reading it from Kafka would give."""
    headers = decode_headers(record.headers)
    return Record(partition, record.offset, record.timestamp, record.key, record.value, headers)


class RecordsSince(NamedTuple):
    """A partition's archived `records` since some day. `end` is the offset at which its archive ends."""

    end: int
    records: Iterator[ArchivedRecord]


def read_since(location: str, topic: Topic, partition: int, time_ms: int) -> RecordsSince | None:
    """Returns a partition's records from the UTC day of `time_ms` on, or None if the partition is not
    archived. Raises ArchiveMissing, ArchiveDamaged and StorageFailed."""
    storage = Storage(location)
    for archived in read_manifest(storage).partitions:
        if (archived.topic, archived.partition) == (topic.name, partition):
            day = utc_day(time_ms)
            start = next((file.first for file in archived.files if file.day >= day), archived.end)
            return RecordsSince(archived.end, read_partition(storage, archived, start))
    return None


def check_files(storage: Storage, manifest: Manifest) -> None:
    """Reads every file. Raises ArchiveDamaged if one is missing or damaged, and StorageFailed."""
    for snapshot in manifest.snapshots:  # snapshots first, because they are deleted two archive runs later
        for path, checksum in snapshot.pieces:
            storage.read_checked(path, checksum)
    for partition in manifest.partitions:
        _check_complete(storage, partition)
        for file in partition.files:
            _read_data(storage, file)


def _check_complete(storage: Storage, partition: ArchivedPartition) -> None:
    """Raises ArchiveDamaged if records are missing between two files of the partition. Gaps in probe results
    are allowed, because Kafka deletes old results whether or not they were archived."""
    next_offset = partition.first
    for previous, file in zip((None, *partition.files), partition.files, strict=False):
        is_gap = file.first != next_offset and partition.topic != PROBE_RESULTS.name
        if is_gap and previous is not None and not _leads_to(storage, previous, file.before):
            raise ArchiveDamaged(
                f"{partition.name}: no file has the records from offset {next_offset} to {file.first}, "
                f"before {file.day}. Use another copy of the archive."
            )
        next_offset = file.end
    if next_offset > partition.end:
        raise ArchiveDamaged(f"{partition.name} has records after its end. Use another copy of the archive.")


def _leads_to(storage: Storage, file: ArchivedFile, digest: str) -> bool:
    """Whether the running digest after `file` is `digest`, which shows that no record is missing before the
    next file. Offsets cannot show that: release 0.1.0 left gaps between files at transaction markers."""
    return reduce(extend_digest, _read_file(storage, file), file.before) == digest


def check_records(storage: Storage, partition: ArchivedPartition) -> None:
    """Reads every record, and computes the running digest again. Raises ArchiveDamaged if it differs."""
    digest = partition.files[0].before if partition.files else partition.digest
    for file in partition.files:
        if digest != file.before:
            break
        for record in _read_file(storage, file):
            digest = extend_digest(digest, record)
    if digest != partition.digest:
        raise ArchiveDamaged(
            f"{partition.name}: the running digest of its records differs from the manifest. Use another "
            "copy of the archive."
        )
