"""Keeps the replica of the SLA projection up to date: from the latest checkpoints, then the journal.

This runs in its own thread, because one entry can close thousands of months. A failure does not affect the
public page: the replica reports why it cannot answer, and starts again.
"""

from __future__ import annotations

import asyncio
import gc
import threading
from contextvars import copy_context

import structlog
from aiokafka import TopicPartition
from aiokafka.errors import KafkaError

from garant.errors import OperatorError
from services.audit.replay.replica import JournalReplica
from services.sla.checkpoints.saved_facts import SavedPartition, read_saved_partitions
from shared.clock import Clock
from shared.kafka.blocking_reader import to_record
from shared.kafka.permissions import permission_missing
from shared.kafka.reconnect import Reconnector
from shared.kafka.topic_follower import Records, TopicFollower, TopicReplaced
from shared.kafka.topic_reader import follow_partitions, list_partitions
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, SLA_STATE

log = structlog.get_logger()

_CLIENT = "garant-status-figures"
_RETRY_S = 1.0
_CHECK_EVERY_S = 5.0
_AFTER_FAILURE_S = 60.0
_STOP_S = 2.0


async def follow_journal(replica: JournalReplica, kafka: KafkaSettings, clock: Clock) -> None:
    """Applies the journal to the replica in a separate thread, until the task is cancelled."""
    stop = threading.Event()

    async def follow_until_stopped() -> None:
        following = asyncio.create_task(_follow(replica, kafka, clock))
        await asyncio.to_thread(stop.wait)
        following.cancel()
        await asyncio.wait({following})

    arguments = asyncio.run, follow_until_stopped()
    thread = threading.Thread(target=copy_context().run, args=arguments, name="replica", daemon=True)
    thread.start()
    try:
        await asyncio.Future()
    finally:
        stop.set()
        await asyncio.to_thread(thread.join, _STOP_S)


async def _follow(replica: JournalReplica, kafka: KafkaSettings, clock: Clock) -> None:
    while True:
        try:
            await _wait_for_kafka(replica, kafka)
            await _apply_journal(replica, await asyncio.to_thread(read_checkpoints, kafka), kafka, clock)
        except TopicReplaced as error:
            replica.problem = "the journal was replaced, and is being read again"
            log.warning("status.figures.journal-replaced", why=str(error))
        except Exception as error:
            replica.problem = f"the journal cannot be applied ({type(error).__name__}); see the service's log"
            log.error("status.figures.failed", error=str(error), exc_info=error)
            await asyncio.sleep(_AFTER_FAILURE_S)


async def _wait_for_kafka(replica: JournalReplica, kafka: KafkaSettings) -> None:
    async def find_partitions() -> list[TopicPartition]:
        async with follow_partitions(kafka, _CLIENT) as reader:
            return await list_partitions(reader.consumer, [kafka.topic(SLA_STATE)])

    def note_problem(_why: str) -> None:
        replica.problem = f"Kafka at {kafka.bootstrap} does not answer"

    partitions = await Reconnector(kafka, _RETRY_S, note_problem).run(find_partitions)
    replica.problem = "the journal is still being read"
    if not partitions and kafka.secured:  # the broker does not show topics that we may not read
        why = str(permission_missing(kafka, f"read {kafka.topic(SLA_STATE)}, or there is no such topic"))
        log.warning("status.figures.no-checkpoints", why=why, next="reads the whole journal")


def read_checkpoints(kafka: KafkaSettings) -> list[SavedPartition]:
    """The latest checkpoint of each partition that has one, or [] if they cannot be read. Replaying the whole
    journal then gives the same result, only more slowly."""
    try:
        return read_saved_partitions(kafka)
    except (KafkaError, OperatorError, OSError) as error:
        log.warning("status.figures.no-checkpoints", why=str(error), next="reads the whole journal")
        return []


async def _apply_journal(
    replica: JournalReplica, saved: list[SavedPartition], kafka: KafkaSettings, clock: Clock
) -> None:
    replica.restart(saved)
    if replica.generation > 1:
        # Otherwise the old projections, which have reference cycles, are never freed: see
        # `short_collections`.
        gc.unfreeze()
    follower = TopicFollower(kafka, _CLIENT, (JOURNAL,), clock)

    def apply(records: Records) -> None:
        for _, record in records:
            replica.apply(record.partition, record.offset, record.value or b"", to_record(record))

    def note_progress() -> None:
        # Without Kafka, a target's last state would seem to continue, and wrongly use up budgets.
        behind = None if follower.caught_up else "the journal is still being read"
        replica.problem = follower.problem or behind

    positions = {f"{JOURNAL.name}/{one.history.partition}": one.history.position + 1 for one in saved}
    await follower.run(positions, apply, note_progress, _RETRY_S, _CHECK_EVERY_S)
