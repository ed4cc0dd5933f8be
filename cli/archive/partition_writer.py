"""Writes the records of a partition to the archive, in a file for each day."""

from __future__ import annotations

from datetime import date, timedelta
from hashlib import sha256
from typing import NamedTuple

from cli.archive.manifest import ArchivedFile, ArchivedPartition, utc_day
from cli.archive.record_files import EMPTY_DIGEST, ArchivedRecord, RecordWriter, extend_digest, read_records
from cli.archive.storage import ArchiveDamaged, Storage
from shared.topics import PROBE_RESULTS, Topic

MAX_FILE_BYTES = 64 * 1024 * 1024
"""The size at which a file is closed, so that the day continues in another file."""
MAX_REWRITTEN_BYTES = 4 * 1024 * 1024
"""Up to this size, a later run on the same day rewrites the last file with the new records added. Otherwise
hourly runs would leave a file for each hour."""


def record_file_path(topic: str, partition: int, day: date, first: int, end: int) -> str:
    return f"{topic}/partition={partition}/{day}_{first}-{end}.parquet"


class _OpenFile(NamedTuple):
    day: date
    first: int
    before: str
    writer: RecordWriter


class PartitionWriter:
    """Appends new records to the archived partition `known`, in a file for each day."""

    def __init__(self, storage: Storage, topic: Topic, known: ArchivedPartition, start: int) -> None:
        self.end = start
        self._storage, self._topic, self._known = storage, topic, known
        self._files = list(known.files)
        self._digest, self._last = known.digest, known.last
        self._open: _OpenFile | None = None

    def add(self, record: ArchivedRecord) -> bool:
        """Adds the next record. Returns whether a file was opened for it."""
        day = utc_day(record.timestamp)
        begins = (
            self._open is None
            or not _belongs_to(day, self._open.day)
            or self._open.writer.size >= MAX_FILE_BYTES
        )
        if begins:
            self._close_file()
            self._open = self._reopen_file(day) or _OpenFile(day, self.end, self._digest, self._new_writer())
        assert self._open is not None  # noqa: S101 - opened above
        self._open.writer.add(record)
        self._digest, self._last = extend_digest(self._digest, record), extend_digest(EMPTY_DIGEST, record)
        self.end = record.offset + 1
        return begins

    def finish(self, kept_from: int, end: int) -> ArchivedPartition:
        """Writes the open file, and returns the archived partition up to offset `end`. `end` may lie beyond
        the last record, because a transaction's marker takes an offset too."""
        self.end = end
        self._close_file()
        known = self._known
        return ArchivedPartition(
            known.topic, known.partition, kept_from, end, self._digest, self._last, tuple(self._files)
        )

    def _reopen_file(self, day: date) -> _OpenFile | None:
        """Reopens the last file so that records can be added. Returns None if that file is large, damaged or
        of another day, or if a gap follows it."""
        file = self._files[-1] if self._files else None
        if file is None or not _belongs_to(day, file.day) or file.size > MAX_REWRITTEN_BYTES:
            return None
        if file.end != self.end:
            return None  # Kafka deleted the records in between, and the file names must show that gap
        try:
            data = self._storage.read_checked(file.path, file.sha256)
        except ArchiveDamaged:
            return None  # a file that is beyond repair must not keep new records out of the archive
        self._files.pop()
        writer = self._new_writer()
        for record in read_records(data):
            writer.add(record)
        return _OpenFile(file.day, file.first, file.before, writer)

    def _new_writer(self) -> RecordWriter:
        return RecordWriter(results=self._topic is PROBE_RESULTS)

    def _close_file(self) -> None:
        if self._open is None:
            return
        day, first, before, writer = self._open
        self._open = None
        data = writer.finish()
        path = record_file_path(self._known.topic, self._known.partition, day, first, self.end)
        self._storage.write(path, data)
        self._files.append(
            ArchivedFile(
                path, day, first, self.end, writer.records, len(data), before, sha256(data).hexdigest()
            )
        )


def _belongs_to(day: date, file_day: date) -> bool:
    """Whether a record of `day` belongs in the file of `file_day`. A file also takes records of the day
    before, because the timestamps that clients set may go back a little."""
    return timedelta(0) <= file_day - day <= timedelta(1)
