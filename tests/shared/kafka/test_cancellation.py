"""A task that is cancelled ends, at whichever step of the event loop that happens."""

from __future__ import annotations

import ast
import asyncio
import re
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, suppress
from itertools import count

import pytest
from aiokafka import TopicPartition
from aiokafka.errors import KafkaError
from aiokafka.producer.sender import Sender

from services.status.runtime.cancellation import heed_cancellation
from shared.kafka.connection import KafkaConnection
from shared.kafka.publish import service_broker
from shared.kafka.topic_reader import follow_partitions
from shared.settings import KafkaSettings
from shared.topics import REJECTED
from tests.kit.source_files import Source, read_product
from tests.kit.waiting import until

ENDS_WITHIN_S = 30


async def take_steps(steps: int) -> None:
    for _ in range(steps):
        await asyncio.sleep(0)


async def find_lost_cancellations(work: Callable[[asyncio.Event], Awaitable[None]]) -> list[int]:
    """Cancels `work` at each step from the one in which it sets its event to its end. Returns the steps at
    which it did not end as cancelled."""
    lost = []
    for step in count():
        begun = asyncio.Event()
        task = asyncio.ensure_future(work(begun))
        await asyncio.wait_for(begun.wait(), ENDS_WITHIN_S)
        await take_steps(step)
        if not task.cancel():
            break
        assert (await asyncio.wait({task}, timeout=ENDS_WITHIN_S))[0], f"hangs at step {step}"
        if not task.cancelled():
            lost.append(step)
    task.exception()
    assert step > 0, "it was never cancelled"
    return lost


@asynccontextmanager
async def leaving_no_task() -> AsyncIterator[None]:
    before = asyncio.all_tasks()
    yield
    await until(lambda: asyncio.all_tasks() <= before, ENDS_WITHIN_S)


@pytest.mark.smoke
async def test_no_cancellation_is_lost_while_a_client_stops(topics: KafkaSettings) -> None:
    partition = TopicPartition(topics.topic(REJECTED), 0)

    async def read(stopping: asyncio.Event) -> None:
        async with follow_partitions(topics, "test", {partition: 0}, fetch_max_wait_ms=20) as reader:
            await reader.fetch(10)
            stopping.set()

    async def publish(stopping: asyncio.Event) -> None:
        async with service_broker(topics, "test"):  # a producer and an admin client
            await asyncio.sleep(0)
            stopping.set()

    async with leaving_no_task():
        assert [await find_lost_cancellations(one) for one in (read, publish)] == [[], []]


@pytest.mark.smoke
async def test_a_producer_that_is_cancelled_while_it_starts_is_stopped(
    topics: KafkaSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    connected = asyncio.Event()

    async def wait_for_id(_sender: Sender) -> None:
        connected.set()
        await asyncio.Future()

    monkeypatch.setattr(Sender, "_maybe_wait_for_pid", wait_for_id)
    async with leaving_no_task():
        broker = service_broker(topics, "test")
        starting = asyncio.create_task(broker.start())
        await asyncio.wait_for(connected.wait(), ENDS_WITHIN_S)
        assert starting.cancel()
        await asyncio.wait({starting})
        await broker.stop()


@pytest.mark.smoke
async def test_a_consumer_stops_at_each_step_of_a_new_assignment(topics: KafkaSettings) -> None:
    starts = {TopicPartition(topics.topic(REJECTED), 0): 0}

    async def read(steps: int) -> None:
        async with follow_partitions(topics, "test", starts) as reader:
            await until(lambda: reader.consumer._fetcher._pending_tasks)
            reader.assign(starts)
            await take_steps(steps)

    async with leaving_no_task():
        for steps in range(5):
            ended, _ = await asyncio.wait({asyncio.create_task(read(steps))}, timeout=ENDS_WITHIN_S)
            assert [task.result() for task in ended] == [None], f"hangs after {steps} steps"


@pytest.mark.smoke
async def test_an_error_in_stopping_does_not_replace_a_cancellation(topics: KafkaSettings) -> None:
    """A loop would take the error for a reason to connect again."""
    broken = asyncio.Event()

    async def read() -> None:
        async with follow_partitions(topics, "test") as reader:
            reader.consumer._fetcher._get_actions_per_node = None
            reader.assign({TopicPartition(topics.topic(REJECTED), 0): 0})
            with pytest.raises(KafkaError):
                await reader.consumer._fetcher.error_future
            broken.set()
            await asyncio.Future()

    async with leaving_no_task():
        task = asyncio.create_task(read())
        await asyncio.wait_for(broken.wait(), ENDS_WITHIN_S)
        task.cancel()
        await asyncio.wait({task})
        assert task.cancelled()


async def test_a_cancellation_outweighs_a_failure_in_the_same_moment() -> None:
    async def fail() -> None:
        await take_steps(3)
        raise KafkaError

    async def run_group() -> None:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(fail())
            tasks.create_task(asyncio.Event().wait())

    async def work(begun: asyncio.Event) -> None:
        begun.set()
        await heed_cancellation(run_group())

    async with leaving_no_task():
        assert await find_lost_cancellations(work) == []
        with pytest.raises(ExceptionGroup) as raised:
            await work(asyncio.Event())
        assert raised.group_contains(KafkaError, depth=1)


def test_nothing_goes_on_waiting_for_a_broker_that_is_away() -> None:
    """The process would wait for a thread that did, as this test does."""

    async def start_and_stop(settings: KafkaSettings) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(0.1):
                await KafkaConnection(settings, "support").run()
        async with asyncio.timeout(ENDS_WITHIN_S):
            await asyncio.get_running_loop().shutdown_default_executor()

    with socket.socket() as refusing, asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        refusing.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{refusing.getsockname()[1]}"
        runner.run(start_and_stop(KafkaSettings(bootstrap=address, wait_s=ENDS_WITHIN_S + 2)))


def find_swallowers(source: Source) -> Iterator[str]:
    """Whatever catches a cancellation without raising it."""

    def catches(node: ast.AST | None) -> bool:
        return node is None or bool(re.search(r"(CancelledError|BaseException)\b", ast.unparse(node)))

    for function in source.nodes(ast.AsyncFunctionDef):
        for node in ast.walk(function):
            if isinstance(node, ast.ExceptHandler) and catches(node.type):
                if ast.unparse(node.body[-1]) != "raise":
                    yield f"except in {function.name}"
            elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith("suppress") and catches(node):
                yield f"suppress in {function.name}"


@pytest.mark.slow
def test_no_code_can_swallow_a_cancellation() -> None:
    """End such a handler with `raise`."""
    for offender in (
        "with suppress(asyncio.CancelledError): await g()",
        "try: await g()\n except BaseException: pass",
    ):
        assert list(find_swallowers(Source("new.py", f"import asyncio\nasync def f():\n {offender}")))
    assert [(source.path, found) for source in read_product() for found in find_swallowers(source)] == []
