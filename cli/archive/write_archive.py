"""Copies new Kafka records to the archive, while the services keep running.

Derived records are copied before their sources. The order is: snapshots, the SLA service's events, the
journal, the journal's input events, and the probe results. So the archive has the source of every copied
record. After a restore, the projections publish any missing derived records again, byte for byte.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from fnmatch import fnmatch

from cli.archive import snapshots
from cli.archive.kafka_records import KafkaPartition
from cli.archive.manifest import (
    FORMAT,
    MANIFEST,
    RECORD_FILE,
    ArchivedFile,
    ArchivedPartition,
    Manifest,
    ManifestDamaged,
    find_manifest,
    write_manifest,
)
from cli.archive.partition_writer import PartitionWriter
from cli.archive.record_files import EMPTY_DIGEST, extend_digest
from cli.archive.repair_archive import FileRepair, adopt_files, list_record_files, read_unchecked
from cli.archive.storage import ArchiveDamaged, Storage
from garant.errors import OperatorError
from garant.time import format_instant
from shared.kafka.blocking_reader import OffsetLookup, open_reader, partition_offsets
from shared.kafka.topic_reader import RecordsMissing
from shared.settings import KafkaSettings
from shared.topics import (
    JOURNAL,
    PROBE_RESULTS,
    SUBSCRIPTION_EVENTS,
    TERMS_EVENTS,
    TICKET_EVENTS,
    TOPICS,
    UPTIME_CHANGES,
)

HISTORY = tuple(topic for topic in TOPICS if not topic.compacted)
"""The topics that are archived record by record: all but the compacted ones. From compacted topics, the
archive takes only the projections' newest snapshots and the open outages of other monitors."""
_SOURCES = (UPTIME_CHANGES, SUBSCRIPTION_EVENTS, TICKET_EVENTS, TERMS_EVENTS)
_NAMED_FILES = 5

Report = Callable[[str], None]


class DifferentLog(OperatorError):
    """The broker's records differ from the archive's: it is another broker, or it was restored."""


class ArchiveNotWritten(OperatorError):
    """The archive cannot be continued; the message says why."""


class BeyondRepair(ArchiveDamaged):
    """The new records are archived, but older files are damaged, and Kafka cannot replace them."""


def write_archive(
    settings: KafkaSettings,
    storage: Storage,
    garant: str,
    now_ms: int,
    report: Report,
    *,
    accept_loss: bool = False,
    quick: bool = False,
) -> tuple[Manifest, int]:
    """Repairs damaged files, and archives new records. Returns the manifest and the number of new records.

    `garant` is the version of Garant. See `FileRepair` for `accept_loss` and `quick`. Raises DifferentLog,
    ArchiveNotWritten, RecordsMissing, RecordsUnreadable, ArchiveDamaged, StorageFailed, PermissionMissing and
    BrokerUnreachable, all of which leave the archive as it was. Raises BeyondRepair after it has written the
    archive.
    """
    earlier = find_usable_manifest(storage)
    before = {(each.topic, each.partition): each for each in earlier.partitions} if earlier else {}
    unlisted = {} if earlier else list_record_files(storage)
    if unlisted:
        report(f"{storage.location}/{MANIFEST} is missing or damaged: the archive is written again")
    saved = asyncio.run(snapshots.copy_snapshots(settings, storage, now_ms, report))
    outages = tuple(snapshots.read_open_outages(settings, report))
    with open_reader(settings) as consumer:
        ranges = list(_ranges(settings, consumer))
    for at in ranges:  # before any file is replaced
        if (known := before.get((at.topic.name, at.partition))) is not None:
            _check_same(storage, at, known)
        elif files := unlisted.get((at.topic.name, at.partition)):
            _check_last_file(storage, at, files[-1])
    partitions, count, repair = [], 0, FileRepair(storage, report, accept_loss, quick)
    for at in ranges:
        key = at.topic.name, at.partition
        if key in before:
            known = repair.repair(at, before[key])
        else:
            known = adopt_files(storage, at, unlisted.get(key, ()), report)
        partitions.append(_archive_partition(storage, at, known, report))
        count += _count_records(partitions[-1]) - (0 if known is None else _count_records(known))
    counts = {topic.name: sum(at.topic is topic for at in ranges) for topic in HISTORY}
    manifest = Manifest(FORMAT, garant, format_instant(now_ms), counts, tuple(partitions), saved, outages)
    if find_usable_manifest(storage) != earlier:
        raise ArchiveNotWritten(
            f"Another run has written to {storage.location} meanwhile: let only one run at a time."
        )
    write_manifest(storage, manifest)
    _delete_replaced_files(storage, manifest, earlier)
    if repair.beyond_repair:
        raise _beyond_repair(storage, repair.beyond_repair, count)
    return manifest, count


def find_usable_manifest(storage: Storage) -> Manifest | None:
    """Returns the manifest, or None if it is missing or damaged."""
    with suppress(ManifestDamaged):
        return find_manifest(storage)
    return None


def _beyond_repair(storage: Storage, files: Sequence[str], count: int) -> BeyondRepair:
    more = f"; and {len(files) - _NAMED_FILES:,} more" if len(files) > _NAMED_FILES else ""
    return BeyondRepair(
        f"{count} new records are archived, but {storage.location} cannot be repaired: "
        f"{'; '.join(files[:_NAMED_FILES])}{more}. Copy them back from another copy of the archive. If there "
        "is none, run `garant archive write --accept-loss` once: it keeps what Kafka still has of them."
    )


def _count_records(partition: ArchivedPartition) -> int:
    return sum(file.records for file in partition.files)


def _ranges(settings: KafkaSettings, consumer: OffsetLookup) -> Iterator[KafkaPartition]:
    """Yields every partition with its current offsets, in copying order: derived topics before sources."""
    effects = [topic for topic in HISTORY if topic not in (JOURNAL, *_SOURCES, PROBE_RESULTS)]
    for tier in (effects, [JOURNAL], _SOURCES, [PROBE_RESULTS]):
        for topic, found in partition_offsets(settings, *tier, reader=consumer).items():
            if len(found) != settings.partitions(topic):
                raise ArchiveNotWritten(
                    f"{settings.topic(topic)} has {len(found)} partitions, but the settings say "
                    f"{settings.partitions(topic)}: set GARANT_KAFKA_TARGET_PARTITIONS, "
                    "GARANT_KAFKA_ACCOUNT_PARTITIONS and GARANT_KAFKA_PREFIX as the services have them."
                )
            for partition, (first, end) in sorted(found.items()):
                yield KafkaPartition(settings, topic, partition, first, end)


def _archive_partition(
    storage: Storage, at: KafkaPartition, known: ArchivedPartition | None, report: Report
) -> ArchivedPartition:
    name = at.name
    if known is None:
        known = ArchivedPartition(at.topic.name, at.partition, at.first, at.first, EMPTY_DIGEST, None, ())
        if at.first > 0 and at.topic.kept_ms is None:
            raise RecordsMissing(
                f"{name} begins at offset {at.first}: records that are kept for ever are missing."
            )
    if at.first > known.end:
        if at.topic.kept_ms is None:
            raise RecordsMissing(
                f"{name} begins at offset {at.first}, but the archive ends at {known.end}: records that are "
                "kept for ever are missing."
            )
        report(f"{name}: offsets {known.end:,} to {at.first:,} were deleted before they could be archived")
    start = max(known.end, at.first)
    # Holes after the last file belong to the next one: a gap between two files means deleted records.
    files_end = known.files[-1].end if known.files else 0
    writer = PartitionWriter(storage, at.topic, known, files_end if at.first <= files_end else start)
    for record in at.read(start, at.end):
        if writer.add(record):
            report(f"{name}: saving offsets {record.offset:,} to {at.end:,}")
    return writer.finish(at.first, at.end)


def _delete_replaced_files(storage: Storage, manifest: Manifest, earlier: Manifest | None) -> None:
    """Deletes old snapshots, and files whose records were rewritten into other files. The snapshots of the
    `earlier` manifest stay for one more run, because a restore in progress may need them."""
    listed = manifest.paths()
    if earlier is not None:
        listed |= {path for snapshot in earlier.snapshots for path, _ in snapshot.pieces}
    ranges = {(each.topic, each.partition): (each.first, each.end) for each in manifest.partitions}
    for path in storage.list_files():
        if path in listed:
            continue
        if match := RECORD_FILE.fullmatch(path):
            first, end = ranges.get((match["topic"], int(match["partition"])), (0, -1))
            if first <= int(match["first"]) and int(match["end"]) <= end:
                storage.delete(path)
        elif fnmatch(path, f"{snapshots.FOLDER}[0-9]*/sla.*.bin"):  # the folder may hold foreign files
            storage.delete(path)


def _check_same(storage: Storage, at: KafkaPartition, known: ArchivedPartition) -> None:
    """Raises DifferentLog if the broker ends before the archive, or differs at the last archived offset."""
    if at.end < known.end:
        raise _different_log(at, known.end)
    if known.last is None:
        return
    found = [extend_digest(EMPTY_DIGEST, one) for one in at.read(known.end - 1, known.end)]
    if found and found != [known.last]:
        raise _different_log(at, known.end)
    if not found and known.files:  # the partition ended in a transaction's marker
        with suppress(ArchiveDamaged):  # a repair compares the records, too
            storage.read_checked(known.files[-1].path, known.files[-1].sha256)
            _check_last_file(storage, at, known.files[-1])


def _check_last_file(storage: Storage, at: KafkaPartition, file: ArchivedFile) -> None:
    """Checks that `file` came from this broker, and raises DifferentLog if it did not. The check takes the
    broker's last record in the file's offset range, and compares it with the file's copy."""
    if at.end < file.end:
        raise _different_log(at, file.end)
    for last in deque(at.read(file.first, file.end), maxlen=1):
        with suppress(ArchiveDamaged):
            if last != next(read_unchecked(storage, file, last.offset), None):
                raise _different_log(at, file.end)


def _different_log(at: KafkaPartition, end: int) -> DifferentLog:
    return DifferentLog(
        f"{at.name} does not have the records that the archive has up to offset {end}: the broker was "
        "restored to another state, or it is another broker. Use a new location."
    )
