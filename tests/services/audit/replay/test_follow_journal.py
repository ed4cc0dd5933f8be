"""The status service keeps its replica up to date from a real broker."""

from __future__ import annotations

import asyncio
import contextlib
from datetime import date

import pytest

from garant.errors import Unavailable
from garant.events import ClockAdvanced, terms_event
from garant.terms import BUILT_IN
from services.audit.events.event_list import Selection, list_events
from services.audit.replay.follow_journal import follow_journal
from services.audit.replay.replica import JournalReplica
from services.sla.checkpoints.store import CheckpointReader
from services.sla.checkpoints.writer import update_checkpoints
from shared.database import wall_clock
from tests.kit.waiting import until
from tests.services.audit.kit.example_journal import write_journal
from tests.services.sla.kit.story import Story, changed, november, started, state


def story_with(*accounts):
    story = Story().at("2026-11-01 00:00")
    story.record(*(started(account, account) for account in accounts))
    return story


async def save_checkpoints(kafka, monkeypatch):
    monkeypatch.setattr("services.sla.checkpoints.store.INTERVAL", 2)
    await asyncio.to_thread(update_checkpoints, kafka, 0)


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


async def test_it_goes_on_from_the_latest_checkpoint_and_lists_each_event_once(topics, monkeypatch):
    story = story_with("A-1")
    story.record(*(state(f"2026-11-01 0{hour}:00", "up") for hour in range(4)), started("A-3", "A-3"))
    write_journal(topics, story.entries[:4])
    await save_checkpoints(topics, monkeypatch)  # the state is that of offset 2, and the events reach to 3
    write_journal(topics, story.entries[4:5])
    async with following(topics) as (replica, applied):
        await until(lambda: replica.problem is None)
        assert applied == [3, 4]
        write_journal(topics, story.entries[5:])
        await until(lambda: applied == [3, 4, 5])
        with replica.reading():
            assert [replica.ids_of(each)[0].subscriptions for each in ("A-1", "A-3")] == [["A-1"], ["A-3"]]
        listed = [one.position for one in list_events(replica, Selection("account", "A-1"))[1]]
        assert listed == ["0/0", "0/0/0", "0/1", "0/2", "0/3", "0/4"]


@pytest.mark.parametrize("has_checkpoints", [False, True])
async def test_late_facts_from_before_the_start_are_known(topics, monkeypatch, has_checkpoints):
    story = november(("2026-11-10 08:00", "2026-11-10 20:00"))
    story.at("2027-01-10 09:00").record(changed("2026-11-01", targets=()))
    write_journal(topics, story.entries)
    if has_checkpoints:
        await save_checkpoints(topics, monkeypatch)
    async with following(topics) as (replica, applied):
        await until(lambda: replica.problem is None)
        found = [(one.kind, one.credit_after) for one in replica.late_facts("A-1")]
        assert found == [("state", 329), ("targets", 0)]  # these states have no origin
        assert applied == ([] if has_checkpoints else [*range(len(story.entries))])


async def test_checkpoints_of_another_journal_are_not_used(topics, monkeypatch):
    write_journal(topics, story_with("A-1", "A-2").entries)
    await save_checkpoints(topics, monkeypatch)
    monkeypatch.setattr(CheckpointReader, "has", lambda *_: False)
    async with following(topics) as (replica, applied):
        await until(lambda: replica.problem is None)
        assert applied == [0, 1]


async def test_a_damaged_journal_stops_the_figures_and_nothing_else(topics):
    write_journal(topics, [*story_with("A-1").entries, b"no entry"])
    async with following(topics) as (replica, _):
        await until(lambda: "JournalCorrupted" in (replica.problem or ""))
        with pytest.raises(Unavailable, match="see the service's log"), replica.reading():
            pass


async def test_the_answer_about_the_built_in_terms_comes_with_the_checkpoint(topics, monkeypatch):
    story, first = story_with("A-1"), terms_event("1", date(2027, 1, 1), False, BUILT_IN, False)
    story.record(first, ClockAdvanced())
    write_journal(topics, story.entries)
    await save_checkpoints(topics, monkeypatch)
    async with following(topics) as (replica, applied):
        await until(lambda: replica.problem is None)
        with replica.reading() as histories:
            assert (applied, histories[0].terms.is_promised_on(date(2026, 12, 31))) == ([], False)
