"""A service's connection to Kafka."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Any

from faststream.kafka import KafkaBroker

from shared.kafka.blocking_reader import BrokerUnreachable
from shared.kafka.permissions import ACCESS, PERMISSION_ERRORS, explain_error
from shared.kafka.publish import service_broker
from shared.kafka.security import watch_connection
from shared.kafka.topic_admin import ensure_topics
from shared.kafka.wait import reach_broker
from shared.settings import KafkaSettings


class KafkaConnection:
    """A service's connection to Kafka. The broker may be unreachable at any time, even at startup.

    `was_reached` says whether the broker has answered, and `connected` is set once consuming has started.
    `failed` gets the exception that ended consuming.
    """

    def __init__(self, kafka: KafkaSettings, service: str) -> None:
        # The client would log each failed attempt. We log only once that we are waiting.
        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)
        self.kafka, self.service = kafka, service
        self.broker: KafkaBroker = service_broker(kafka, service)
        self.was_reached, self.connected = False, asyncio.Event()
        self.failed: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    async def run(self, check: Callable[[], Awaitable[None]] | None = None) -> None:
        """Waits for the broker, runs the startup step `check`, and then consumes records until a consumer
        fails. Raises the exception of `check` or of that consumer."""
        await reach_broker(self.kafka)
        self.was_reached = True
        await asyncio.to_thread(ensure_topics, self.kafka, ACCESS[self.service])
        while check is not None:
            try:
                await check()
                break
            except BrokerUnreachable:  # it answered a moment ago, so it is only busy
                await asyncio.sleep(1)
                await reach_broker(self.kafka)
        await self.broker.start()
        self.connected.set()
        watching = asyncio.create_task(watch_connection(self.kafka))
        try:
            await self.failed
        except PERMISSION_ERRORS as error:
            raise explain_error(self.kafka, error) from error
        finally:
            watching.cancel()

    def problems(self, subscriber: Any) -> list[str]:
        """The reasons why `subscriber` is not consuming. The list is empty if it has partitions assigned."""
        if self.connected.is_set() and subscriber.consumer and subscriber.consumer.assignment():
            return []
        return ["no partitions yet: Kafka is away or another instance has all"]
