"""Publishes staff's changes to targets, maintenance and terms. A request is answered once every Kafka replica
has its event.

There is no outbox, so a client that gets no response must repeat its request. Requests run one at a time, and
each first sees everything on the topic, so an event that has already arrived is not published again.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AbstractAsyncContextManager, nullcontext
from hashlib import sha256

from aiokafka.errors import KafkaError
from fastapi import params
from faststream.kafka import KafkaBroker
from msgspec import Struct

from garant.client.author import current_author
from garant.errors import InvalidRequest, OperatorError, Unavailable
from garant.events import TermsPublished
from garant.events.codec import Undecodable, decode_as, encode
from garant.events.origin import ORIGIN, Origin
from shared.clock import Clock
from shared.kafka.cloudevents import AUTHOR, event_headers
from shared.kafka.permissions import explain_error
from shared.kafka.publish import send_record, service_broker
from shared.settings import KafkaSettings
from shared.topics import TOPIC_OF, Topic, key_of

_TIMEOUT_S = 8.0
_TURNS = 400
"""How many times to poll, 20 ms apart, for an event to be applied. Polls are counted instead of seconds,
because a deadline could pass while the machine is stalled and the consumer cannot run."""
STATUS_SOURCE = "/garant/status"


async def until_applied(is_applied: Callable[[], bool], turns: int = _TURNS) -> bool:
    """Polls until `is_applied` says that this instance has processed a change, so that the next request sees
    the change. Returns False if it gives up after `turns` polls."""
    for _ in range(turns):
        if is_applied():
            return True
        await asyncio.sleep(0.02)
    return False


async def confirm_applied(is_applied: Callable[[], bool]) -> None:
    """Like `until_applied`, but raises Unavailable on timeout. Use it if the response needs the change."""
    if not await until_applied(is_applied):
        raise Unavailable(
            "Kafka accepted the change, but the status service has not processed it yet. "
            "Check back in a moment. It is also safe to send it again."
        )


class EventPublisher:
    """Publishes events to Kafka. It connects on first use and again after a failure, and must be used only on
    the event loop. A request must hold the lock `take_turn(topic)` while it decides what to publish."""

    def __init__(
        self,
        kafka: KafkaSettings,
        clock: Clock,
        take_turn: Callable[[Topic], AbstractAsyncContextManager[object]] = lambda _: nullcontext(),
    ) -> None:
        self._kafka, self._clock = kafka, clock
        self.take_turn = take_turn
        self._broker: KafkaBroker | None = None
        self._connecting = asyncio.Lock()

    def in_turn(self, topic: Topic) -> list[params.Depends]:
        """Returns the FastAPI dependencies that make a route hold the lock `take_turn(topic)`."""

        async def turn() -> AsyncIterator[None]:
            async with self.take_turn(topic):
                yield

        return [params.Depends(turn)]

    async def publish(self, event: Struct) -> None:
        """Publishes `event` on its topic. Raises Unavailable if Kafka fails. Raises InvalidRequest for an
        undecodable event, because on a compacted topic it would replace the last good record."""
        data, headers = encode(event), {}
        try:
            decode_as(type(event), data)
        except Undecodable as error:
            raise InvalidRequest(f"the change cannot be saved: {error}") from None
        if isinstance(event, TermsPublished):
            # An attempt that timed out may still arrive after the next one. The duplicate would be judged
            # again, perhaps on another day. With the same origin header, the journal drops it instead.
            headers[ORIGIN] = str(Origin(f"status.terms.{sha256(data).hexdigest()[:32]}", 0, 0))
        await self.send(TOPIC_OF[type(event)], key_of(event), data, type(event).__name__, headers)

    async def publish_removal(self, topic: Topic, key: str, author: str) -> None:
        """Publishes a tombstone (a record without a value) for `key`, with `author` in a header. Raises
        Unavailable if Kafka fails."""
        type_name = f"{topic.records[0].__name__}Removed"
        await self.send(topic, key.encode(), None, type_name, {AUTHOR: author})

    async def send(
        self,
        topic: Topic,
        key: bytes | None,
        data: bytes | None,
        type_name: str,
        more_headers: Mapping[str, str] | None = None,
    ) -> None:
        """Publishes a record, which has no value if `data` is None. Raises Unavailable if Kafka fails."""
        now = self._clock()
        headers = event_headers(
            data if data is not None else b"%b %d" % (key or b"", now),
            type_name=type_name,
            source=STATUS_SOURCE,
            time_ms=now,
            author=current_author(),
        )
        headers.update(more_headers or {})
        try:
            async with asyncio.timeout(_TIMEOUT_S):
                broker = await self._connect()
                name = self._kafka.topic(topic)
                await (await send_record(broker, name, data or b"", key=key, headers=headers))
        except (KafkaError, OperatorError, OSError, TimeoutError) as error:
            await self.close()
            why = str(explain_error(self._kafka, error)) or "no answer"
            raise Unavailable(
                f"Kafka did not take it ({why}). Send it again: should it have arrived all the same, nothing "
                "happens twice."
            ) from error

    async def _connect(self) -> KafkaBroker:
        async with self._connecting:
            if self._broker is None:
                broker = service_broker(self._kafka, "status")
                try:
                    await broker.start()
                except BaseException:
                    await broker.stop()
                    raise
                self._broker = broker
            return self._broker

    async def close(self) -> None:
        broker, self._broker = self._broker, None
        if broker is not None:
            try:
                async with asyncio.timeout(_TIMEOUT_S):
                    await broker.stop()
            except KafkaError, OSError, TimeoutError:
                return  # the connection is already gone


def request_author() -> str:
    """Returns the author of the current request, or "api" if the caller named nobody."""
    return current_author() or "api"
