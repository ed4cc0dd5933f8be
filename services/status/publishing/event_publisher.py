"""Publishes what staff state about targets, maintenance and terms. A request is answered once every replica
has its event.

There is no outbox: whoever got no answer sends the request again. Requests take turns, and each decides from
all that is on the topic by then, so that what has arrived is not published a second time.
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
"""How often it is asked whether something is applied, each time after 20 ms. Seconds would not do: after a
standstill of the machine the consumer has had no turn yet."""
_SOURCE = "/garant/status"


async def until_applied(is_applied: Callable[[], bool], turns: int = _TURNS) -> bool:
    """Waits until this instance has what was published or stored, so that the next request sees it. Returns
    whether it has."""
    for _ in range(turns):
        if is_applied():
            return True
        await asyncio.sleep(0.02)
    return False


async def confirm_applied(is_applied: Callable[[], bool]) -> None:
    """The same for an answer that is made from what was published. Raises Unavailable."""
    if not await until_applied(is_applied):
        raise Unavailable(
            "Kafka accepted the change, but the status service has not processed it yet. "
            "Check back in a moment. It is also safe to send it again."
        )


class EventPublisher:
    """It connects when there is something to publish, and anew after a failure. For the event loop only.

    A request that decides what to publish on a topic does so within `take_turn(topic)`."""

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
        """The dependencies of a route that runs within `take_turn(topic)`."""

        async def turn() -> AsyncIterator[None]:
            async with self.take_turn(topic):
                yield

        return [params.Depends(turn)]

    async def publish(self, event: Struct) -> None:
        """Publishes `event` on its topic. Raises Unavailable, and InvalidRequest for an event that readers
        would reject: on a compacted topic, such a record would replace the last good one."""
        data, headers = encode(event), {}
        try:
            decode_as(type(event), data)
        except Undecodable as error:
            raise InvalidRequest(f"the change cannot be saved: {error}") from None
        if isinstance(event, TermsPublished):
            # An attempt that timed out may still arrive after the next one. A second copy would be judged
            # again, on another day perhaps; with the same origin the journal drops it.
            headers[ORIGIN] = str(Origin(f"status.terms.{sha256(data).hexdigest()[:32]}", 0, 0))
        await self._send(TOPIC_OF[type(event)], key_of(event), data, type(event).__name__, headers)

    async def publish_removal(self, topic: Topic, key: str, author: str) -> None:
        """Publishes a record without a value, which removes what `key` names. Its header `author` says who
        did it. Raises Unavailable."""
        type_name = f"{topic.records[0].__name__}Removed"
        await self._send(topic, key.encode(), None, type_name, {AUTHOR: author})

    async def _send(
        self,
        topic: Topic,
        key: bytes | None,
        data: bytes | None,
        type_name: str,
        more_headers: Mapping[str, str] | None = None,
    ) -> None:
        now = self._clock()
        headers = event_headers(
            data if data is not None else b"%b %d" % (key or b"", now),
            type_name=type_name,
            source=_SOURCE,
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
        """Closes the connection."""
        broker, self._broker = self._broker, None
        if broker is not None:
            try:
                async with asyncio.timeout(_TIMEOUT_S):
                    await broker.stop()
            except (KafkaError, OSError, TimeoutError):
                return  # it is gone already
