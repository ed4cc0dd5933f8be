"""`garant archive write` repairs damaged files while Kafka has their records, and says when it has not."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path

from cli.archive.manifest import MANIFEST, read_manifest
from cli.archive.storage import Storage
from cli.archive.write_archive import write_archive
from garant.time import DAY
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS, TICKET_EVENTS
from tests.cli.kit.archives import (  # noqa: F401 - fixtures
    NOW,
    RESULTS,
    Garant,
    archive,
    everything,
    files,
    flip_a_bit,
    garant,
    one_line,
    other,
    put,
)
from tests.system.faults.two_outages import delete_records

# ruff: noqa: F811 - the fixtures are arguments
Other = Callable[[], KafkaSettings]


def is_whole(garant, archive):
    return "Complete and undamaged" in garant("archive", "verify", archive, "--records").stdout


def test_damaged_and_missing_files_are_written_again(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    for day in range(3):
        put(topics, TICKET_EVENTS, 4, timestamp_ms=(20_000 + day) * DAY)
    put(topics, PROBE_RESULTS, 5, value=RESULTS)
    assert not garant("archive", "write", archive).error
    first, second, _ = files(archive, TICKET_EVENTS)
    (results,) = files(archive, PROBE_RESULTS)
    before = {file: file.read_bytes() for file in (first, second, results)}
    flip_a_bit(first)
    second.unlink()
    results.write_bytes(b"")

    reported = []
    write_archive(topics, Storage(archive), "0", NOW, reported.append, quick=True)
    assert reported == [f"{results} was damaged: repaired from Kafka"]
    assert write_archive(topics, Storage(archive), "0", NOW, reported.append)[1] == 0
    assert reported[1:] == [
        f"{first} was damaged: repaired from Kafka",
        f"{second} was missing: repaired from Kafka",
    ]
    assert {file: file.read_bytes() for file in before} == before
    assert is_whole(garant, archive)


def test_a_file_beyond_repair_is_named_and_stops_neither_the_archive_nor_a_restore(
    topics: KafkaSettings, other: Other, garant: Garant, archive: str
) -> None:
    put(topics, PROBE_RESULTS, 5, value=RESULTS)
    assert not garant("archive", "write", archive).error
    (file,) = files(archive, PROBE_RESULTS)
    flip_a_bit(file)
    asyncio.run(delete_records(topics, PROBE_RESULTS, 0, 5))
    put(topics, PROBE_RESULTS, 2, value=RESULTS)

    error = one_line(garant("archive", "write", archive))
    assert error.startswith("2 new records are archived, but")
    assert f"{file.name} is damaged, and Kafka has deleted its records" in error
    before = everything(topics)
    new = other()
    assert not garant("archive", "restore", archive).error
    assert everything(new) == before
    assert "0 new records, 2 in total" in garant("archive", "write", archive, "--accept-loss").stdout
    assert is_whole(garant, archive)


def test_an_accepted_loss_keeps_what_kafka_still_has(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    put(topics, PROBE_RESULTS, 5, value=RESULTS)
    assert not garant("archive", "write", archive).error
    files(archive, PROBE_RESULTS)[0].unlink()
    asyncio.run(delete_records(topics, PROBE_RESULTS, 0, 3))
    assert "cannot be repaired" in garant("archive", "write", archive).error
    assert "0 new records, 2 in total" in garant("archive", "write", archive, "--accept-loss").stdout
    assert is_whole(garant, archive)
    assert not garant("archive", "write", archive).error


def test_a_lost_manifest_is_written_again_with_the_results_that_kafka_has_deleted(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    put(topics, PROBE_RESULTS, 5, value=RESULTS)
    put(topics, TICKET_EVENTS, 3)
    assert not garant("archive", "write", archive).error
    asyncio.run(delete_records(topics, PROBE_RESULTS, 0, 4))
    digests = [one.digest for one in read_manifest(Storage(archive)).partitions]
    manifest = Path(archive) / MANIFEST
    for damage in (manifest.unlink, lambda: manifest.write_bytes(manifest.read_bytes()[:99])):
        damage()
        assert "8 in total" in garant("archive", "write", archive).stdout
        assert [one.digest for one in read_manifest(Storage(archive)).partitions] == digests
        assert is_whole(garant, archive)


def test_another_broker_does_not_overwrite_an_archive_that_has_lost_its_manifest(
    topics: KafkaSettings, other: Other, garant: Garant, archive: str
) -> None:
    put(topics, TICKET_EVENTS, 3, timestamp_ms=NOW)
    assert not garant("archive", "write", archive).error
    (Path(archive) / MANIFEST).unlink()
    (file,) = files(archive, TICKET_EVENTS)
    before = file.read_bytes()
    new = other()
    ensure_topics(new)
    put(new, TICKET_EVENTS, 3, timestamp_ms=NOW, value=b"{}")
    assert "does not have the records that the archive has" in garant("archive", "write", archive).error
    assert file.read_bytes() == before
