"""The journal is replayed from Kafka, from an archive, or from the SLA service's last snapshots, which the
published events prove."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result
from msgspec.structs import replace
from sqlalchemy import Engine

from cli.audit.snapshot_proof import SnapshotContradicted
from cli.main import app
from garant.events import CreditGranted
from garant.events.codec import encode_entry
from garant.replay import read_journal_inputs, replay_journal
from services.audit.explanations.explanation import explain_credit
from services.audit.explanations.quick_explanation import explain_from_snapshot, explain_progressively
from services.sla.checkpoints.credit_revisions import find_revisions, replay_credit
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, TOPIC_OF
from tests.cli.kit.snapshots import RECORDS, SAVED, save_snapshot
from tests.services.audit.kit.example_journal import (
    OUTAGE,
    UPTIME,
    Publish,
    emitted_events,
)

EMITTED = emitted_events(RECORDS)


def garant(*arguments: str) -> Result:
    return CliRunner().invoke(app, arguments)


@pytest.fixture
def installation(topics: KafkaSettings, publish: Publish) -> KafkaSettings:
    """Kafka with the journal and all events that follow from it."""
    for record in RECORDS:
        publish(JOURNAL, record.value or b"", 0)
    for event, data in EMITTED:
        publish(TOPIC_OF[type(event)], data)
    return topics


def test_an_archive_gives_the_same_bytes_and_digest_as_kafka(
    installation: KafkaSettings, tmp_path: Path
) -> None:
    del installation
    archive = str(tmp_path / "archive")
    written = garant("archive", "write", archive)
    assert written.exit_code == 0, written.output
    results = [garant("replay", "--kafka"), garant("replay", "--archive", archive)]
    assert [result.stdout_bytes.splitlines() for result in results] == [[data for _, data in EMITTED]] * 2
    assert results[0].stderr.splitlines()[:-1] == results[1].stderr.splitlines()[:-1]


@pytest.mark.usefixtures("installation", "other_project")
def test_a_program_with_its_own_shared_and_services_replays_kafka_and_an_archive() -> None:
    """The command's worker processes must not find that program's packages either."""
    assert garant("archive", "write", "archive").exit_code == 0
    replay = replay_journal()
    assert replay.lines == [data for _, data in EMITTED]
    assert replay_journal("archive") == replay
    inputs = list(read_journal_inputs())
    assert [
        (one.partition, one.offset, encode_entry(one.recorded_at, one.raw_event, one.source))
        for one in inputs
    ] == [(0, record.offset, record.value) for record in RECORDS]
    assert list(read_journal_inputs("archive")) == inputs


def test_a_replay_from_a_snapshot_ends_with_the_same_digest(installation: KafkaSettings) -> None:
    save_snapshot(installation)
    complete, continued = garant("replay", "--kafka"), garant("replay", "--kafka", "--from-snapshot")
    assert complete.stdout_bytes.splitlines() == [data for _, data in EMITTED]
    after = [data for event, data in EMITTED if event.journal.offset > SAVED]
    assert continued.stdout_bytes.splitlines() == after
    assert 0 < len(after) < len(EMITTED)
    digests = [result.stderr.splitlines()[:-1] for result in (complete, continued)]
    assert digests[0] == digests[1]
    assert f"{len(RECORDS) - SAVED - 1} events in" in continued.stderr


@pytest.mark.parametrize("credit", [OUTAGE, UPTIME])
def test_a_credit_is_explained_from_a_snapshot_first_and_proved_after_that(
    installation: KafkaSettings, credit: str
) -> None:
    """The first explanation also knows what came after the credit."""
    save_snapshot(installation)
    revisions = find_revisions(installation, credit)
    complete = explain_credit(revisions, replay_credit(installation, revisions))
    *_, proved = explain_progressively(installation, credit)
    proved = replace(proved, evidence=(), locations=None)
    quick = next(explain_from_snapshot(installation, credit))
    assert complete.replay_agrees
    assert replace(proved, target_periods=complete.target_periods) == complete
    assert quick == replace(proved, replay_agrees=None, replayed_entries=0, late_facts=())
    down = [one for one in quick.target_periods if one.state == "down"]
    assert down == [one for one in complete.target_periods if one.state == "down"] != []


def test_without_a_snapshot_the_replay_begins_at_the_beginning(installation: KafkaSettings) -> None:
    del installation
    result = garant("replay", "--kafka", "--from-snapshot")
    assert result.stdout_bytes.splitlines() == [data for _, data in EMITTED]


def test_a_snapshot_of_another_history_is_refused(installation: KafkaSettings) -> None:
    save_snapshot(installation, changed=True)
    error = garant("replay", "--kafka", "--from-snapshot").exception
    assert isinstance(error, SnapshotContradicted)
    assert f"journal partition 0 at offset {SAVED}" in str(error)


def test_verification_from_a_snapshot_compares_only_what_follows_it(
    topics: KafkaSettings, publish: Publish, billing: Engine
) -> None:
    """No event was published and no credit booked, except for the first event before the snapshot."""
    del billing
    for record in RECORDS:
        publish(JOURNAL, record.value or b"", 0)
    before = [each for each in EMITTED if each[0].journal.offset <= SAVED]
    for event, data in before:
        publish(TOPIC_OF[type(event)], data)
    save_snapshot(topics)

    def missing(*arguments: str) -> set[int]:
        """The journal offsets of what is missing."""
        result = garant("verify", "--settle", "0", "--json", *arguments)
        assert result.exit_code == 1, result.output
        return {int(json.loads(line)["id"].split("/")[2]) for line in result.stdout.splitlines()}

    credits = {event.journal.offset for event, _ in before if isinstance(event, CreditGranted)}
    after = {event.journal.offset for event, _ in EMITTED if event.journal.offset > SAVED}
    assert credits
    assert missing("--from-snapshot") == after
    assert missing() == after | credits
