"""The runner of queues: when it works and rests, what is due, and how long it backs off."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import BigInteger, Column, Engine, MetaData, String, Table, delete, insert, select
from sqlalchemy.exc import OperationalError
from structlog.testing import capture_logs

from garant.errors import Unavailable
from garant.time import DAY, Instant
from services.billing import metrics
from services.billing.tables import BILLING_DATABASE
from shared.conditions.watch import ConditionWatch
from shared.database import open_engine, queues, write_transaction
from shared.database.peer_queue import run_peer_queue
from shared.database.queues import (
    back_off,
    is_not_set_aside,
    list_set_aside,
    rest_until_work,
    run_queue,
    select_due,
    set_aside,
    setting_aside,
    take_results,
)
from shared.web.peer_client import PeerAway, PeerFailed
from tests.kit.databases import KINDS, SetClock, empty_url
from tests.kit.waiting import WITHIN_S, until

NOW = 1_000
NEVER_S = 3_600.0
AWAY = OperationalError(None, None, ConnectionError())
jobs = Table("jobs", MetaData(), Column("name", String(20)), Column("next_attempt_at", BigInteger))


@pytest.fixture(params=KINDS)
def engine(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Engine]:
    with empty_url(request.param, tmp_path) as url:
        engine = open_engine(url, BILLING_DATABASE)
        jobs.create(engine)
        yield engine
        engine.dispose()


def test_the_pause_doubles_from_the_shortest_to_the_longest_and_stays_there() -> None:
    pauses = [0.0]
    for _ in range(2_000):  # a float cannot hold 2 to the power of so many failures
        pauses.append(back_off(pauses[-1], 1.0, 60.0))
    assert pauses[1:8] == [1, 2, 4, 8, 16, 32, 60]
    assert set(pauses[8:]) == {60}


async def test_the_runner_rests_only_when_nothing_is_left_and_ends_only_with_an_outage(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(queues, "_SHORTEST_PAUSE_S", 0)
    steps: list[str] = []
    results = [2, 0, ValueError(), AWAY]

    async def work() -> object:
        steps.append("work")
        if isinstance(result := results.pop(0), Exception):
            raise result
        return result

    async def rest() -> None:
        steps.append("rest")

    with pytest.raises(OperationalError):
        await run_queue("test", work, partial(steps.append, "beat"), rest)
    assert steps == ["beat", "work", "beat", "work", "rest", "beat", "work", "beat", "work"]


async def test_a_queue_for_support_outlasts_its_outage_and_logs_each_reason_once() -> None:
    steps: list[object] = []
    results = [PeerAway("down"), PeerAway("down"), PeerAway("503"), True, False, AWAY]

    async def send() -> object:
        if isinstance(result := results.pop(0), Exception):
            raise result
        return result

    async def rest() -> None:
        steps.append("rest")

    with capture_logs() as logs, pytest.raises(OperationalError):
        await run_peer_queue("mail", send, lambda: None, rest, 0.001, steps.append)
    assert steps == [True, True, True, False, "rest"]
    assert [(line["event"], line["reason"]) for line in logs] == [
        ("mail.waiting", "down"),
        ("mail.waiting", "503"),
    ]


async def test_a_write_wakes_the_runner_and_due_rows_are_handled_in_order(engine: Engine) -> None:
    attempts: dict[asyncio.Task[str], str] = {}
    handled: list[str] = []
    rounds: list[None] = []

    async def work() -> None:
        with engine.begin() as connection:  # unlike `write_transaction`, this wakes nobody
            for name, result in take_results(attempts):
                handled.append(result)
                connection.execute(delete(jobs).filter_by(name=name))
            if row := connection.execute(select_due(jobs, NOW)).first():
                attempts[asyncio.create_task(asyncio.sleep(0, row.name.upper()))] = row.name

    rest = rest_until_work(engine, NEVER_S, attempts)
    runner = asyncio.create_task(run_queue("test", work, partial(rounds.append, None), rest))
    try:
        await until(lambda: bool(rounds))
        times = {"second": NOW, "later": NOW + 1, "closed": None, "first": NOW - 1}
        with write_transaction(engine) as connection:
            connection.execute(
                insert(jobs), [{"name": one, "next_attempt_at": at} for one, at in times.items()]
            )
        await until(lambda: len(handled) >= 2)
        assert (handled, attempts) == (["FIRST", "SECOND"], {})
    finally:
        runner.cancel()
        await asyncio.wait([runner], timeout=WITHIN_S)


async def test_attempts_under_way_stay_and_the_error_of_one_that_failed_is_raised() -> None:
    async def fail() -> None:
        raise ConnectionError

    slow, failing = asyncio.create_task(asyncio.sleep(NEVER_S)), asyncio.create_task(fail())
    attempts = {slow: "slow", failing: "failing"}
    await asyncio.wait([failing])
    with pytest.raises(ConnectionError):
        take_results(attempts)
    assert attempts == {slow: "slow"}
    slow.cancel()


def test_a_failing_row_is_undone_and_left_out_for_ever_longer_while_the_others_go_on(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_s, attempts = 0, []
    monkeypatch.setattr(queues, "monotonic", lambda: now_s)
    with write_transaction(engine) as connection:
        connection.execute(insert(jobs), [{"name": "it's bad"}, {"name": "good"}])
        for now_s in range(0, 2_000, 5):
            waiting = select(jobs.c.name).where(is_not_set_aside("test", jobs.c.name))
            for name in connection.scalars(waiting).all():
                with setting_aside("test", name, connection):
                    connection.execute(delete(jobs).filter_by(name=name))
                    if name != "good":
                        attempts.append(now_s)
                        raise ValueError
        assert connection.scalars(select(jobs.c.name)).all() == ["it's bad"]
    assert attempts == [0, 5, 10, 20, 40, 80, 160, 320, 640, 1_240, 1_840]
    assert [list_set_aside("test", failing_s) for failing_s in (1_900, 2_100)] == [["it's bad"], []]


def test_more_rows_can_be_set_aside_than_a_query_may_have_parameters(engine: Engine) -> None:
    for number in range(70_000):
        set_aside("test", number)
    with write_transaction(engine) as connection:
        connection.execute(insert(jobs), [{"next_attempt_at": 1}, {"next_attempt_at": -1}])
        due = jobs.c.next_attempt_at
        assert connection.scalars(select(due).where(is_not_set_aside("test", due))).all() == [-1]


@pytest.mark.parametrize("outage", [AWAY, PeerAway("down"), Unavailable("starting")], ids=repr)
def test_an_outage_is_no_fault_of_a_row(outage: Exception) -> None:
    with pytest.raises(type(outage)), setting_aside("test", "row"):
        raise outage
    assert list_set_aside("test") == []


async def test_staff_learn_of_a_failed_row_for_a_day_and_the_log_has_no_personal_data() -> None:
    async def find() -> list[Any]:
        return []

    async def is_reported(after_ms: int) -> bool:
        clock.now = Instant(clock.now + after_ms)
        return "queue_failed" in [one.name for one in await watch.read()]

    clock = SetClock()
    watch = ConditionWatch("billing", metrics.REGISTRY, list, find, clock)
    await watch.read()
    assert not await is_reported(DAY)
    with capture_logs() as logs, setting_aside("billing.test", "row"):
        raise PeerFailed("anna@demo.example")
    assert [(line["queue"], line["row"], line["kind"]) for line in logs] == [
        ("billing.test", "row", "PeerFailed")
    ]
    assert "anna" not in str(logs)
    assert [await is_reported(after_ms) for after_ms in (0, DAY - 1, 1)] == [True, True, False]
