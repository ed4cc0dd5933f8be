"""The archive's manifest: which files belong to it, with their checksums. It is written last.

    manifest.json
    sla.journal/partition=0/2026-11-20_0-756.parquet     offsets 0 to 755, appended on that day
    snapshots/1795904712000/sla.uptime.state-0-0.bin

Each partition has a running digest over its records: partitions with the same digest at the same offset have
the same records. Files that the manifest does not list are ignored.
"""

from __future__ import annotations

import re
from datetime import UTC, date, datetime

import msgspec
from msgspec import Struct

from cli.archive.storage import ArchiveDamaged, Storage
from garant.errors import OperatorError
from garant.time import plausible_instant

FORMAT = 1
MANIFEST = "manifest.json"
RECORD_FILE = re.compile(
    r"(?P<topic>.+)/partition=(?P<partition>\d+)/(?P<day>\d{4}-\d\d-\d\d)_(?P<first>\d+)-(?P<end>\d+)\.parquet"
)


class ArchiveMissing(OperatorError):
    """There is no archive at this location."""


class ManifestDamaged(ArchiveDamaged):
    """The manifest cannot be read."""


class ArchivedFile(Struct, frozen=True):
    """A file with the records of a partition from offset `first` up to, but not including, `end`.

    The first record was appended on `day` (UTC). `before` is the running digest before that record.
    """

    path: str
    day: date
    first: int
    end: int
    records: int
    size: int
    before: str
    sha256: str


class ArchivedPartition(Struct, frozen=True):
    """The archived records of a partition, up to but not including offset `end`.

    `digest` is the running digest after the last record. `last` is the digest of the last record alone; the
    next archive run uses it to recognise the partition. Kafka had deleted the records before `kept_from`.
    """

    topic: str
    partition: int
    kept_from: int
    end: int
    digest: str
    last: str | None
    files: tuple[ArchivedFile, ...]

    @property
    def first(self) -> int:
        """The offset of the first record in the files."""
        return self.files[0].first if self.files else self.end

    @property
    def name(self) -> str:
        """The partition's name in messages: "TOPIC/NUMBER"."""
        return f"{self.topic}/{self.partition}"


class ArchivedSnapshot(Struct, frozen=True):
    """The snapshot of a projection for one partition. `pieces` has the path and checksum of each of its
    files."""

    topic: str
    partition: int
    version: int
    position: int
    pieces: tuple[tuple[str, str], ...]


class Manifest(Struct, frozen=True):
    """An archive's table of contents. A restore also needs database dumps made before `began_at`.

    `partition_counts` has the number of partitions of each topic, and `garant` the version that wrote it.
    `open_outages` has a `MonitorReported`, as JSON, for each outage whose end its monitor has not reported.
    """

    format: int
    garant: str
    began_at: str
    partition_counts: dict[str, int]
    partitions: tuple[ArchivedPartition, ...]
    snapshots: tuple[ArchivedSnapshot, ...] = ()
    open_outages: tuple[str, ...] = ()

    @property
    def recovery_time(self) -> str:
        """`began_at` as PostgreSQL's `recovery_target_time` takes it. That setting refuses the zone `Z`."""
        return self.began_at.replace("T", " ").replace("Z", "+00")

    def paths(self) -> set[str]:
        """Returns the paths of all files that belong to the archive, without the manifest."""
        paths = {file.path for partition in self.partitions for file in partition.files}
        return paths | {path for snapshot in self.snapshots for path, _ in snapshot.pieces}


def utc_day(time_ms: int) -> date:
    """Returns the UTC date of an instant. Archive files are named after this date."""
    return datetime.fromtimestamp(plausible_instant(time_ms) / 1_000, UTC).date()


class _Format(Struct):
    format: int
    garant: str


def find_manifest(storage: Storage) -> Manifest | None:
    """Returns the manifest, or None if there is no archive yet. Raises ArchiveDamaged and StorageFailed."""
    data = storage.read(MANIFEST)
    if data is None:
        return None
    try:
        found = msgspec.json.decode(data, type=_Format)
        if found.format != FORMAT:
            raise ArchiveDamaged(
                f"{storage.location}/{MANIFEST} has format {found.format}, but this version of garant reads "
                f"format {FORMAT}: use garant {found.garant}."
            )
        return msgspec.json.decode(data, type=Manifest)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ManifestDamaged(
            f"{storage.location}/{MANIFEST} is damaged ({error}): use another copy of the archive, or let "
            "`garant archive write` repair it while Kafka has the records."
        ) from None


def read_manifest(storage: Storage) -> Manifest:
    """Returns the manifest. Raises ArchiveMissing, ArchiveDamaged and StorageFailed."""
    manifest = find_manifest(storage)
    if manifest is None:
        raise ArchiveMissing(f"There is no archive in {storage.location}: `garant archive write` writes one.")
    return manifest


def write_manifest(storage: Storage, manifest: Manifest) -> None:
    """Writes the manifest, which commits the listed files to the archive. Raises StorageFailed."""
    storage.write(MANIFEST, msgspec.json.format(msgspec.json.encode(manifest), indent=1))
