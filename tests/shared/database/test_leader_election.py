"""Of several instances on one PostgreSQL database one is the leader, until its connection ends."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from sqlalchemy import Connection, Engine, text
from sqlalchemy.exc import OperationalError

from services.billing.tables import BILLING_DATABASE
from shared.database import PUBLISHING, SENDING, leader_election, open_engine
from shared.database.leader_election import leadership
from tests.kit.databases import KINDS, empty_url
from tests.kit.waiting import WITHIN_S, until

pytestmark = pytest.mark.needs("postgresql")

RETRY_S = 0.02


@pytest.fixture(params=KINDS)
def engine(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Engine]:
    """A database with a table `rows`."""
    with empty_url(request.param, tmp_path) as url:
        engine = open_engine(url, BILLING_DATABASE)
        with engine.begin() as connection:
            connection.execute(text("CREATE TABLE rows (number INTEGER)"))
        yield engine
        engine.dispose()


@pytest.fixture
def instances(tmp_path: Path) -> Iterator[list[Engine]]:
    """Three connections to one PostgreSQL database."""
    with empty_url("postgresql", tmp_path) as url:
        engines = [open_engine(url, BILLING_DATABASE) for _ in range(3)]
        yield engines
        for engine in engines:
            engine.dispose()


def do_nothing() -> None:
    """For leaders that need not wait."""


def insert_row(connection: Connection) -> None:
    connection.execute(text("INSERT INTO rows VALUES (1)"))


def count_rows(connection: Connection) -> int:
    return int(connection.execute(text("SELECT count(*) FROM rows")).scalar_one())


async def test_instances_lead_one_after_another(instances: list[Engine]) -> None:
    leaders, turns, waited = 0, [], 0

    def count_waiting() -> None:
        nonlocal waited
        waited += 1

    async def lead(number: int) -> None:
        nonlocal leaders
        async with leadership(instances[number], PUBLISHING, RETRY_S, count_waiting):
            leaders += 1
            assert leaders == 1
            turns.append(number)
            await asyncio.sleep(5 * RETRY_S)
            await until(lambda: waited >= 2)
            leaders -= 1

    await asyncio.gather(*(lead(number) for number in range(3)))
    assert sorted(turns) == [0, 1, 2]


async def test_a_leader_that_loses_its_connection_is_no_longer_the_leader(
    instances: list[Engine], monkeypatch: pytest.MonkeyPatch
) -> None:
    """It notices that by itself, although its work is not done through that connection."""
    monkeypatch.setattr(leader_election, "_CHECK_EVERY_S", RETRY_S)

    async def lead_and_be_killed() -> None:
        async with leadership(instances[0], PUBLISHING, RETRY_S, do_nothing) as killed:
            pid = await killed.run(lambda c: c.execute(text("SELECT pg_backend_pid()")).scalar_one())
            with instances[2].begin() as connection:
                connection.execute(text("SELECT pg_terminate_backend(:pid)"), {"pid": pid})
            await asyncio.sleep(WITHIN_S)

    with pytest.raises(OperationalError):
        await lead_and_be_killed()
    async with asyncio.timeout(WITHIN_S), leadership(instances[1], PUBLISHING, RETRY_S, do_nothing):
        pass


async def test_each_purpose_has_its_own_leader(engine: Engine) -> None:
    async with (
        asyncio.timeout(WITHIN_S),
        leadership(engine, PUBLISHING, RETRY_S, do_nothing),
        leadership(engine, SENDING, RETRY_S, do_nothing) as leader,
    ):
        assert await leader.run(count_rows) == 0


async def test_a_step_is_a_transaction(engine: Engine) -> None:
    def insert_and_fail(connection: Connection) -> None:
        insert_row(connection)
        raise ZeroDivisionError

    async with leadership(engine, PUBLISHING, RETRY_S, do_nothing) as leader:
        with pytest.raises(ZeroDivisionError):
            await leader.run(insert_and_fail)
        assert await leader.run(count_rows) == 0


async def test_a_step_that_has_begun_is_finished_when_its_task_is_cancelled(engine: Engine) -> None:
    begun, may_end = threading.Event(), threading.Event()

    def insert_slowly(connection: Connection) -> None:
        insert_row(connection)
        begun.set()
        assert may_end.wait(WITHIN_S)

    async def lead() -> None:
        async with leadership(engine, PUBLISHING, RETRY_S, do_nothing) as leader:
            await leader.run(insert_slowly)

    task = asyncio.create_task(lead())
    await asyncio.to_thread(begun.wait, WITHIN_S)
    task.cancel()
    await asyncio.sleep(5 * RETRY_S)
    assert not task.done()
    may_end.set()
    with pytest.raises(asyncio.CancelledError):
        await task
    with engine.begin() as connection:
        assert count_rows(connection) == 1
