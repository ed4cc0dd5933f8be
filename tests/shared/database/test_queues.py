"""The runner of queues: when it works and rests, what is due, and how long it backs off."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from sqlalchemy import BigInteger, Column, Engine, MetaData, String, Table, delete, insert
from structlog.testing import capture_logs

from services.billing.tables import BILLING_DATABASE
from shared.database import open_engine, write_transaction
from shared.database.handover import keep_handing_over
from shared.database.queues import back_off, rest_until_work, run_queue, select_due, take_results
from shared.web.support_client import SupportAway
from tests.databases import KINDS, empty_url
from tests.waiting import WITHIN_S, until

NOW = 1_000
NEVER_S = 3_600.0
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


async def test_the_runner_rests_only_when_nothing_is_left_and_ends_with_an_error() -> None:
    steps: list[str] = []
    handled = [2, 0]

    async def work() -> int:
        steps.append("work")
        return handled.pop(0)

    async def rest() -> None:
        steps.append("rest")

    with pytest.raises(IndexError):
        await run_queue(work, partial(steps.append, "beat"), rest)
    assert steps == ["beat", "work", "beat", "work", "rest", "beat", "work"]


async def test_a_queue_for_support_outlasts_its_outage_and_logs_each_reason_once() -> None:
    steps: list[object] = []
    results = [SupportAway("down"), SupportAway("down"), SupportAway("503"), True, False]

    async def send() -> object:
        if isinstance(result := results.pop(0), SupportAway):
            raise result
        return result

    async def rest() -> None:
        steps.append("rest")

    with capture_logs() as logs, pytest.raises(IndexError):
        await keep_handing_over("mail", send, lambda: None, rest, 0.001, steps.append)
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
    runner = asyncio.create_task(run_queue(work, partial(rounds.append, None), rest))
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
