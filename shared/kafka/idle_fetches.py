"""Lets an idle consumer long-poll the broker for ten seconds, instead of asking every second.

The broker answers as soon as a record arrives. A waiting fetch blocks its connection, so a long fetch gets
its own. The client also sends that broker no other fetch meanwhile. So a long fetch must cover all partitions
of the consumer, and a seek must cancel it.
"""

from __future__ import annotations

import asyncio
from typing import Any, cast

from aiokafka import AIOKafkaConsumer
from aiokafka.protocol.fetch import FetchRequest

_SHORTEST_MS, LONG_WAIT_MS = 500, 10_000
"""Idle fetches that wait at least `_SHORTEST_MS` are extended to `LONG_WAIT_MS`. A consumer with a shorter
wait is reading a range or a backlog, and is left alone."""
_OWN_CONNECTION = 2
"""The connection group for long fetches. aiokafka itself uses groups 0 and 1."""


class _BusyBrokers(set[int]):
    """The brokers for which aiokafka's `fetcher` has a task running. Removing a broker wakes the fetcher.
    This fixes a race: a broker leaves the set a moment after its task has ended. In that moment the fetcher
    could see the broker as busy, and then sleep until its timeout of ten seconds."""

    def __init__(self, fetcher: Any) -> None:
        super().__init__(fetcher._in_flight)
        self._owner = fetcher

    def discard(self, broker: object) -> None:
        super().discard(broker)
        self._owner._notify(self._owner._wait_consume_future)


def lengthen_idle_fetches(consumer: AIOKafkaConsumer) -> None:
    """Patches a started `consumer` to long-poll for `LONG_WAIT_MS` while it receives no new records."""
    client, fetcher = consumer._client, cast("Any", consumer._fetcher)
    send, seek_to = client.send, fetcher.seek_to
    previous: set[object] = set()
    waiting: asyncio.Task[Any] | None = None

    async def send_or_wait(node: int, request: Any, **options: Any) -> Any:
        nonlocal previous, waiting
        if not isinstance(request, FetchRequest) or request._max_wait_ms < _SHORTEST_MS:
            return await send(node, request, **options)
        before, previous = previous, {(topic, start) for topic, starts in request.topics for start in starts}
        if before != previous or len(previous) < len(consumer.assignment()):
            return await send(node, request, **options)
        request._max_wait_ms, waiting = LONG_WAIT_MS, asyncio.current_task()
        try:
            return await send(node, request, group=_OWN_CONNECTION)
        except asyncio.CancelledError:
            if connection := client._conns.get((node, _OWN_CONNECTION)):
                connection.close()
            raise
        finally:
            waiting = None

    def cancel_and_seek(partition: Any, offset: int) -> None:
        previous.clear()
        if waiting is not None:
            waiting.cancel()
        seek_to(partition, offset)

    client.send, fetcher.seek_to, fetcher._in_flight = send_or_wait, cancel_and_seek, _BusyBrokers(fetcher)
