"""Reads a folder that the backup command of format 1 has written.

cuts/20261128T222512000Z.json        how far each partition is copied, and to which files
records/sla.journal/0/....jsonl.gz   a line for each record
"""

from __future__ import annotations

import gzip
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path

import msgspec
from msgspec import Struct

from cli.archive.record_files import ArchivedRecord
from cli.archive.storage import ArchiveDamaged, Storage
from cli.format1.backup_folder import list_cuts
from cli.format1.old_topics import OLD_TOPICS, NotConverted, Ranges
from shared.topics import Topic


class _Line(Struct, frozen=True):
    """One Kafka record in a backup file. Bytes that are not text are in the `...64` fields, as base64."""

    offset: int
    timestamp: int
    key: str | None = None
    value: str | None = None
    key64: bytes | None = None
    value64: bytes | None = None
    headers: tuple[tuple[str, str], ...] = ()
    headers64: tuple[tuple[str, bytes | None], ...] = ()

    def to_record(self) -> ArchivedRecord:
        return ArchivedRecord(
            self.offset,
            self.timestamp,
            self.key64 if self.key is None else self.key.encode(),
            self.value64 if self.value is None else self.value.encode(),
            self.headers64 or tuple((name, text.encode()) for name, text in self.headers),
        )


class _File(Struct, frozen=True):
    path: str
    first: int
    end: int
    before: str
    sha256: str


class _Partition(Struct, frozen=True):
    topic: str
    partition: int
    end: int
    digest: str
    files: tuple[_File, ...]


class _Cut(Struct, frozen=True):
    began_at: str
    partitions: dict[str, int]
    parts: tuple[_Partition, ...]


_decode_line = msgspec.json.Decoder(_Line).decode


class OldBackup:
    """Reads the old topics from one cut (point in time) of a backup: the cut `name`, or else the newest.
    Raises NotConverted and ArchiveDamaged."""

    def __init__(self, folder: Path, name: str | None = None) -> None:
        names = list_cuts(folder)
        if not names:
            raise NotConverted(f"{folder} is no backup of format 1: name the folder with cuts/ and records/.")
        if name is not None and name not in names:
            raise NotConverted(f"{folder} has no cut {name}. Choose one of {', '.join(names)}.")
        self.name = name or names[-1]
        self._path, self._storage = folder / "cuts" / f"{self.name}.json", Storage(str(folder))
        try:
            cut = msgspec.json.decode(self._path.read_bytes(), type=_Cut)
            self._partitions = {(one.topic, one.partition): one for one in cut.parts}
            self.ranges: Ranges = {
                topic: {number: self._range(topic, number) for number in range(cut.partitions[topic.name])}
                for topic in OLD_TOPICS
            }
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise self._damaged(str(error)) from None
        except KeyError as error:
            raise self._damaged(f"it lacks {error}") from None
        self.began_at = cut.began_at

    def read(self, topic: Topic, partition: int, start: int = 0) -> Iterator[ArchivedRecord]:
        part = self._partitions[topic.name, partition]
        files = [file for file in part.files if file.end > start]
        digest = bytes.fromhex(files[0].before if files else part.digest)
        for file in files:
            for line in gzip.decompress(self._storage.read_checked(file.path, file.sha256)).splitlines():
                digest = sha256(digest + line).digest()
                if (record := _decode_line(line)).offset >= start:
                    yield record.to_record()
        if digest.hex() != part.digest:
            raise self._damaged(f"the files of {topic.name}/{partition} do not give its digest")

    def check_unchanged(self) -> None:
        """Does nothing, because a backup's contents never change."""

    def _range(self, topic: Topic, partition: int) -> tuple[int, int]:
        part = self._partitions[topic.name, partition]
        return part.files[0].first if part.files else part.end, part.end

    def _damaged(self, why: str) -> ArchiveDamaged:
        return ArchiveDamaged(f"{self._path} is damaged ({why}): use another copy, or an older cut.")
