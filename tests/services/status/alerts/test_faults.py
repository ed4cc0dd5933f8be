"""A fault or a delay in what computes figures or finds alerts stops nothing else."""

import asyncio
import time
from contextlib import contextmanager
from threading import Event, Thread

import pytest

from garant import events
from services.status.alerts import budget_alerts, dispatch
from services.status.runtime import tasks
from tests.kit.waiting import until
from tests.services.sla.kit.story import started
from tests.services.status.kit.alerting import AlertingStatus


def fail(*_):
    raise ValueError("a bug")


def with_ticket(engine):
    here = AlertingStatus(engine, started())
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
    monkeypatch.setattr(dispatch, "find_recent_outages", fail)
    assert [one.about.type for one in with_ticket(engine).alerts()] == ["ticket.down"]


async def test_a_side_task_that_fails_begins_again(monkeypatch):
    monkeypatch.setattr(tasks, "_AFTER_FAILURE_S", 0)
    attempts = []

    async def part():
        attempts.append(True)
        await (fail() if len(attempts) < 3 else asyncio.Future())

    task = asyncio.create_task(tasks.despite_faults("gauges", part))
    await until(lambda: len(attempts) == 3)
    assert not task.done()
    task.cancel()


@contextmanager
def computing(replica):
    """Another thread holds the replica until the block ends."""
    has_begun, may_end = Event(), Event()

    def compute():
        with replica.reading():
            has_begun.set()
            may_end.wait()

    Thread(target=compute).start()
    has_begun.wait()
    try:
        yield
    finally:
        may_end.set()


@pytest.fixture
async def running(engine, monkeypatch):
    """An installation whose dispatcher looks for alerts all the time."""
    monkeypatch.setattr(dispatch, "_CHECK_EVERY_S", 0.001)
    monkeypatch.setattr(dispatch, "_PATIENCE_S", 0.01)
    monkeypatch.setattr("services.status.page.incidents.customers._PATIENCE_S", 0.01)
    here = AlertingStatus(engine, started(), targets=("app", "db"))
    await asyncio.to_thread(here.alerts, 1)
    task = asyncio.create_task(here.instance.dispatcher.run(lambda: True, 0, lambda: None))
    yield here
    task.cancel()
    await asyncio.wait({task})


async def test_targets_are_reported_while_a_computation_holds_the_replica(running):
    running.publish(events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", running.clock()))
    running.instance.read()
    running.is_sla_away = True  # or the test itself would wait for the replica
    with computing(running.instance.replica):
        for target in running.targets:
            running.down(target)
            running.instance.read()
            (alert,) = await until(running.new_alerts)
            assert (alert.about.targets[0].target, alert.about.dependents) == (target, None)
    assert len(await until(lambda: running.new_alerts("ticket"))) == 1


async def test_a_target_is_reported_while_the_figures_of_another_alert_are_computed(running, monkeypatch):
    describe, calls, may_end = budget_alerts._describe, [], Event()

    def describe_slowly(*arguments):
        calls.append(arguments)
        may_end.wait()
        return describe(*arguments)

    monkeypatch.setattr(budget_alerts, "_describe", describe_slowly)
    running.down("app")
    running.wait(120)
    running.instance.read()
    running.instance.budgets.update(running.now)
    try:
        await until(lambda: calls and running.new_alerts("target"))
        running.down("db")
        running.instance.read()
        await until(lambda: running.new_alerts("target"))
    finally:
        may_end.set()
    assert len(await until(lambda: running.new_alerts("budget"))) == len(calls) == 1


async def test_requests_are_answered_between_two_targets_with_many_outages(engine, monkeypatch):
    def find_slowly(*_):
        asyncio.get_running_loop().call_soon(order.append, "request")
        time.sleep(0.02)
        yield None
        order.append("second target")

    order = []
    monkeypatch.setattr(dispatch, "find_recent_outages", find_slowly)
    await AlertingStatus(engine).instance.dispatcher.dispatch()
    assert order == ["request", "second target"]
