"""`garant archive` on a real broker: restored records have the same bytes, offsets and times, and an archive
that cannot be restored exactly is refused before anything is written."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from aiokafka import AIOKafkaProducer
from kafka import TopicPartition

from cli.archive import restore_archive
from cli.archive.manifest import MANIFEST, read_manifest
from cli.archive.read_archive import ArchivedJournal, check_files, check_records
from cli.archive.storage import Storage
from garant.time import DAY
from shared.kafka.blocking_reader import partition_offsets, read_topic
from shared.kafka.topic_admin import describe_topic_settings, ensure_topics
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, PROBE_RESULTS, TERMS_EVENTS, TICKET_EVENTS, TOPICS, UPTIME_CHANGES, Topic
from tests.cli.kit.archives import (
    NOW,
    RESULTS,
    Garant,
    archive,
    everything,
    garant,
    one_line,
    other,
    put,
)
from tests.cli.kit.s3_server import S3Server
from tests.cli.kit.snapshots import save_snapshot
from tests.system.faults.small_disk import SmallDisk, mounted, small_disk
from tests.system.faults.two_outages import delete_records

__all__ = ["archive", "garant", "other"]


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[SmallDisk]:
    with small_disk(tmp_path / "disk", 4) as mounted_disk:
        yield mounted_disk


def files_of(archive: str, topic: Topic) -> list[str]:
    """The names of the topic's files, which are those that the manifest lists."""
    paths = [path for path in read_manifest(Storage(archive)).paths() if path.startswith(f"{topic.name}/")]
    assert sorted(paths) == sorted(
        str(path.relative_to(archive)) for path in (Path(archive) / topic.name).rglob("*.parquet")
    )
    return sorted(path.rpartition("/")[2] for path in paths)


@pytest.mark.smoke
def test_restored_records_are_the_same_to_the_last_byte_and_millisecond(
    topics: KafkaSettings, other: Callable[[], KafkaSettings], garant: Garant, archive: str
) -> None:
    """Text, binary, empty and missing values and keys, repeated headers; results; deleted first records."""
    put(topics, PROBE_RESULTS, 480, partition=1)
    put(topics, PROBE_RESULTS, 20, partition=1, value=RESULTS, key=None, headers=[("ce_type", b"garant.X")])
    put(topics, PROBE_RESULTS, 20, partition=2)
    asyncio.run(delete_records(topics, PROBE_RESULTS, 1, 437))
    asyncio.run(delete_records(topics, PROBE_RESULTS, 2, 20))
    put(topics, JOURNAL, 3, partition=2, key=None)
    put(topics, TERMS_EVENTS, 1, value=b"\xff\x00poison", key=b"\xfe")
    put(topics, TERMS_EVENTS, 1, value=b"", key=b"")
    put(topics, TERMS_EVENTS, 1, value=None, headers=[("a", b"1"), ("a", b"\xff"), ("b", b"")])
    put(topics, UPTIME_CHANGES, 7, headers=[("origin", b"x/0/1/0")])
    before = everything(topics)
    ends = {topic.name: found for topic, found in partition_offsets(topics, *TOPICS).items()}

    assert "76 new records, 76 in total" in garant("archive", "write", archive).stdout
    assert "Complete and undamaged" in garant("archive", "verify", archive, "--records").stdout
    new = other()
    assert "76 records, read again and compared" in garant("archive", "restore", archive).stdout
    assert everything(new) == before
    assert {topic.name: found for topic, found in partition_offsets(new, *TOPICS).items()} == ends
    for topic in (PROBE_RESULTS, JOURNAL):
        (config,) = describe_topic_settings(new, [new.topic(topic)]).values()
        assert config["message.timestamp.type"] == "LogAppendTime", "the broker stamps new records again"
        assert config["retention.ms"] == str(topic.kept_ms or -1)


def test_the_next_run_adds_only_what_came_since(
    topics: KafkaSettings, other: Callable[[], KafkaSettings], garant: Garant, archive: str
) -> None:
    """There is one file for each day, however often the archive is written."""
    day = 20_000 * DAY
    for count, time_ms, names in (
        (10, day, ["2024-10-04_0-10.parquet"]),
        (4, day + DAY - 1, ["2024-10-04_0-14.parquet"]),
        (0, day, ["2024-10-04_0-14.parquet"]),
        (3, day + DAY, ["2024-10-04_0-14.parquet", "2024-10-05_14-17.parquet"]),
        (2, day + DAY - 1, ["2024-10-04_0-14.parquet", "2024-10-05_14-19.parquet"]),
    ):
        put(topics, TICKET_EVENTS, count, timestamp_ms=time_ms)
        assert f"{count} new records" in garant("archive", "write", archive).stdout
        assert files_of(archive, TICKET_EVENTS) == names
    assert "Complete and undamaged" in garant("archive", "verify", archive, "--records").stdout
    (row,) = [line for line in garant("archive", "list", archive).stdout.splitlines() if "ticket" in line]
    assert row.split()[:5] == ["ticket.events", "2024-10-04", "2024-10-05", "19", "2"]
    before = everything(topics)
    other()
    assert not garant("archive", "restore", archive).error
    assert everything(KafkaSettings()) == before


def test_whoever_reads_the_archive_goes_on_while_the_next_run_replaces_files(
    topics: KafkaSettings, other: Callable[[], KafkaSettings], garant: Garant, archive: str
) -> None:
    put(topics, TICKET_EVENTS, 5, timestamp_ms=NOW)
    save_snapshot(topics)
    assert not garant("archive", "write", archive).error
    before, storage = everything(topics), Storage(archive)
    manifest = read_manifest(storage)
    put(topics, TICKET_EVENTS, 3, timestamp_ms=NOW)
    assert not garant("archive", "write", archive).error

    assert len(manifest.paths() - set(storage.list_files())) == 1
    check_files(storage, manifest)
    for partition in manifest.partitions:
        check_records(storage, partition)
    new = other()
    assert restore_archive.restore_archive(new, storage, manifest, lambda _: None) == 5
    assert everything(new) == before


def test_the_archive_keeps_results_that_kafka_has_deleted_and_restores_the_others(
    topics: KafkaSettings, other: Callable[[], KafkaSettings], garant: Garant, archive: str
) -> None:
    put(topics, PROBE_RESULTS, 10, value=RESULTS)
    assert not garant("archive", "write", archive).error
    asyncio.run(delete_records(topics, PROBE_RESULTS, 0, 7))
    put(topics, PROBE_RESULTS, 2, value=RESULTS)
    assert "2 new records, 12 in total" in garant("archive", "write", archive).stdout
    before = everything(topics)
    new = other()
    assert "5 records, read again" in garant("archive", "restore", archive).stdout
    assert everything(new) == before


def test_an_archive_in_a_bucket_continues_after_the_store_was_away(
    topics: KafkaSettings, other: Callable[[], KafkaSettings], garant: Garant, s3: S3Server
) -> None:
    archive = "s3://archive/garant"
    put(topics, TICKET_EVENTS, 5, timestamp_ms=NOW)
    assert not garant("archive", "write", archive).error
    put(topics, TICKET_EVENTS, 3, timestamp_ms=NOW)
    s3.stop()
    assert archive in one_line(garant("archive", "write", archive))
    s3.start()
    assert "3 new records, 8 in total" in garant("archive", "write", archive).stdout
    assert "Complete and undamaged: 1 files" in garant("archive", "verify", archive).stdout
    assert len(list(s3.bucket.rglob("*.parquet"))) == 1
    before = everything(topics)
    new = other()
    assert not garant("archive", "restore", archive).error
    assert everything(new) == before


@mounted
def test_on_a_full_disk_the_archive_stays_as_it_was_and_continues_with_room(
    topics: KafkaSettings, garant: Garant, disk: SmallDisk, request: pytest.FixtureRequest
) -> None:
    archive = str(disk.folder / "archive")
    put(topics, TICKET_EVENTS, 5, timestamp_ms=NOW)
    assert not garant("archive", "write", archive).error
    put(topics, TICKET_EVENTS, 3, timestamp_ms=NOW)
    disk.fill()
    assert "No space left" in one_line(garant("archive", "write", archive))
    assert "Complete and undamaged" in garant("archive", "verify", archive).stdout
    disk.make_room()
    assert "3 new records, 8 in total" in garant("archive", "write", archive).stdout
    assert "Complete and undamaged" in garant("archive", "verify", archive, "--records").stdout
    assert len(files_of(archive, TICKET_EVENTS)) == 1


def test_nothing_is_restored_to_topics_that_have_had_records(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    put(topics, TICKET_EVENTS, 2)
    assert not garant("archive", "write", archive).error
    before = everything(topics)
    assert "Nothing was written" in one_line(garant("archive", "restore", archive))
    assert everything(topics) == before


def test_the_records_of_another_broker_are_not_added_to_an_archive(
    topics: KafkaSettings, other: Callable[[], KafkaSettings], garant: Garant, archive: str
) -> None:
    """A broker that was restored to an older state gets other records. An archive must not mix them."""
    put(topics, TICKET_EVENTS, 5)
    assert not garant("archive", "write", archive).error
    manifest = (Path(archive) / MANIFEST).read_bytes()
    new = other()
    ensure_topics(new)
    for count in (2, 10):
        put(new, TICKET_EVENTS, count, value=b'{"type":"Another"}')
        assert "does not have the records that the archive has" in one_line(
            garant("archive", "write", archive)
        )
    assert (Path(archive) / MANIFEST).read_bytes() == manifest


@pytest.mark.parametrize("damage", ["changed", "missing"])
def test_a_damaged_file_is_named_and_nothing_is_restored(
    damage: str, topics: KafkaSettings, other: Callable[[], KafkaSettings], garant: Garant, archive: str
) -> None:
    put(topics, TICKET_EVENTS, 5)
    put(topics, JOURNAL, 5)
    assert not garant("archive", "write", archive).error
    (file,) = (Path(archive) / "sla.journal").rglob("*.parquet")
    data = bytearray(file.read_bytes())
    data[len(data) // 2] ^= 1
    file.unlink()
    if damage == "changed":
        file.write_bytes(bytes(data))
    assert str(file) in one_line(garant("archive", "verify", archive))
    new = other()
    assert str(file) in one_line(garant("archive", "restore", archive))
    assert not any(partition_offsets(new, *TOPICS).values())


def test_other_numbers_of_partitions_are_refused(
    topics: KafkaSettings,
    other: Callable[[], KafkaSettings],
    garant: Garant,
    archive: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    put(topics, TICKET_EVENTS, 1)
    assert not garant("archive", "write", archive).error
    other()
    monkeypatch.setenv("GARANT_KAFKA_ACCOUNT_PARTITIONS", "4")
    assert "GARANT_KAFKA_ACCOUNT_PARTITIONS" in one_line(garant("archive", "restore", archive))
    assert not any(partition_offsets(KafkaSettings(), TICKET_EVENTS).values())


def test_a_journal_without_its_first_records_is_not_archived(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    put(topics, JOURNAL, 5)
    asyncio.run(delete_records(topics, JOURNAL, 0, 2))
    assert "kept for ever are missing" in one_line(garant("archive", "write", archive))
    assert "There is no archive in" in one_line(garant("archive", "verify", archive))


def test_the_archived_journal_has_the_records_of_kafka(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    put(topics, JOURNAL, 5, partition=1, key=None, headers=[("origin", b"x/0/1/0")])
    assert not garant("archive", "write", archive).error
    journal = ArchivedJournal(archive)
    assert journal.partition_sizes() == {
        number: 5 if number == 1 else 0 for number in range(topics.partitions(JOURNAL))
    }
    assert list(journal.read_partition(1, 2)) == list(read_topic(topics, JOURNAL, {1: 2}))


def test_a_million_offsets_are_skipped(topics: KafkaSettings, other: Callable[[], KafkaSettings]) -> None:
    """The fillers are deleted, also when they need several batches."""
    new = other()
    ensure_topics(new)

    async def fill() -> None:
        producer = AIOKafkaProducer(bootstrap_servers=new.bootstrap, enable_idempotence=True, acks="all")
        await producer.start()
        place = TopicPartition(new.topic(PROBE_RESULTS), 3)
        await restore_archive.skip_offsets(new, producer, place, 1_000_003, lambda _: None)
        await producer.stop()

    asyncio.run(fill())
    assert partition_offsets(new, PROBE_RESULTS)[PROBE_RESULTS][3] == (1_000_003, 1_000_003)
