"""Records in the activity log what commands and other producers publish on `uptime.changes`.

It has its own Kafka consumer, because the status page's consumer must not wait for the database.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from sqlalchemy import Engine, delete

from services.status.history.topic_follower import Records, TopicFollower, TopicReplaced
from services.status.runtime.cancellation import heed_cancellation
from services.status.tables import activity, positions
from shared.activity.published import find_published
from shared.database import Clock, insert_missing, read_transaction, write_transaction
from shared.database.consumer_offsets import advance_offsets, read_offsets
from shared.settings import KafkaSettings
from shared.topics import UPTIME_CHANGES

_RETRY_S = 5.0


async def record_published(
    engine: Engine, kafka: KafkaSettings, clock: Clock, beat: Callable[[], None]
) -> None:
    """Copies events from `uptime.changes` to the activity log until cancelled. Raises DBAPIError and
    TopicReplaced. After TopicReplaced, the caller must run it again."""
    waiting: list[dict[str, Any]] = []

    def note(records: Records) -> None:
        waiting.extend(find_published(record for _, record in records))

    stored = await asyncio.to_thread(_read_positions, engine)
    reached, follower = dict(stored), TopicFollower(kafka, "garant-status-activity", (UPTIME_CHANGES,), clock)
    following = asyncio.create_task(
        heed_cancellation(follower.run(reached, note, lambda: None, _RETRY_S, check_every_s=30))
    )
    try:
        while not following.done():
            beat()
            await asyncio.sleep(1)
            if reached != stored:
                rows, waiting, stored = waiting, [], dict(reached)
                await asyncio.to_thread(_store, engine, rows, stored)
        following.result()
    except TopicReplaced:
        await asyncio.to_thread(_forget_positions, engine)
        raise
    finally:
        following.cancel()
        await asyncio.wait([following])


def _read_positions(engine: Engine) -> dict[str, int]:
    with read_transaction(engine) as connection:
        return {name: last + 1 for name, last in read_offsets(connection, positions).items()}


def _store(engine: Engine, rows: list[dict[str, Any]], reached: dict[str, int]) -> None:
    with write_transaction(engine) as connection:
        advance_offsets(connection, positions, {name: offset - 1 for name, offset in reached.items()})
        insert_missing(connection, activity, rows)


def _forget_positions(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        connection.execute(delete(positions))
