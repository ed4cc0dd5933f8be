"""Finds damaged and missing files of the archive, and writes them again from Kafka.

The running digests in the manifest prove that a file has the same records again.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from datetime import date
from functools import reduce
from hashlib import sha256

import pyarrow as pa
from msgspec.structs import replace

from cli.archive.kafka_records import KafkaPartition
from cli.archive.manifest import RECORD_FILE, ArchivedFile, ArchivedPartition
from cli.archive.partition_writer import record_file_path
from cli.archive.record_files import (
    EMPTY_DIGEST,
    ArchivedRecord,
    RecordWriter,
    extend_digest,
    read_records,
)
from cli.archive.storage import ArchiveDamaged, Storage
from shared.topics import PROBE_RESULTS


class FileRepair:
    """Repairs an archive's files from Kafka. `beyond_repair` lists the files that stay damaged.

    With `accept_loss`, an unrepairable file is cut down to what Kafka still has. A topic that is kept for
    ever is exempt if Kafka has deleted the file's start. `quick` reads only each partition's last file.
    """

    def __init__(
        self, storage: Storage, report: Callable[[str], None], accept_loss: bool, quick: bool
    ) -> None:
        self.beyond_repair: list[str] = []
        self._storage, self._report, self._accept_loss, self._quick = storage, report, accept_loss, quick

    def repair(self, kafka: KafkaPartition, known: ArchivedPartition) -> ArchivedPartition:
        """Repairs a partition's files, and returns its updated manifest entry. Raises StorageFailed and the
        errors of `read_topic`."""
        files: list[ArchivedFile] = []
        has_lost = False
        digests = [*(file.before for file in known.files[1:]), known.digest]
        for file, digest in zip(known.files, digests, strict=False):
            is_read = not self._quick or file is known.files[-1]
            if not is_read or (damage := self._find_damage(file)) is None:
                files.append(file)
            elif (again := self._write_again(kafka, file, digest)) is not None:
                self._report(f"{self._storage.location}/{file.path} was {damage}: repaired from Kafka")
                files.append(again)
            elif self._accept_loss and (kafka.topic.kept_ms is not None or kafka.first <= file.first):
                files += self._keep_the_rest(kafka, file, damage)
                has_lost = True
            else:
                why = "has deleted its records" if kafka.first > file.first else "has other records there"
                self.beyond_repair.append(f"{file.path} is {damage}, and Kafka {why}")
                files.append(file)
        repaired = replace(known, files=tuple(files))
        return self._with_new_digests(repaired) if has_lost else repaired

    def _find_damage(self, file: ArchivedFile) -> str | None:
        data = self._storage.read(file.path)
        return "missing" if data is None else "damaged" if sha256(data).hexdigest() != file.sha256 else None

    def _write_again(self, kafka: KafkaPartition, file: ArchivedFile, digest: str) -> ArchivedFile | None:
        """Rewrites `file` from Kafka. Returns None instead if Kafka's records do not reproduce `digest`."""
        data, _, found = _encode(kafka, file)
        if found != digest:
            return None
        self._storage.write(file.path, data)  # the checksum may change with the version of pyarrow
        return replace(file, size=len(data), sha256=sha256(data).hexdigest())

    def _keep_the_rest(self, kafka: KafkaPartition, file: ArchivedFile, damage: str) -> list[ArchivedFile]:
        data, records, _ = _encode(kafka, file)
        self._report(
            f"{self._storage.location}/{file.path} was {damage}: Kafka has {records:,} of its "
            f"{file.records:,} records, the others are given up"
        )
        first = max(file.first, kafka.first)
        if first >= file.end:
            return []
        path = record_file_path(kafka.topic.name, kafka.partition, file.day, first, file.end)
        self._storage.write(path, data)
        checksum = sha256(data).hexdigest()
        return [replace(file, path=path, first=first, records=records, size=len(data), sha256=checksum)]

    def _with_new_digests(self, known: ArchivedPartition) -> ArchivedPartition:
        files, digest = [], known.files[0].before if known.files else EMPTY_DIGEST
        for file in known.files:
            files.append(replace(file, before=digest))
            data = self._storage.read_checked(file.path, file.sha256)
            digest = reduce(extend_digest, read_records(data), digest)
        return replace(known, files=tuple(files), digest=digest)


def _encode(kafka: KafkaPartition, file: ArchivedFile) -> tuple[bytes, int, str]:
    """Rebuilds `file` from Kafka. Returns its bytes, its record count and the running digest after it."""
    writer, digest = RecordWriter(results=kafka.topic is PROBE_RESULTS), file.before
    for record in kafka.read(file.first, file.end):
        writer.add(record)
        digest = extend_digest(digest, record)
    return writer.finish(), writer.records, digest


def list_record_files(storage: Storage) -> dict[tuple[str, int], list[ArchivedFile]]:
    """Lists each partition's files in order, from their names alone, for an archive without a manifest."""
    found: dict[tuple[str, int], list[ArchivedFile]] = {}
    matches = [match for path in storage.list_files() if (match := RECORD_FILE.fullmatch(path))]
    for match in sorted(matches, key=lambda one: (int(one["first"]), -int(one["end"]))):
        files = found.setdefault((match["topic"], int(match["partition"])), [])
        first, end = int(match["first"]), int(match["end"])
        if not files or files[-1].end <= first:  # a run that failed leaves files that overlap
            files.append(ArchivedFile(match[0], date.fromisoformat(match["day"]), first, end, 0, 0, "", ""))
    return found


def read_unchecked(storage: Storage, file: ArchivedFile, start: int = 0) -> Iterator[ArchivedRecord]:
    """Yields the records of a file from offset `start` on, without a checksum. Raises ArchiveDamaged."""
    data = storage.read(file.path) or b""
    try:
        yield from read_records(data, start)
    except (pa.ArrowException, OSError, ValueError, KeyError, AttributeError) as error:
        raise ArchiveDamaged(f"{storage.location}/{file.path} cannot be read") from error


def adopt_files(
    storage: Storage, kafka: KafkaPartition, files: Iterable[ArchivedFile], report: Callable[[str], None]
) -> ArchivedPartition | None:
    """Rebuilds a partition's manifest entry after the manifest was lost. The entry lists only the `files`
    that start before Kafka's oldest record. Returns None if no such file can be read."""
    adopted, digest, last = list[ArchivedFile](), EMPTY_DIGEST, None
    for file in files:
        if file.first >= kafka.first:
            break
        after, count, record = digest, 0, None
        try:
            for record in read_unchecked(storage, file):
                after, count = extend_digest(after, record), count + 1
        except ArchiveDamaged as error:
            report(f"{error}, and Kafka has deleted its records: it is left out")
            continue
        data = storage.read(file.path) or b""
        checksum = sha256(data).hexdigest()
        adopted.append(replace(file, records=count, size=len(data), before=digest, sha256=checksum))
        digest, last = after, last if record is None else extend_digest(EMPTY_DIGEST, record)
    if not adopted:
        return None
    report(f"{kafka.name}: offsets before {adopted[-1].end:,} are taken from the files, without a checksum")
    end = adopted[-1].end
    return ArchivedPartition(
        kafka.topic.name, kafka.partition, kafka.first, end, digest, last, tuple(adopted)
    )
