"""A fault in what computes figures or finds alerts stops nothing else."""

import asyncio

from garant import events
from services.status.alerts import alert_dispatch
from services.status.runtime import side_tasks
from tests.alerts.installation import Installation
from tests.sla.story import started
from tests.waiting import until


def fail(*_):
    raise ValueError("a bug")


def with_ticket(engine):
    here = Installation(engine, started())
    here.alerts(1)
    here.publish(events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", here.clock()))
    return here


def test_a_listener_that_fails_stops_neither_the_replica_nor_other_listeners(engine):
    here, heard = with_ticket(engine), []
    replica = here.instance.replica
    generation = replica.generation
    replica.listen(fail)
    replica.listen(lambda *_: heard.append(True))

    assert [one.about.type for one in here.alerts()] == ["ticket.down"]
    assert heard
    assert replica.generation > generation, "what the listener keeps has missed an entry"


def test_tickets_are_reported_although_the_outages_cannot_be_read(engine, monkeypatch):
    monkeypatch.setattr(alert_dispatch, "find_recent_outages", fail)
    assert [one.about.type for one in with_ticket(engine).alerts()] == ["ticket.down"]


async def test_a_side_task_that_fails_begins_again(monkeypatch):
    monkeypatch.setattr(side_tasks, "_AFTER_FAILURE_S", 0)
    attempts = []

    async def part():
        attempts.append(True)
        await (fail() if len(attempts) < 3 else asyncio.Future())

    task = asyncio.create_task(side_tasks.despite_faults("gauges", part))
    await until(lambda: len(attempts) == 3)
    assert not task.done()
    task.cancel()
