"""One statement tells billing's tasks whether they have work."""

import asyncio

import pytest
from sqlalchemy import column, insert, table, text

from services.billing import work_poller
from services.billing.tables import BILLING_DATABASE, counters
from shared.database import open_engine
from tests.billing.helper import ON_BOTH
from tests.connectors.pgbouncer import behind_pgbouncer
from tests.databases import migrated_database
from tests.waiting import WITHIN_S


@pytest.fixture(autouse=True)
def only_the_poller_wakes(monkeypatch):
    monkeypatch.setattr(work_poller, "_POLL_EVERY_S", 0.02)
    monkeypatch.setattr(work_poller, "_LONGEST_WAIT_S", 3_600)


@ON_BOTH
def test_a_task_is_woken_by_its_own_rows_whoever_writes_them_and_all_are_by_a_failure(billing):
    def write(statement):
        with billing.engine.begin() as connection:  # which tells no task of this process
            connection.execute(statement)

    async def run():
        poller = work_poller.WorkPoller(billing.engine)
        wait_for_a, wait_for_b = (poller.watch(counters.c.last, counters.c.name == name) for name in "ab")
        polling, b = asyncio.create_task(poller.run()), asyncio.ensure_future(wait_for_b())
        async with asyncio.timeout(WITHIN_S):
            write(insert(counters).values(name="a", last=1))
            await wait_for_a()
            await wait_for_a()
            assert not b.done()
            write(text("DROP TABLE counters"))
            await b
        polling.cancel()

    asyncio.run(run())


def test_a_fault_in_its_thread_ends_the_poller(billing, monkeypatch):
    async def run():
        poller = work_poller.WorkPoller(billing.engine)
        poller.watch(counters.c.last)
        monkeypatch.setattr(poller, "_wake", lambda _: 1 / 0)
        await asyncio.wait_for(poller.run(), WITHIN_S)

    with pytest.raises(ZeroDivisionError):
        asyncio.run(run())


@pytest.mark.parametrize("mode", ["transaction", "session"])
def test_behind_pgbouncer_it_prepares_nothing_and_outlasts_the_end_of_its_connection(tmp_path, mode):
    end_others = text(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
        " WHERE datname = current_database() AND pid <> pg_backend_pid()"
    )
    prepared = table("pg_prepared_statements", column("name"))

    async def run(direct, pooled):
        poller, answers, loop = work_poller.WorkPoller(pooled), asyncio.Queue(), asyncio.get_running_loop()
        poller.watch(counters.c.last, counters.c.name == "a")
        poller.watch(prepared.c.name)
        poller._wake = lambda row: loop.call_soon_threadsafe(answers.put_nowait, tuple(row))
        polling = asyncio.create_task(poller.run())
        async with asyncio.timeout(WITHIN_S):
            # The driver would prepare the sixth.
            assert [await answers.get() for _ in range(8)] == [(False, False)] * 8
            with direct.begin() as connection:
                connection.execute(end_others)
                connection.execute(insert(counters).values(name="a", last=1))
            while await answers.get() != (True, False):  # a failure wakes both
                assert not polling.done()
        polling.cancel()

    with (
        migrated_database("postgresql", tmp_path, BILLING_DATABASE) as direct,
        behind_pgbouncer(direct.url.render_as_string(hide_password=False), mode) as url,
    ):
        pooled = open_engine(url, BILLING_DATABASE)
        asyncio.run(run(direct, pooled))
        pooled.dispose()
