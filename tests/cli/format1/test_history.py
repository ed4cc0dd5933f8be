"""Replay files and backups of format 1 are read, and say what they said."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.archive.archived_topics import ArchivedTopics
from cli.archive.storage import ArchiveDamaged, Storage
from cli.audit.checks.state_changes import compare_states
from cli.audit.replay import InvalidLine, replay_lines
from cli.format1.backup_folder import list_cuts
from cli.format1.converted_archive import write_converted_archive
from cli.format1.converted_history import convert_history
from cli.format1.events import RENAMED_EVENTS, convert_event
from cli.format1.old_backup import OldBackup
from cli.format1.old_topics import NotConverted
from cli.main import app
from garant.events.codec import decode_event
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import JournalCorrupted, SlaProjection
from shared.topics import CREDITS, JOURNAL, REJECTED, UPTIME_CHANGES
from tests.cli.kit.format1_installation import recorded_replay, unpack_backup, unpack_replay_file

pytestmark = pytest.mark.usefixtures("clean_environment")


@pytest.fixture
def backup(tmp_path: Path) -> Path:
    return unpack_backup("sqlite", tmp_path)


def comparable(event):
    """Without what may change: the digest, the event's name, the words of a rejection."""
    name = RENAMED_EVENTS.get(event["type"], event["type"])
    return event | {"type": name, "journal": event["journal"] | {"digest": ""}, "reason": ""}


def test_a_replay_file_gives_the_events_that_it_gave(tmp_path):
    lines = unpack_replay_file(tmp_path).read_bytes().splitlines()
    replayed = [comparable(json.loads(one)) for one in replay_lines(lines)]
    assert replayed == [comparable(one) for one in recorded_replay()]
    assert {"CreditAdjusted", "TicketUncovered", "EventRejected"} <= {one["type"] for one in replayed}


def test_a_mistake_in_an_old_line_is_named():
    with pytest.raises(InvalidLine, match=r"line 1: .*recorded_at"):
        list(replay_lines([b'{"fact": {"type": "ClockAdvanced"}}']))


def test_a_correction_with_a_longer_reason_than_is_allowed_today_still_counts():
    times = dict.fromkeys(("starts_at", "ends_at", "at"), "2026-11-01T00:00:00.000Z")
    old = {"type": "DowntimeCorrected", "target": "app", "state": "down", "author": "a\0", **times}
    event = decode_event(convert_event(json.dumps(old | {"reason": "ü" * 5_000}).encode()))
    assert (event.state, event.reason, event.author) == ("down", "ü" * 1_000, "a\N{REPLACEMENT CHARACTER}")


@pytest.mark.parametrize(
    "value", [b"\xff", b"[]", b'{"type": 7}', b'{"type": "WorkLogged",  "ticket": "RequestOpened"}']
)
def test_what_needs_no_change_keeps_its_bytes(value):
    assert convert_event(value) == value


@pytest.mark.parametrize(("written", "read"), [("1E+3", "1000"), ("33.33333333333", "33.333333333")])
def test_terms_with_a_number_that_is_not_written_plainly_stay_valid(written, read, tmp_path):
    lines = unpack_replay_file(tmp_path).read_text().splitlines()
    event = json.loads(next(line for line in lines if "TermsPublished" in line))["fact"]
    event["terms"]["quota"]["chf_per_hour"] = written
    assert str(decode_event(convert_event(json.dumps(event).encode())).terms.quota.chf_per_hour) == read


@pytest.mark.slow
def test_a_backup_is_verified_from_probe_results_to_credits(backup, tmp_path):
    arguments = ["verify", "--archive", str(backup), "--settle", "0", "--processes", "1"]
    result = CliRunner().invoke(app, arguments, env={"GARANT_HOME": str(tmp_path / "none")})
    assert result.exit_code == 0, result.output
    assert "Digests begin anew" in result.output
    assert "probe results" in result.output


def test_every_record_keeps_its_offset_time_key_and_origin(backup):
    old = OldBackup(backup, list_cuts(backup)[0])
    history = convert_history(old)

    def places(source):
        records = (one for topic, found in old.ranges.items() for n in found for one in source.read(topic, n))
        return [(one.offset, one.timestamp, one.key, dict(one.headers).get("origin")) for one in records]

    assert places(history) == places(old) != []


@pytest.mark.slow
def test_changes_that_the_old_service_had_not_published_are_added(backup, tmp_path):
    old = OldBackup(backup)
    whole = old.read
    old.ranges[UPTIME_CHANGES] = {n: (0, end // 2) for n, (_, end) in old.ranges[UPTIME_CHANGES].items()}
    old.read = lambda topic, n, start=0: (
        one for one in whole(topic, n, start) if one.offset < old.ranges[topic][n][1]
    )
    write_converted_archive(convert_history(old), Storage(str(tmp_path / "new")), old.began_at, print)
    archive = ArchivedTopics(str(tmp_path / "new"))
    assert compare_states(archive, 2**60, processes=1).differences == []
    published = sum(end for _, end in old.ranges[UPTIME_CHANGES].values())
    assert len(list(archive.read_topic(UPTIME_CHANGES))) > published


@pytest.mark.parametrize(
    ("changed", "written", "instead"),
    [
        (CREDITS, b'"total":"', b'"total":"1'),
        (JOURNAL, b'"MaintenanceAnnounced"', b'"UnknownToday"'),
        (REJECTED, b'"index":0', b'"index":9'),
    ],
    ids=["another amount", "rejected only today", "rejected only then"],
)
def test_a_history_with_another_effect_today_is_refused(backup, changed, written, instead):
    old = OldBackup(backup)
    whole = old.read
    old.read = lambda topic, n, start=0: (
        replace(one, value=one.value.replace(written, instead)) if topic is changed else one
        for one in whole(topic, n, start)
    )
    with pytest.raises(NotConverted, match=r"offset \d+ of sla.journal/\d has another effect today"):
        convert_history(old)


def test_a_damaged_backup_names_its_file(backup):
    file = min(backup.glob("records/sla.journal/0/*"))
    file.write_bytes(file.read_bytes()[:-1])
    with pytest.raises(ArchiveDamaged, match=file.name):
        convert_history(OldBackup(backup))


def test_a_cut_that_lacks_a_file_is_damaged(backup):
    path = max(backup.glob("cuts/*"))
    cut = json.loads(path.read_text())
    next(one for one in cut["parts"] if one["topic"] == JOURNAL.name)["files"].pop()
    path.write_text(json.dumps(cut))
    with pytest.raises(ArchiveDamaged, match="do not give its digest"):
        convert_history(OldBackup(backup))


def test_the_projection_names_the_command_at_an_old_journal(backup):
    with pytest.raises(JournalCorrupted, match="garant platform upgrade"):
        SlaProjection(History()).apply(0, next(OldBackup(backup).read(JOURNAL, 0)).value)
