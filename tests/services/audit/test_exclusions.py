"""Exclusions in explanations, evidence, checkpoints and archives. The outage earns three daily rates."""

import json

import msgspec
import pytest
from msgspec.structs import replace

from cli.audit.checks.published_changes import read_changes
from garant.events import RequestsCounted
from garant.events.codec import encode, encode_state
from garant.time import HOUR
from services.audit.explanations.credit_proof import explain_from_checkpoints
from services.audit.explanations.present_explanation import explain_present
from services.sla.checkpoints import store
from services.sla.checkpoints.credit_revisions import replay_records
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.runtime.sla_snapshots import Snapshot, decode_snapshot
from tests.cli.kit.archives import other as other
from tests.services.audit.kit.evidence import Entries, events_in, file_of
from tests.services.audit.kit.example_journal import credits
from tests.services.audit.kit.excluded_outage import (
    CREDIT,
    OUTAGE,
    UPTIME,
    after_close,
    explained,
    records_of,
)
from tests.services.audit.kit.exclusions import CAUSE, excluded, withdrawn
from tests.services.audit.kit.signed_files import check, evidence
from tests.services.audit.kit.what_if import EXACT, amounts, what_if
from tests.services.sla.kit.checkpoints import garant, record, wrong_checkpoints
from tests.services.sla.kit.late_facts import BY_REQUESTS, begun, finish
from tests.services.sla.kit.story import instant, started

HEAD, TAIL = ("2026-11-09 00:00", "2026-11-10 20:00"), ("2026-11-11 06:00", "2026-11-13 00:00")
WHOLE = "down: 50 h, Tue 10 Nov 2026 00:00:00 CET to Thu 12 Nov 2026 02:00:00 CET"
WITHDRAWN = withdrawn("2026-12-05 00:00")


@pytest.mark.parametrize(
    ("span", "credit", "part", "total"),
    [
        (TAIL, CREDIT, "20 h, Wed 11 Nov 2026 06:00:00", "6.58"),
        (HEAD, CREDIT, "20 h, Tue 10 Nov 2026 00:00:00", "6.58"),
        (HEAD, "S-1/outage/2026-11-10T19:00:00.000Z", "20 h, Tue 10 Nov 2026 00:00:00", "6.58"),
        (OUTAGE, CREDIT, "50 h", "0.00"),
    ],
)
def test_an_explanation_has_the_whole_outage_the_excluded_part_its_cause_and_cost(span, credit, part, total):
    found, text = explained(after_close(excluded(*span)), credit)
    assert f"{WHOLE} excluded: {part}" in text
    assert f"cause: {CAUSE} (by olga)" in text
    assert f"CHF {total} instead of CHF 9.86" in text
    assert found.revisions[-1].cause == f"exclusion by olga: {CAUSE}"
    down = [(one.starts_at, one.ends_at) for one in found.target_periods if one.state == "down"]
    assert down == [tuple(map(instant, OUTAGE))] == [tuple(one.event.at for one in found.changes)]


def test_excluded_failed_requests_are_dated_by_their_interval():
    story, interval = finish(begun(BY_REQUESTS)), tuple(map(instant, OUTAGE))
    story.record(RequestsCounted("app", *interval, 100, 50), excluded(*OUTAGE))
    (one,) = explained(story, UPTIME)[0].exclusions
    assert (one.down_from, one.down_until) == (one.starts_at, one.ends_at) == interval
    assert one.down_ms == one.excluded_ms == 25 * HOUR


def test_a_month_does_not_call_an_exclusion_maintenance():
    _, text = explained(after_close(excluded("2026-11-10 10:00", OUTAGE[1])), UPTIME)
    assert "excluded 40 h (exclusions, counted as up)" in text
    assert "(maintenance" not in text


@pytest.mark.parametrize("ending", [WITHDRAWN, excluded(*TAIL, "secret-2", cause="secret")])
def test_a_replacement_for_others_is_a_withdrawal_in_explanation_and_evidence(ending):
    story = after_close(excluded(*TAIL, "S-1", "secret-2"), ending)
    found, _ = explained(story)
    assert [one.reason for one in found.revisions] == [None, "exclusion", "exclusion_withdrawn"]
    assert found.exclusions == ()
    assert "secret" not in encode(found).decode() + file_of(story)
    assert "olga" not in file_of(story)
    assert [(one["exclusion"], one["type"]) for one in events_in(file_of(story)) if "exclusion" in one] == [
        ("exclusion-1", "DowntimeExcluded"),
        ("exclusion-1", "ExclusionWithdrawn"),
    ]


@pytest.mark.parametrize(
    ("own", "others"),
    [
        ([], [excluded(*TAIL, "secret-2"), WITHDRAWN]),
        ([], [excluded("2026-10-01 00:00", "2026-10-02 00:00"), WITHDRAWN]),
        ([excluded(*TAIL), WITHDRAWN], [excluded(*TAIL, "secret-2"), WITHDRAWN]),
        ([excluded(*TAIL, "S-1")], [replace(excluded(*TAIL, "S-1", "secret-2"), at=WITHDRAWN.at)]),
    ],
)
def test_what_is_decided_for_others_changes_no_byte_of_the_file(own, others):
    assert file_of(after_close(*own, *others)) == file_of(after_close(*own))


def test_a_named_subscription_that_starts_later_rewrites_no_line(tmp_path):
    story = after_close(
        excluded(*HEAD, "S-3", id="X-0"), excluded(*TAIL, "S-1", "S-3"), excluded(*OUTAGE, "S-3")
    )
    earlier = evidence(story.entries)
    story.at(story.now + HOUR).record(started("S-3"))
    status, text = check(tmp_path, evidence(story.entries), earlier)
    assert (status, "S-3, server-1 down" in text, "S-1, server-1 down" in text) == (0, True, False), text


def test_the_check_of_evidence_shows_outage_excluded_part_cause_and_cost(tmp_path):
    story = after_close()
    earlier = evidence(story.entries)
    story.at(story.now + HOUR).record(excluded(*TAIL, cause="Flood\nforged"))
    status, text = check(tmp_path, evidence(story.entries), earlier)
    assert status == 0
    assert "was 50 h down, and is now 30 h down and 20 h excluded." in text
    assert f"S-1, server-1 {WHOLE}\n    excluded: 20 h" in text
    assert "cause: Flood forged\n" in text
    assert "CHF 3.28 of credit taken away" in text
    [one] = json.loads(check(tmp_path, evidence(story.entries), options=["--json"])[1])["exclusions"]
    assert (one["down_ms"], one["excluded_ms"]) == (50 * HOUR, 20 * HOUR)


def test_other_terms_keep_the_exclusions(tmp_path):
    compared = what_if(tmp_path, after_close(excluded(*TAIL, "S-1")), EXACT, "--json")
    assert amounts(compared) == [("2026-11", "6.58", "4.11"), ("2026-11", "9.86", "6.85")]


def test_verify_lists_an_exclusion_even_before_it_has_an_effect():
    topic = Entries([encode(excluded(*TAIL)), encode(WITHDRAWN)], stated=(0, 1)).read_partition(0)
    assert [line.partition(": ")[2] for _, line in read_changes(topic).stated] == [
        "exclusion X-1 of app from 2026-11-11T05:00:00.000Z to 2026-11-12T23:00:00.000Z, by olga",
        "exclusion X-1 of app withdrawn, by olga",
    ]


def test_a_snapshot_keeps_exclusions_and_one_without_the_field_opens():
    past = after_close(excluded(*TAIL, "S-1")).projection.history
    data, timeline = encode_state(Snapshot(past)), encode_state(past.targets["app"])
    assert decode_snapshot(data).history.targets["app"] == past.targets["app"]
    old = data.replace(timeline, msgspec.msgpack.encode(msgspec.msgpack.decode(timeline)[:-1]))
    assert decode_snapshot(old).history.targets["app"] == replace(past.targets["app"], exclusions={})


def test_checkpoints_and_a_restored_archive_keep_exclusions(topics, other, billing, monkeypatch, tmp_path):
    """The last exclusion changes no amount, so it causes no revision."""
    monkeypatch.setattr(store, "INTERVAL", 2)
    small = excluded("2026-11-10 05:00", "2026-11-10 06:00", id="X-3")
    records = records_of(after_close(excluded(*TAIL, "S-1", id="X-2"), excluded(*OUTAGE), WITHDRAWN, small))
    record(topics, records)
    update_checkpoints(topics, 0)
    for name, revisions in credits(records).items():
        full = explain_present(topics, revisions, replay_records(records, revisions))
        quick = explain_from_checkpoints(topics, name)
        assert replace(quick, checkpoints=(), replayed_entries=full.replayed_entries) == full
    assert wrong_checkpoints() == []
    assert garant("archive", "write", str(tmp_path / "archive"))[0] == 0
    other()
    assert garant("archive", "restore", str(tmp_path / "archive"))[0] == 0
    status, text = garant("explain", CREDIT, "--json")
    assert (status, [one["exclusion"] for one in json.loads(text)["exclusions"]]) == (0, ["X-2", "X-3"])
    assert "Withdrawal of the exclusion" in garant("verify", "--probe-days", "1")[1]
