"""From checks to Kafka: in order, over the disk while the broker is away."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

from services.probe.results.outbox import Outbox
from services.probe.results.spool import Spool
from tests.kit.waiting import until


class Broker:
    """A broker that the test switches on and off with `there`."""

    def __init__(self, there: bool = True) -> None:
        self.received: list[bytes] = []
        self.there = there
        self.hanging: asyncio.Event | None = None

    async def send(self, records: Sequence[bytes]) -> None:
        if self.hanging is not None:
            await self.hanging.wait()
        if not self.there:
            raise ConnectionRefusedError
        self.received += records


def spool(home: Path) -> Spool:
    return Spool(home, max_bytes=1 << 20, max_age_s=1e9)


def records(first: int, last: int) -> list[bytes]:
    return [b"1 %d" % number for number in range(first, last)]


def put(outbox: Outbox, wanted: list[bytes]) -> None:
    for record in wanted:
        outbox.put(record)


@asynccontextmanager
async def delivering(outbox: Outbox) -> AsyncIterator[Outbox]:
    """Runs the outbox, and stops it at the end of the block."""
    running = asyncio.create_task(outbox.run())
    yield outbox
    outbox.stop()
    async with asyncio.timeout(60):
        await running


async def test_while_the_broker_answers_nothing_touches_the_disk(tmp_path: Path) -> None:
    broker = Broker()
    async with delivering(Outbox(broker.send, spool(tmp_path), group=10)) as outbox:
        put(outbox, records(0, 35))
        await until(lambda: outbox.delivered == 35)
    assert broker.received == records(0, 35)
    assert outbox.spool.bytes_on_disk == 0


async def test_results_of_an_outage_arrive_in_order_before_later_ones(tmp_path: Path) -> None:
    broker = Broker(there=False)
    async with delivering(Outbox(broker.send, spool(tmp_path), group=10, retry_s=0.05)) as outbox:
        put(outbox, records(0, 15))
        await until(lambda: outbox.away and len(outbox.spool) == 15)
        put(outbox, records(15, 40))
        broker.there = True
        await until(lambda: outbox.delivered == 40)
        put(outbox, records(40, 50))
        await until(lambda: outbox.delivered == 50)
        assert not outbox.away
    assert broker.received == records(0, 50)


async def test_a_group_that_hangs_is_on_disk_after_a_second_and_what_follows_is_behind_it(
    tmp_path: Path,
) -> None:
    broker = Broker()
    broker.hanging = asyncio.Event()
    async with delivering(Outbox(broker.send, spool(tmp_path))) as outbox:
        put(outbox, records(0, 5))
        await asyncio.sleep(0.1)
        put(outbox, records(5, 9))
        await until(lambda: len(outbox.spool) == 9)
        survivor = spool(tmp_path)  # what a new agent would find if this one were killed now
        assert survivor.peek(100) == records(0, 9)
        broker.hanging.set()
        await until(lambda: outbox.delivered == 9)
    assert broker.received == records(0, 9)


async def test_a_broker_lost_while_the_disk_is_read_is_away_after_a_second(tmp_path: Path) -> None:
    waiting = spool(tmp_path)
    waiting.append(records(0, 5))
    broker = Broker()
    broker.hanging = asyncio.Event()
    async with delivering(Outbox(broker.send, waiting)) as outbox:
        loop = asyncio.get_running_loop()
        started = loop.time()
        await asyncio.sleep(0.5)
        assert not outbox.away or loop.time() - started >= 1, "half a second is no outage"
        await until(lambda: outbox.away)
        broker.hanging.set()
        await until(lambda: outbox.delivered == 5)
        assert not outbox.away


async def test_stopped_while_the_broker_is_away_everything_is_on_disk(tmp_path: Path) -> None:
    async with delivering(Outbox(Broker(there=False).send, spool(tmp_path))) as outbox:
        put(outbox, records(0, 5))
        await asyncio.sleep(0.1)
        put(outbox, records(5, 8))
    broker = Broker()
    async with delivering(Outbox(broker.send, spool(tmp_path))) as again:
        again.put(b"1 8")
        await until(lambda: again.delivered == 9)
    assert broker.received == records(0, 9)


async def test_stopped_while_a_group_hangs_it_is_on_disk(tmp_path: Path) -> None:
    broker = Broker()
    broker.hanging = asyncio.Event()
    async with delivering(Outbox(broker.send, spool(tmp_path))) as outbox:
        put(outbox, records(0, 5))
        await asyncio.sleep(0.1)
    assert spool(tmp_path).peek(100) == records(0, 5)


async def test_memory_is_bounded_and_what_is_dropped_is_counted(tmp_path: Path) -> None:
    outbox = Outbox(Broker().send, spool(tmp_path), max_fresh=10)
    put(outbox, records(0, 25))
    assert (outbox.overflowed, outbox.waiting) == (15, 10)


async def test_results_are_counted_and_not_the_records_that_hold_them(tmp_path: Path) -> None:
    broker = Broker(there=False)
    async with delivering(Outbox(broker.send, spool(tmp_path), group=10, retry_s=0.05)) as outbox:
        many = [b"%d %d" % (results, number) for number, results in enumerate((3, 50, 6, 4, 1))]
        put(outbox, many)
        await until(lambda: len(outbox.spool) == 64)
        assert (outbox.waiting, len(spool(tmp_path))) == (64, 64)
        broker.there = True
        await until(lambda: outbox.delivered == 64)
        assert outbox.waiting == 0
    assert broker.received == many
