"""One statement tells billing's tasks whether they have work."""

import asyncio

import pytest
from sqlalchemy import insert, text

from services.billing.runtime import work_poller
from services.billing.tables import counters
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import ON_BOTH
from tests.services.billing.kit.rounds import only_the_poller_wakes

__all__ = ["only_the_poller_wakes"]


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
