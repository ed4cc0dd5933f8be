"""Records in the activity log what commands and other producers publish on `uptime.changes`.
After a restore, it also records the service's own events there and on `terms.events` whose rows were lost.

It has its own Kafka consumer, because the status page's consumer must not wait for the database.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from sqlalchemy import Connection, Engine, delete

from services.status.runtime.cancellation import heed_cancellation
from services.status.runtime.event_publisher import STATUS_SOURCE
from services.status.tables import activity, counters, metadata, positions
from shared.activity.published import find_published
from shared.database import Clock, insert_missing, read_transaction, upsert_all, write_transaction
from shared.database.consumer_offsets import advance_offsets, read_offsets
from shared.database.outbox_restore import read_counter
from shared.kafka.topic_follower import Records, TopicFollower, TopicReplaced
from shared.restore.notes import note_restored
from shared.settings import KafkaSettings
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES

_RETRY_S = 5.0
_LOST_AFTER, _LOST_UNTIL = "activity.lost_after", "activity.lost_until"


def note_lost_activity(connection: Connection, now: int) -> None:
    """Records a restore at `now` (ms), and the time for which the activity log is filled from Kafka."""
    report = note_restored(connection, metadata, "status", now)
    times = {_LOST_AFTER: report.since, _LOST_UNTIL: report.restored_at}
    upsert_all(connection, counters, [{"name": name, "last": at} for name, at in times.items()])


async def record_published(
    engine: Engine, kafka: KafkaSettings, clock: Clock, beat: Callable[[], None]
) -> None:
    """Copies events from `uptime.changes` to the activity log until cancelled. Raises DBAPIError and
    TopicReplaced. After TopicReplaced, the caller must run it again."""
    waiting: list[dict[str, Any]] = []

    def note(records: Records) -> None:
        waiting.extend(find_published(record for topic, record in records if topic is UPTIME_CHANGES))
        own = (one for _, one in records if ("ce_source", STATUS_SOURCE.encode()) in one.headers)
        waiting.extend(find_published((one for one in own if one.timestamp in lost), STATUS_SOURCE))

    stored, lost = await asyncio.to_thread(_read_progress, engine)
    follower = TopicFollower(kafka, "garant-status-activity", (UPTIME_CHANGES, TERMS_EVENTS), clock)
    reached = dict(stored)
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


def _read_progress(engine: Engine) -> tuple[dict[str, int], range]:
    """Returns the next offset of each partition, and the time (ms) whose rows the last restore has lost."""
    with read_transaction(engine) as connection:
        after, until = (read_counter(connection, counters, name) for name in (_LOST_AFTER, _LOST_UNTIL))
        offsets = read_offsets(connection, positions)
    return {name: last + 1 for name, last in offsets.items()}, range(after + 1, until)


def _store(engine: Engine, rows: list[dict[str, Any]], reached: dict[str, int]) -> None:
    with write_transaction(engine) as connection:
        advance_offsets(connection, positions, {name: offset - 1 for name, offset in reached.items()})
        insert_missing(connection, activity, rows)


def _forget_positions(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        connection.execute(delete(positions))
