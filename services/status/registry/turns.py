"""Serialises the requests that publish events, within an instance and across all that share the database.

Each request first checks whether its event was already published. That check is reliable only if the instance
has read the topic to its end, and nobody else publishes in between.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress

from sqlalchemy import Connection, Engine
from sqlalchemy.exc import DBAPIError

from garant.errors import Unavailable
from services.status.page.history.consumer import EventConsumer
from shared.database import lock_name
from shared.topics import Topic

_WAIT_S = 20
"""How long to wait for the lock. This outlasts a lock holder that is waiting for an unresponsive Kafka."""
_BUSY = "Another request is still being published. Nothing was changed; send it again in a few seconds."


class PublishingTurns:
    """Lets one request at a time publish on a topic. While `database_away` returns True, the lock covers only
    this instance, because staff must be able to change targets without the database."""

    def __init__(self, consumer: EventConsumer, engine: Engine, database_away: Callable[[], bool]) -> None:
        self._consumer, self._engine, self._database_away = consumer, engine, database_away
        self._locks: dict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    @asynccontextmanager
    async def take(self, topic: Topic) -> AsyncIterator[None]:
        """Takes the lock for publishing on `topic`, then reads the topic to its end. Raises Unavailable."""
        self._consumer.check_caught_up(topic)
        async with self._locks[topic.name]:
            is_shared = self._engine.dialect.name == "postgresql" and not self._database_away()
            connection = await asyncio.to_thread(self._lock_others_out, topic) if is_shared else None
            try:
                await self._consumer.read_to_end(topic)
                yield
            finally:
                if connection is not None:
                    await asyncio.to_thread(_close, connection)

    def _lock_others_out(self, topic: Topic) -> Connection | None:
        """A connection that holds the topic's lock until closed, or None if the database is down."""
        connection = None
        try:
            connection = self._engine.connect()
            connection.exec_driver_sql(f"SET LOCAL lock_timeout = '{_WAIT_S}s'")
            lock_name(connection, f"publish/{topic.name}")
            return connection
        except DBAPIError as error:
            if connection is not None:
                _close(connection)
            if getattr(error.orig, "sqlstate", None) == "55P03":  # lock_not_available
                raise Unavailable(_BUSY) from None
            return None


def _close(connection: Connection) -> None:
    with suppress(DBAPIError):  # the database has gone, and the lock with it
        connection.close()
