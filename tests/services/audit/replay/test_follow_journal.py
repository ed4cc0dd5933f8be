"""The status service keeps its replica up to date from a real broker."""

from __future__ import annotations

import asyncio
import contextlib
from datetime import date

import pytest

from garant.errors import Unavailable
from garant.events import terms_event
from garant.events.codec import encode_state
from garant.terms import BUILT_IN
from services.audit.replay.follow_journal import follow_journal
from services.audit.replay.replica import JournalReplica
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.projections.engine.history import STATE_VERSION
from services.sla.runtime.sla_snapshots import Snapshot
from services.sla.runtime.state_store import StateStore
from shared.database import wall_clock
from shared.kafka.publish import service_broker
from shared.topics import SLA_STATE
from tests.kit.waiting import until
from tests.services.audit.kit.example_journal import write_journal
from tests.services.sla.kit.story import Story, changed, november, started


def story_with(*accounts):
    story = Story().at("2026-11-01 00:00")
    story.record(*(started(account, account) for account in accounts))
    return story


async def save_snapshot(kafka, story):
    broker, history = service_broker(kafka, "sla"), story.projection.history
    await broker.start()
    store = StateStore(kafka, SLA_STATE, STATE_VERSION, 0)
    pieces = await store.write_compressed(broker, encode_state(Snapshot(history)))
    await store.write_manifest(broker, pieces, history.position)
    await broker.stop()


@contextlib.asynccontextmanager
async def following(kafka):
    """The replica, and the offsets of the entries that it applies."""
    replica, applied = JournalReplica(), []
    replica.listen(lambda history, *_: applied.append(history.position))
    task = asyncio.create_task(follow_journal(replica, kafka, wall_clock))
    try:
        yield replica, applied
        assert not task.done()
    finally:
        task.cancel()
        await asyncio.wait({task})


async def test_it_goes_on_from_the_snapshot_of_the_sla_service(topics):
    entries = story_with("A-1", "A-2", "A-3").entries
    write_journal(topics, entries[:2])
    await save_snapshot(topics, story_with("A-1"))
    async with following(topics) as (replica, applied):
        await until(lambda: replica.problem is None)
        assert applied == [1]
        write_journal(topics, entries[2:])
        await until(lambda: applied == [1, 2])
        with replica.reading():
            assert [replica.ids_of(each)[0].subscriptions for each in ("A-1", "A-3")] == [["A-1"], ["A-3"]]


@pytest.mark.parametrize("has_checkpoints", [False, True])
async def test_late_facts_from_before_the_snapshot_are_known(topics, monkeypatch, has_checkpoints):
    story = november(("2026-11-10 08:00", "2026-11-10 20:00"))
    story.at("2027-01-10 09:00").record(changed("2026-11-01", targets=()))
    write_journal(topics, story.entries)
    if has_checkpoints:
        monkeypatch.setattr("services.sla.checkpoints.store.INTERVAL", 2)
        await asyncio.to_thread(update_checkpoints, topics, 0)
        monkeypatch.delattr(JournalReplica, "apply")  # nothing has to be read again
    await save_snapshot(topics, story)
    async with following(topics) as (replica, applied):
        await until(lambda: replica.problem is None)
        found = [(one.kind, one.credit_after) for one in replica.late_facts("A-1")]
        assert (found, applied) == ([("state", 329), ("targets", 0)], [])  # these states have no origin


async def test_a_snapshot_that_is_ahead_of_the_journal_is_not_used(topics):
    write_journal(topics, story_with("A-1").entries)
    await save_snapshot(topics, story_with("A-1", "A-2", "A-3"))
    async with following(topics) as (replica, _):
        await until(lambda: replica.problem is None)
        with replica.reading() as histories:
            assert (list(histories[0].subscriptions), replica.ids_of("A-2")) == (["A-1"], {})


async def test_a_damaged_journal_stops_the_figures_and_nothing_else(topics):
    write_journal(topics, [*story_with("A-1").entries, b"no entry"])
    async with following(topics) as (replica, _):
        await until(lambda: "JournalCorrupted" in (replica.problem or ""))
        with pytest.raises(Unavailable, match="see the service's log"), replica.reading():
            pass


async def test_the_answer_about_the_built_in_terms_comes_with_the_snapshot(topics):
    story, first = story_with("A-1"), terms_event("1", date(2027, 1, 1), False, BUILT_IN, False)
    story.record(first)
    write_journal(topics, story.entries)
    await save_snapshot(topics, story)
    async with following(topics) as (replica, applied):
        await until(lambda: replica.problem is None)
        with replica.reading() as histories:
            assert (applied, histories[0].terms.is_promised_on(date(2026, 12, 31))) == ([], False)
