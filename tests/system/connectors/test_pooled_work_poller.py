"""Billing's poller behind a real PgBouncer."""

import asyncio

import pytest
from sqlalchemy import column, insert, table, text

from services.billing.runtime import work_poller
from services.billing.tables import BILLING_DATABASE, counters
from shared.database import open_engine
from tests.kit.databases import migrated_database
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.rounds import only_the_poller_wakes  # noqa: F401
from tests.system.connectors.pgbouncer import behind_pgbouncer

pytestmark = pytest.mark.needs("pgbouncer", "postgresql")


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
