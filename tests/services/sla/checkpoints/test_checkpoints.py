"""Checkpoints on a real broker: a credit is proved from them, and a wrong one is found."""

from __future__ import annotations

import asyncio
import json
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.main import app
from garant.events import (
    ClockAdvanced,
    CreditGranted,
    DowntimeCorrected,
    Source,
)
from garant.events.codec import encode, encode_entry
from garant.money import Amount
from garant.time import DAY, Instant
from services.audit.explanations.credit_proof import explain_from_checkpoints
from services.audit.explanations.explanation import explain_credit
from services.audit.explanations.present_explanation import explain_present
from services.audit.explanations.quick_explanation import explain_progressively
from services.sla.checkpoints import keeper, segments, store, writer
from services.sla.checkpoints.contents import credit_state, name_values, pack_index, pack_interval
from services.sla.checkpoints.credit_revisions import replay_records
from services.sla.checkpoints.deltas import find_deltas
from services.sla.checkpoints.store import CheckpointReader, Listed, open_store
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import JournalCorrupted, SlaProjection
from services.sla.runtime.fetching.range_reader import RangeReader
from services.sla.runtime.state_store import Piece
from shared.kafka.blocking_reader import read_topic
from shared.topics import CREDITS, JOURNAL, SLA_STATE
from tests.kit.waiting import eventually
from tests.services.audit.kit.example_journal import (
    OUTAGE,
    UPTIME,
    credits,
    emitted_events,
    journal,
    october_with_outages,
)
from tests.services.sla.kit.checkpoints import (
    OUTAGE_END,
    RECORDS,
    catalog_of,
    garant,
    history,
    kept_pieces,
    listed_keys,
    record,
    send,
    short_intervals,
    wrong_checkpoints,
)

__all__ = ["short_intervals"]


@pytest.fixture
def installation(topics):
    record(topics, RECORDS)
    update_checkpoints(topics, 0)
    return topics


def test_every_credit_is_explained_from_checkpoints_as_by_the_full_replay(topics, monkeypatch, billing):
    """The writer stops and goes on several times, also in the middle of an interval."""
    monkeypatch.setattr(writer, "_INTERVALS_A_ROUND", 4)
    monkeypatch.setattr(segments, "_SHARD_BYTES", 500)
    for start, end in ((0, 23), (23, 25), (25, len(RECORDS))):
        record(topics, RECORDS[:end], start)
        update_checkpoints(topics, 0)
    assert len(credits(RECORDS)) >= 5
    for name, revisions in credits(RECORDS).items():
        quick = explain_from_checkpoints(topics, name)
        full = explain_present(topics, revisions, replay_records(RECORDS, revisions))
        assert quick.replay_agrees
        assert replace(quick, checkpoints=(), replayed_entries=full.replayed_entries) == full
    assert wrong_checkpoints() == []
    assert set(kept_pieces(topics)) == listed_keys(topics)


def test_the_command_says_what_was_checked(installation):
    status, text = garant("explain", OUTAGE)
    assert status == 0
    assert "replay agrees, from checkpoints before offsets" in text
    assert "Not checked: the journal before a checkpoint" in text
    document = json.loads(garant("explain", OUTAGE, "--json")[1])
    assert (document["replay_agrees"], len(document["checkpoints"])) == (True, 3)
    status, text = garant("explain", OUTAGE, "--full-replay")
    assert (status, "Not checked" in text) == (0, False)
    assert f"Checkpoints on the way: {len(catalog_of(installation).checkpoints)}, each with the state" in text


def test_explain_verify_and_replay_name_late_facts(installation, billing):
    correction = "target shop; by anna; reason: late"
    change = (
        "Fri 20 Nov 2026 09:00:00 CET: Change of the monitored components, effective 5 Oct 2026 S-2, October"
    )
    explained, verified = garant("explain", OUTAGE)[1], garant("verify", "--probe-days", "1")[1]
    assert f"{correction} S-1, October 2026: Downtime" in explained
    assert (change in explained, change in verified, correction in verified) == (False, True, True)
    assert correction in CliRunner().invoke(app, ["replay", "--kafka", "--late-facts"]).stderr
    last = json.loads(garant("explain", OUTAGE, "--json")[1])["late_facts"][-1]
    assert (last["recorded_at"], last["authors"]) == ("2026-12-30T12:00:00.000Z", ["anna"])


def test_checkpoints_that_hide_events_from_the_timeline_are_found(topics, monkeypatch, billing):
    record(topics, RECORDS)
    with monkeypatch.context() as patch:
        patch.setattr(writer.EventIndex, "add", lambda *_: None)
        update_checkpoints(topics, 0)
    assert wrong_checkpoints() == ["changed-checkpoint:sla.journal/0/events"]


def test_checkpoints_that_hide_late_facts_are_found(topics, monkeypatch, billing):
    record(topics, RECORDS)
    with monkeypatch.context() as patch:
        patch.setattr(writer.Facts, "add_record", lambda *_: None)
        update_checkpoints(topics, 0)
    assert wrong_checkpoints() == ["changed-checkpoint:sla.journal/0/facts"]


def test_what_is_read_does_not_grow_with_history(installation, monkeypatch):
    read, counts = RangeReader.read, []

    def counting(*arguments):
        for one in read(*arguments):
            counts[-1] += 1
            yield one

    def explain():
        counts.append(0)
        with monkeypatch.context() as patch:
            patch.setattr(RangeReader, "read", counting)
            explain_from_checkpoints(installation, OUTAGE)

    explain()
    record(installation, journal(history(500)), len(RECORDS))
    send(installation, CREDITS, [credits(RECORDS)[UPTIME][0].data] * 300)
    update_checkpoints(installation, 0)
    explain()
    assert counts[0] < len(RECORDS) / 2
    assert counts[1] <= counts[0] + 2  # a segment more of deltas and of facts


def test_without_a_checkpoint_the_whole_journal_is_replayed_and_that_is_said(topics):
    record(topics, RECORDS[:60])
    assert (
        "from its beginning, because there is no checkpoint for this credit yet"
        in garant("explain", OUTAGE)[1]
    )
    update_checkpoints(topics, 0)
    record(topics, RECORDS, 60)
    status, text = garant("explain", OUTAGE)
    assert (status, "replay agrees: " in text) == (0, True)
    assert "there is no checkpoint for revision 2 yet" in text


@pytest.mark.parametrize("indexed", [False, True])
def test_a_revision_that_the_journal_does_not_cause_is_found_in_any_partition(installation, indexed):
    last = credits(RECORDS)[OUTAGE][-1].data
    send(installation, CREDITS, [last.replace(b'"revision":3', b'"revision":4')], 0 if indexed else 1)
    if indexed:
        update_checkpoints(installation, 0)
    status, text = garant("explain", OUTAGE)
    assert (status, "REPLAY DISAGREES" in text) == (1, True)


def test_a_credit_with_another_digest_disagrees(topics):
    digest = credits(RECORDS)[OUTAGE][0].credit.journal.digest.encode()
    record(
        topics, RECORDS, 0, [(one, data.replace(digest, b"0" * 64)) for one, data in emitted_events(RECORDS)]
    )
    update_checkpoints(topics, 0)
    assert garant("explain", OUTAGE)[0] == 1


def forge(settings, position=15):
    """Returns the events of a history in which the price was ten times as high from `position` on, and saves
    a checkpoint that leads to them."""
    projection, emitted = SlaProjection(History()), []
    for one in RECORDS[:30]:
        emitted += projection.apply(one.offset, one.value)
        if one.offset == position:
            projection.history.subscriptions["S-1"].prices.values[0] = Amount(1_200_000)
            projection = SlaProjection(projection.history)
            state = credit_state(projection.history)
    after = [(event.journal.offset, data) for event, data in emitted if event.journal.offset > position]
    deltas = {name: [delta] for name, delta in find_deltas(position, {}, name_values(state))}
    with open_store(settings, 0) as saving:
        listed = Listed(position, 29, saving.save(pack_interval(state, after)))
        forged = segments.extend_segments(None, saving, 0, (), deltas)
        saving.save_catalog(replace(catalog_of(settings), checkpoints=(listed,), deltas=forged))
    return emitted


def test_a_wrong_checkpoint_does_not_discredit_a_right_credit_and_can_be_replaced(topics):
    record(topics, RECORDS[:30])
    update_checkpoints(topics, 0)
    forge(topics)
    status, text = garant("explain", OUTAGE)
    assert (status, "replay agrees: " in text) == (0, True)
    assert "WRONG CHECKPOINT (15)" in text
    send(topics, SLA_STATE, [b"a piece of a snapshot"])
    assert garant("journal", "rewrite-checkpoints")[0] == 0
    assert "WRONG" not in garant("explain", OUTAGE, "--full-replay")[1]
    assert explain_from_checkpoints(topics, OUTAGE).replay_agrees
    assert {one.key: one.value for one in read_topic(topics, SLA_STATE)}[b"A-1"] == b"a piece of a snapshot"


def test_a_wrong_credit_with_a_checkpoint_to_match_is_found_by_the_full_replay(topics, billing):
    record(topics, RECORDS[:30], published=[])
    update_checkpoints(topics, 0)
    send(topics, CREDITS, [data for event, data in forge(topics) if isinstance(event, CreditGranted)])
    assert "Not checked: the journal before a checkpoint" in garant("explain", OUTAGE)[1]
    status, text = garant("explain", OUTAGE, "--full-replay")
    assert (status, "REPLAY DISAGREES" in text, "WRONG CHECKPOINT" in text) == (1, True, True)
    assert wrong_checkpoints() == ["changed-checkpoint:sla.journal/0/15"]


def test_indexes_that_leave_something_out_are_found_by_verify(installation, billing):
    catalog = catalog_of(installation)
    with open_store(installation, 0) as saving:
        empty = saving.save(pack_index({}))
        saving.save_catalog(replace(catalog, target_events=empty, credits=(catalog.credits[0], empty)))
    assert [one.rpartition("/")[2] for one in wrong_checkpoints()] == ["credits", "target-events"]


@pytest.mark.parametrize("reason", ["of another version", "of another journal", "is damaged", "or gone"])
def test_unusable_checkpoints_are_not_used_and_are_written_again(installation, reason):
    catalog = catalog_of(installation)
    with open_store(installation, 0) as saving:
        if reason == "of another version":
            saving.save_catalog(replace(catalog, version=(0, 0, 0)))
        elif reason == "of another journal":
            saving.save_catalog(replace(catalog, journal=replace(catalog.journal, sha256=b"other")))
        elif reason == "is damaged":
            saving._send(store.CATALOG_KEY, b"torn")
        else:
            (piece,) = catalog.target_events.pieces
            moved = replace(catalog.target_events, pieces=(replace(piece, offset=10**6),))
            saving.save_catalog(replace(catalog, target_events=moved))
    status, text = garant("explain", OUTAGE)
    assert (status, "replay agrees: " in text, reason in text) == (0, True, True)
    update_checkpoints(installation, 0)
    assert explain_from_checkpoints(installation, OUTAGE).replay_agrees


def test_deltas_are_not_added_to_those_of_another_state(installation):
    catalog = catalog_of(installation)
    with open_store(installation, 0) as saving:
        saving.save_catalog(replace(catalog, deltas=(), state_sha256=b"other"))
    update_checkpoints(installation, 0)
    assert explain_from_checkpoints(installation, OUTAGE).replay_agrees


def test_a_segment_that_is_gone_is_found_by_verify_and_written_again_at_the_next_merge(installation, billing):
    catalog = catalog_of(installation)
    gone = store.Segment(1, (store.Stored("checkpoint/gone", (Piece(10**6, b""),)),))
    with open_store(installation, 0) as saving:
        saving.save_catalog(replace(catalog, deltas=(*catalog.deltas, gone)))
    assert "because a piece of a checkpoint is damaged or gone" in garant("explain", OUTAGE)[1]
    assert wrong_checkpoints() == ["changed-checkpoint:sla.journal/0/deltas"]
    record(installation, journal(history(130)), len(RECORDS))
    update_checkpoints(installation, 0)
    assert explain_from_checkpoints(installation, OUTAGE).replay_agrees


def test_a_repaired_journal_is_explained_from_checkpoints_and_raises_no_alarm(installation, billing):
    """The repair adds a record from before those that were applied. Two people repair at once."""
    at, records = RECORDS[-1].timestamp_ms, list(RECORDS)
    late = DowntimeCorrected("shop", OUTAGE_END, Instant(OUTAGE_END + 5 * DAY), "down", "late", "anna", at)
    for event, source in (
        (ClockAdvanced(), Source("uptime.changes", 0, 9)),
        *[(late, Source("uptime.changes", 0, 3, repair=1))] * 2,
    ):
        value = encode_entry(at, encode(event), source)
        records.append(RECORDS[-1]._replace(offset=len(records), value=value))
    record(installation, records, len(RECORDS))
    update_checkpoints(installation, 0)
    revisions = credits(records)[OUTAGE]
    quick = explain_from_checkpoints(installation, OUTAGE)
    full = explain_credit(revisions, replay_records(records, revisions))
    assert len(revisions) == 4
    assert replace(quick, checkpoints=(), replayed_entries=full.replayed_entries) == full
    assert wrong_checkpoints() == []


def test_a_checkpoint_that_no_replay_could_compare_is_refused():
    catalog = SimpleNamespace(version=store.VERSION, checkpoints=[SimpleNamespace(position=-2)])
    with pytest.raises(store.CheckpointUnusable, match="damaged"):
        CheckpointReader.check_catalog(None, 0, catalog)


def test_a_writer_that_fails_leaves_nothing_behind(topics):
    record(topics, RECORDS[:60])
    send(topics, JOURNAL, [b"no entry"])
    with pytest.raises(JournalCorrupted):
        update_checkpoints(topics, 0)
    last_values = {one.key: one.value for one in read_topic(topics, SLA_STATE)}
    assert set(last_values.values()) == {None}


def test_the_writer_is_due_after_a_credit_and_the_catalog_stays_near_the_end(installation):
    assert keeper.find_due(installation, [0]) == []
    send(installation, SLA_STATE, [b"a piece of a snapshot"] * 20)
    assert keeper.find_due(installation, [0]) == []
    assert list(read_topic(installation, SLA_STATE))[-1].key == store.CATALOG_KEY
    send(installation, CREDITS, [credits(RECORDS)[OUTAGE][0].data])
    assert keeper.find_due(installation, [0]) == [0]


def test_the_service_gives_an_existing_history_its_checkpoints(topics, monkeypatch):
    """With the real interval, because the writer and the console's replay are other processes."""
    monkeypatch.setattr(store, "INTERVAL", 1_000)
    monkeypatch.setattr(keeper, "_LOOK_EVERY_S", 0.05)
    monkeypatch.setattr(keeper, "spare_bytes", lambda: keeper._LEAST_BYTES)
    records = journal([*[("2026-09-01T00:00:00.000Z", ClockAdvanced())] * 1_200, *october_with_outages()])
    record(topics, records)
    to_save = set()

    async def keep():
        partitions = {0: SimpleNamespace(position=len(records) - 1)}
        ownership = SimpleNamespace(lock=asyncio.Lock(), partitions=partitions, save_again=to_save.update)
        task = asyncio.create_task(keeper.keep_checkpoints(ownership, topics))
        await asyncio.to_thread(eventually, lambda: catalog_of(topics))
        task.cancel()

    asyncio.run(keep())
    assert to_save == {0}
    first = next(explain_progressively(topics, OUTAGE))
    assert (first.replay_agrees, first.checkpoints, first.replayed_entries) == (True, (1_000,), 204)
