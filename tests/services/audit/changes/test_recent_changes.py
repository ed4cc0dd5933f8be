"""Which changes a client is told, whichever instance of the status service it asks."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from garant.errors import Unavailable
from garant.events import MaintenanceCancelled, TargetObserved, TicketClosed
from garant.events.codec import encode
from services.audit.changes import recent_changes
from services.audit.changes.recent_changes import RecentChanges
from shared.clock import wall_clock
from shared.settings import KafkaSettings
from shared.topics import TICKET_EVENTS, UPTIME_CHANGES

NOW = 1_800_000_000_000


class FakeFollower:
    """Starts at the offsets `ends`, and passes on the records that the test gives to `read`."""

    def __init__(self, ends):
        self.ends, self.caught_up, self.problem = ends, False, None

    async def run(self, positions, handle, on_progress, **_):
        positions.update(self.ends)
        self._positions, self._handle, self.caught_up = positions, handle, True
        on_progress()
        await asyncio.Future()

    def forget(self):
        self.caught_up = False

    def read(self, topic, value):
        name = f"{topic.name}/0"
        self._handle([(topic, SimpleNamespace(partition=0, offset=self._positions[name], value=value))])
        self._positions[name] += 1

    def close_ticket(self, ticket):
        self.read(TICKET_EVENTS, encode(TicketClosed("A-1", ticket, NOW)))


@pytest.fixture
async def start(monkeypatch):
    """Starts an instance when the topics have this many records. Returns it and its follower."""
    monkeypatch.setattr(recent_changes, "_WAIT_S", 0.001)
    tasks = []

    async def start_instance(tickets=0, uptime=0):
        follower = FakeFollower({f"{TICKET_EVENTS.name}/0": tickets, f"{UPTIME_CHANGES.name}/0": uptime})
        monkeypatch.setattr(recent_changes, "TopicFollower", lambda *_, **__: follower)
        recent = RecentChanges(KafkaSettings(), wall_clock)
        tasks.append(asyncio.create_task(recent.follow()))
        await asyncio.sleep(0)
        return recent, follower

    yield start_instance
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)


async def ask(*instances, cursor=""):
    """The subjects that the instances report in turn to one client, and its last cursor."""
    told = []
    for instance in instances:
        changes = await instance.wait(cursor)
        told.append(changes.subjects)
        cursor = changes.cursor
    return told, cursor


async def test_what_changes_between_two_requests_is_told_once(start):
    recent, kafka = await start()
    _, cursor = await ask(recent)
    kafka.close_ticket("T-1")
    kafka.read(UPTIME_CHANGES, encode(MaintenanceCancelled("shop", "M-1", NOW)))
    told, cursor = await ask(recent, recent, cursor=cursor)
    assert told == [["targets", "tickets"], []]
    kafka.close_ticket("T-2")
    assert (await recent.wait(cursor)).subjects == ["tickets"]


async def test_a_waiting_request_is_answered_by_a_change_and_not_by_other_records(start, monkeypatch):
    recent, kafka = await start()
    monkeypatch.setattr(recent_changes, "_WAIT_S", 3_600)
    waiting = asyncio.create_task(recent.wait(""))
    await asyncio.sleep(0.01)
    for value in (encode(TargetObserved("shop", NOW)), None, b"\xff", b'{"type": "\xff"}'):
        kafka.read(UPTIME_CHANGES, value)
    await asyncio.sleep(0.01)
    assert not waiting.done()
    kafka.close_ticket("T-1")
    assert (await waiting).subjects == ["tickets"]


@pytest.mark.parametrize(("tickets", "missed"), [(5, []), (6, ["tickets"])])
async def test_after_a_restart_a_subject_is_told_only_if_it_has_new_records(start, tickets, missed):
    before, _ = await start(tickets=5, uptime=9)
    after, _ = await start(tickets=tickets, uptime=9)
    told, _ = await ask(before, after, after)
    assert told[1:] == [missed, []]


async def test_two_instances_in_turn_miss_nothing_and_come_to_rest(start):
    first, its_kafka = await start()
    its_kafka.read(UPTIME_CHANGES, encode(TargetObserved("shop", NOW)))
    second, slower_kafka = await start(uptime=1)
    _, cursor = await ask(first, second)
    its_kafka.close_ticket("T-1")
    told, cursor = await ask(second, first, second, cursor=cursor)
    assert told == [[], ["tickets"], []]
    slower_kafka.close_ticket("T-1")
    told, _ = await ask(first, second, first, second, cursor=cursor)
    assert told[1:] == [[], [], []]


@pytest.mark.parametrize("cursor", ["", "nonsense", "9.x", "9.9.9"])
async def test_without_a_good_cursor_every_subject_with_events_is_told(start, cursor):
    recent, _ = await start(tickets=3)
    assert (await recent.wait(cursor)).subjects == ["tickets"]


async def test_changes_are_told_again_after_the_topics_were_replaced_by_shorter_ones(start):
    before, _ = await start(tickets=50)
    after, kafka = await start(tickets=2)
    _, cursor = await ask(before, after)
    kafka.close_ticket("T-1")
    assert (await after.wait(cursor)).subjects == ["tickets"]


async def test_an_instance_without_kafka_says_so_instead_of_giving_an_old_cursor(start):
    recent, kafka = await start()
    kafka.problem = "Kafka does not answer"
    with pytest.raises(Unavailable, match="Kafka does not answer"):
        await recent.wait("")
