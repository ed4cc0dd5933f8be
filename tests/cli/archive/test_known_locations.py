"""`garant archive write` notices a location that has lost its archive, and reads all files once a day."""

from __future__ import annotations

import asyncio
import json
import shutil
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
from kafka import KafkaAdminClient, KafkaConsumer

from cli.archive import command, known_locations
from cli.archive.storage import Storage
from garant.time import DAY
from shared.kafka.blocking_reader import partition_offsets
from shared.settings import KafkaSettings
from shared.topics import TICKET_EVENTS, TOPICS
from tests.cli.kit.archives import NOW, Garant, archive, files, flip_a_bit, garant, one_line, put  # noqa: F401 - fixtures
from tests.kit.waiting import eventually
from tests.system.faults.two_outages import delete_records

# ruff: noqa: F811 - the fixtures are arguments
REFUSAL = "is empty, or older than the archive that was last written there"


def test_an_emptied_location_is_refused_until_it_is_accepted_once(
    topics: KafkaSettings, garant: Garant, archive: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    put(topics, TICKET_EVENTS, 3)
    assert not garant("archive", "write", archive).error
    shutil.rmtree(archive)
    monkeypatch.chdir(Path(archive).parent)
    for spelling in (archive, "archive/"):
        error = one_line(garant("archive", "write", spelling, "--scheduled"))
        assert REFUSAL in error
        assert "--new-archive" in error
    assert not Path(archive).exists()

    assert "3 new records" in garant("archive", "write", f"{archive}-never-used").stdout
    assert REFUSAL in garant("archive", "write", archive).error
    assert "3 new records" in garant("archive", "write", archive, "--new-archive").stdout
    assert "0 new records" in garant("archive", "write", archive).stdout
    shutil.rmtree(archive)
    assert REFUSAL in garant("archive", "write", archive).error


def test_an_older_copy_is_refused_until_the_files_are_back(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    put(topics, TICKET_EVENTS, 3)
    assert not garant("archive", "write", archive).error
    older = shutil.copytree(archive, f"{archive}-older")
    put(topics, TICKET_EVENTS, 1)
    assert not garant("archive", "write", archive).error
    newer = shutil.move(archive, f"{archive}-newer")
    shutil.move(older, archive)
    assert REFUSAL in garant("archive", "write", archive).error
    shutil.copytree(newer, archive, dirs_exist_ok=True)
    assert "0 new records, 4 in total" in garant("archive", "write", archive).stdout


def test_after_a_restore_from_an_older_copy_the_next_run_needs_no_flag(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    put(topics, TICKET_EVENTS, 3)
    assert not garant("archive", "write", archive).error
    older = shutil.copytree(archive, f"{archive}-older")
    put(topics, TICKET_EVENTS, 1)
    assert not garant("archive", "write", archive).error
    shutil.rmtree(archive)
    shutil.move(older, archive)
    with closing(KafkaAdminClient(bootstrap_servers=topics.bootstrap)) as admin:
        admin.delete_topics([topics.topic(topic) for topic in TOPICS])
        eventually(lambda: not admin.list_consumer_group_offsets(topics.group("archive")))
    eventually(lambda: not any(partition_offsets(topics, *TOPICS).values()))
    assert not garant("archive", "restore", archive).error
    assert "0 new records, 3 in total" in garant("archive", "write", archive).stdout


def test_a_refusal_commits_the_memory_again_so_that_it_does_not_expire(
    topics: KafkaSettings, garant: Garant, archive: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    put(topics, TICKET_EVENTS, 3)
    assert not garant("archive", "write", archive).error
    shutil.rmtree(archive)
    commit, commits = KafkaConsumer.commit, []
    monkeypatch.setattr(KafkaConsumer, "commit", lambda *given: commits.append(given[1]) or commit(*given))
    assert REFUSAL in garant("archive", "write", archive).error
    assert [list(json.loads(one.metadata).values()) for each in commits for one in each.values()] == [[3]]


def test_the_memory_of_many_locations_fits_into_kafka(topics: KafkaSettings) -> None:
    known_locations._commit_locations(topics, {f"{number:016x}": 2**63 for number in range(200)})
    known = known_locations._commit_locations(topics, {})
    assert list(known or ()) == [f"{number:016x}" for number in range(150, 200)]


def test_the_same_bucket_at_another_store_is_another_location(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cli.archive.storage._open_s3", lambda: None)
    monkeypatch.delenv("AWS_ENDPOINT_URL_S3", raising=False)
    found = []
    for store in ("https://a.example", "https://a.example/", "https://b.example"):
        monkeypatch.setenv("AWS_ENDPOINT_URL", store)
        found.append(known_locations._identify_location(Storage("s3://garant/production")))
    assert found[0] == found[1] != found[2]


@pytest.fixture
def set_day(monkeypatch: pytest.MonkeyPatch) -> Callable[[int], None]:
    """Sets the day, counted from today, on which the command believes that it runs."""
    utc_day = command.utc_day
    return lambda day: monkeypatch.setattr(command, "utc_day", lambda _: utc_day(NOW + day * DAY))


def test_scheduled_runs_read_older_files_once_a_day(
    topics: KafkaSettings, garant: Garant, archive: str, set_day: Callable[[int], None]
) -> None:
    for day in (2, 1):
        put(topics, TICKET_EVENTS, 3, timestamp_ms=NOW - day * DAY)
    set_day(0)
    assert not garant("archive", "write", archive, "--scheduled").error
    flip_a_bit(files(archive, TICKET_EVENTS)[0])
    assert not garant("archive", "write", archive, "--scheduled").error
    assert "is damaged" in garant("archive", "verify", archive).error
    set_day(1)
    assert not garant("archive", "write", archive, "--scheduled").error
    assert not garant("archive", "verify", archive).error


def test_damage_beyond_repair_fails_every_scheduled_run(
    topics: KafkaSettings, garant: Garant, archive: str, set_day: Callable[[int], None]
) -> None:
    """Kubernetes repeats a failed run, and a quick second try would hide the failure."""
    for day in (2, 1):
        put(topics, TICKET_EVENTS, 3, timestamp_ms=NOW - day * DAY)
    set_day(0)
    assert not garant("archive", "write", archive, "--scheduled").error
    flip_a_bit(files(archive, TICKET_EVENTS)[0])
    asyncio.run(delete_records(topics, TICKET_EVENTS, 0, 3))
    set_day(1)
    for _ in range(2):
        assert "cannot be repaired" in garant("archive", "write", archive, "--scheduled").error
