"""Restores the archive to an empty broker, with the same offsets, times, keys, values and headers.

The journal, the databases and the snapshots refer to records by offset, so each record must get its old
offset. If Kafka had deleted the first records of a partition, fillers are written to their offsets and
deleted again. The holes that transactions left are recreated. During the restore, topics that the broker
normally timestamps accept the old timestamps, and do not expire records. At the end, everything is read back
and compared.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager
from typing import Any

from aiokafka import AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, RecordsToDelete
from aiokafka.errors import KafkaError
from kafka.errors import ClusterAuthorizationFailedError, TopicAuthorizationFailedError
from msgspec.structs import replace

from cli.archive import snapshots
from cli.archive.fill_holes import HoleFiller
from cli.archive.kafka_records import KafkaPartition
from cli.archive.manifest import ArchivedPartition, Manifest
from cli.archive.read_archive import check_files, read_partition
from cli.archive.record_files import EMPTY_DIGEST, ArchivedRecord, extend_digest
from cli.archive.storage import Storage
from cli.archive.write_archive import HISTORY, Report
from garant.errors import OperatorError
from shared.kafka.blocking_reader import partition_offsets
from shared.kafka.permissions import permission_missing
from shared.kafka.security import aiokafka_arguments
from shared.kafka.topic_admin import change_topic_settings, describe_topic_settings, ensure_topics
from shared.settings import KafkaSettings
from shared.topics import MAX_RECORD_BYTES, TOPICS, Topic

_MAX_FILLERS_PER_BATCH = 100_000
_TIMESTAMP_TYPE = "message.timestamp.type"
_FROM_PRODUCER = "CreateTime"
_KEEP_OLD_RECORDS = {_TIMESTAMP_TYPE: _FROM_PRODUCER, "retention.ms": "-1"}
_SETTINGS_TIMEOUT_S = 30.0


class NotEmpty(OperatorError):
    """The target Kafka is not empty, so a restore would mix two histories."""


class NotRestored(OperatorError):
    """The broker's records do not match the archive. No service may be started on this broker."""


def restore_archive(
    settings: KafkaSettings,
    storage: Storage,
    manifest: Manifest,
    report: Report,
    *,
    create_topics: bool = True,
) -> int:
    """Creates the topics, and restores the records that Kafka had at archiving time. Returns their number.

    Raises NotEmpty, ArchiveDamaged, StorageFailed and TopicMismatch before anything is written, NotRestored
    if a record has another offset or content than before, and PermissionMissing.
    """
    _check_layout(settings, manifest)
    report("checking every file")
    check_files(storage, _needed_files(manifest))
    if create_topics:
        ensure_topics(settings)
    _check_empty(settings)
    by_name = {topic.name: topic for topic in HISTORY}
    with _accept_old_times(settings, [topic for topic in HISTORY if topic.append_time]):
        # Snapshots first, because they are deleted two archive runs later.
        asyncio.run(snapshots.restore_snapshots(settings, storage, manifest))
        restored = asyncio.run(_write_records(settings, storage, manifest, by_name, report))
        report("reading everything again")
        offsets = partition_offsets(settings, *HISTORY)
        count = 0
        for each in manifest.partitions:
            topic = by_name[each.topic]
            found = KafkaPartition(settings, topic, each.partition, *offsets[topic][each.partition])
            count += _check_same(found, each, restored[each.name])
        return count


def _needed_files(manifest: Manifest) -> Manifest:
    """Returns the manifest without the files whose records Kafka had already deleted at archiving time. A
    restore does not write those records, so damage to those files must not block it."""
    partitions = (
        replace(each, files=tuple(file for file in each.files if file.end > each.kept_from))
        for each in manifest.partitions
    )
    return replace(manifest, partitions=tuple(partitions))


def _check_layout(settings: KafkaSettings, manifest: Manifest) -> None:
    for topic in HISTORY:
        count = manifest.partition_counts.get(topic.name, settings.partitions(topic))
        if count != settings.partitions(topic):
            raise NotRestored(
                f"The archive has {count} partitions of {topic.name}, but the settings say "
                f"{settings.partitions(topic)}: set GARANT_KAFKA_TARGET_PARTITIONS and "
                "GARANT_KAFKA_ACCOUNT_PARTITIONS as they were. Nothing was written."
            )


def _check_empty(settings: KafkaSettings) -> None:
    for topic, found in partition_offsets(settings, *TOPICS).items():
        for partition, range_ in found.items():
            if range_ != (0, 0):
                raise NotEmpty(
                    f"{settings.topic(topic)}/{partition} has had {range_[1]} records: stop all services, "
                    "delete the topics, or use another broker or GARANT_KAFKA_PREFIX. Nothing was written."
                )


@contextmanager
def _accept_old_times(settings: KafkaSettings, topics: Sequence[Topic]) -> Iterator[None]:
    """Temporarily makes `topics` keep the producer's timestamps, and retain records of any age."""
    names = [settings.topic(topic) for topic in topics]
    own = describe_topic_settings(settings, names, only_own=True)
    try:
        try:
            change_topic_settings(settings, {name: found | _KEEP_OLD_RECORDS for name, found in own.items()})
            _wait_for_settings(settings, names)
            yield
        finally:
            change_topic_settings(settings, own)
    except (TopicAuthorizationFailedError, ClusterAuthorizationFailedError) as error:
        raise permission_missing(settings, "change settings of topics; restore as a super user") from error


def _wait_for_settings(settings: KafkaSettings, names: Sequence[str]) -> None:
    deadline = time.monotonic() + _SETTINGS_TIMEOUT_S
    while any(
        found[_TIMESTAMP_TYPE] != _FROM_PRODUCER
        for found in describe_topic_settings(settings, names).values()
    ):
        if time.monotonic() > deadline:
            raise NotRestored(
                f"The broker did not apply {_TIMESTAMP_TYPE}={_FROM_PRODUCER} for {', '.join(names)}."
            )
        time.sleep(0.2)
    time.sleep(1.0)  # other brokers apply the setting a little later, and would replace the timestamps


async def _write_records(
    settings: KafkaSettings, storage: Storage, manifest: Manifest, by_name: dict[str, Topic], report: Report
) -> dict[str, str]:
    """Writes the archived records to their original offsets, except those that Kafka had already deleted.
    Returns, for each partition, the running digest of the written records."""
    producer = AIOKafkaProducer(
        bootstrap_servers=settings.bootstrap,
        **aiokafka_arguments(settings),
        acks="all",
        enable_idempotence=True,
        max_request_size=MAX_RECORD_BYTES,
        max_batch_size=256 * 1024,
        compression_type="zstd",  # a record may have fitted into the topic only because it was compressed
    )
    await producer.start()
    restored = dict[str, str]()
    stack = AsyncExitStack()
    holes = HoleFiller(settings, stack)
    try:
        for archived in manifest.partitions:
            partition = TopicPartition(settings.topic(by_name[archived.topic]), archived.partition)
            if archived.kept_from > 0:
                await skip_offsets(settings, producer, partition, archived.kept_from, report)
            restored[archived.name] = await _write_partition(producer, holes, partition, storage, archived)
            if archived.end:
                report(f"{partition.topic}/{partition.partition}: {archived.kept_from:,} to {archived.end:,}")
        return restored
    except KafkaError as error:
        raise NotRestored(
            f"The broker at {settings.bootstrap} did not accept every record ({error}). {_START_AGAIN}"
        ) from error
    finally:
        await producer.stop()
        await stack.aclose()


_START_AGAIN = "Do not start any service: delete the topics and restore again."


async def skip_offsets(
    settings: KafkaSettings, producer: Any, partition: TopicPartition, first: int, report: Report
) -> None:
    """Makes an empty partition begin at offset `first`, by writing filler records and deleting them."""
    done, now_ms = 0, time.time_ns() // 1_000_000
    while done < first:
        count = min(_MAX_FILLERS_PER_BATCH, first - done)
        batch = producer.create_batch()
        batch_size = 0
        while batch_size < count and batch.append(timestamp=now_ms, key=None, value=b"") is not None:
            batch_size += 1
        _check_offset(
            partition,
            done,
            await (await producer.send_batch(batch, partition.topic, partition=partition.partition)),
        )
        done += batch_size
        if done % (100 * _MAX_FILLERS_PER_BATCH) < batch_size:
            report(f"{partition.topic}/{partition.partition}: {done:,} of {first:,} offsets skipped")
    admin = AIOKafkaAdminClient(bootstrap_servers=settings.bootstrap, **aiokafka_arguments(settings))
    await admin.start()
    try:
        await admin.delete_records({partition: RecordsToDelete(first)})
    finally:
        await admin.close()


async def _write_partition(
    producer: Any, holes: HoleFiller, partition: TopicPartition, storage: Storage, archived: ArchivedPartition
) -> str:
    """Restores one partition, and returns the running digest of its records. It sends batches, because the
    producer refuses a single record that has neither key nor value."""
    digest, batch, next_offset = EMPTY_DIGEST, producer.create_batch(), archived.kept_from

    async def send() -> None:
        nonlocal batch
        if count := batch.record_count():
            sent = await producer.send_batch(batch, partition.topic, partition=partition.partition)
            _check_offset(partition, next_offset - count, await sent)
            batch = producer.create_batch()

    for record in read_partition(storage, archived, archived.kept_from):
        if record.offset > next_offset:
            await send()
            await holes.fill(partition, next_offset, record.offset, record.timestamp)
        while not _append(batch, record):
            await send()
        digest, next_offset = extend_digest(digest, record), record.offset + 1
    await send()
    await holes.fill(partition, next_offset, archived.end, time.time_ns() // 1_000_000)
    return digest


def _append(batch: Any, record: ArchivedRecord) -> bool:
    """Appends `record` to `batch`, and returns whether it fitted. Any record fits into an empty batch."""
    headers = list(record.headers)
    return (
        batch.append(timestamp=record.timestamp, key=record.key, value=record.value, headers=headers)
        is not None
    )


def _check_offset(partition: TopicPartition, offset: int, found: Any) -> None:
    if found.offset != offset:
        raise NotRestored(
            f"{partition.topic}/{partition.partition}: the record of offset {offset} got offset "
            f"{found.offset}, because something else writes to this partition. Stop all services. "
            f"{_START_AGAIN}"
        )


def _check_same(found: KafkaPartition, archived: ArchivedPartition, written: str) -> int:
    """Reads a partition again, and compares it with the digest of what was `written`. Returns the number of
    its records."""
    digest, count = EMPTY_DIGEST, 0
    for record in found.read(archived.kept_from, archived.end):
        digest, count = extend_digest(digest, record), count + 1
    if (digest, found.end) != (written, archived.end):
        raise NotRestored(
            f"{archived.name} differs from the archive (digest {digest} at offset {found.end}, not {written} "
            f"at {archived.end}). {_START_AGAIN}"
        )
    return count
