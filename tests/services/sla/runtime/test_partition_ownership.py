"""Taking over a partition: records are applied from where the restored state ends."""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from functools import partial
from types import SimpleNamespace
from typing import Any, NamedTuple
from unittest.mock import AsyncMock

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from kafka import KafkaAdminClient
from kafka.admin import NewTopic

from services.sla.runtime.partition_ownership import PartitionOwnership
from services.sla.runtime.state_store import StateStore
from shared.kafka.publish import service_broker
from shared.kafka.security import blocking_arguments
from shared.kafka.topic_reader import RecordsMissing, check_next_offsets
from shared.settings import KafkaSettings
from shared.topics import SLA_STATE, TICKET_EVENTS
from tests.kit.waiting import until

GROUP = "ownership"
RECORDS_TOPIC = TICKET_EVENTS
COMMITTED, RECORDS = 40, 60


class Position(NamedTuple):
    """A state that is nothing but a position."""

    position: int


class ExampleWorker:
    """Notes the offsets that it applies, seven at a time. Nothing is ever saved."""

    def __init__(self, settings: KafkaSettings) -> None:
        self.applied: list[int] = []
        self.broker = service_broker(settings, "sla")
        self.ownership = PartitionOwnership[Position](
            self,
            GROUP,
            self.broker,
            settings,
            RECORDS_TOPIC,
            partial(StateStore, settings, SLA_STATE, 1),
            3_600,
        )

    async def apply(self, waiting: deque[Any]) -> bool:
        self.applied += [waiting.popleft().offset for _ in range(min(7, len(waiting)))]
        return bool(waiting)

    async def restore(self, number: int, store: StateStore) -> Position:
        del number, store
        await asyncio.sleep(0.5)  # the client fetches from the group's offset meanwhile
        return Position(-1)

    async def save(self, partition: Position, store: StateStore) -> None:
        raise NotImplementedError

    async def work_between_batches(self) -> None:
        """There is none."""

    async def suspend(self) -> None:
        """Nothing else is written."""


async def test_a_partition_is_read_from_its_restored_state_on_not_from_the_groups_offset(
    kafka_settings: KafkaSettings,
) -> None:
    """An unusable state begins at 0. What the client fetches meanwhile from offset 40 must not be applied."""
    partition = TopicPartition(kafka_settings.topic(RECORDS_TOPIC), 0)
    admin = KafkaAdminClient(**blocking_arguments(kafka_settings))
    admin.create_topics([NewTopic(partition.topic, 1, 1)])
    admin.close()
    producer = AIOKafkaProducer(bootstrap_servers=kafka_settings.bootstrap, linger_ms=50)
    await producer.start()
    await asyncio.gather(
        *[await producer.send(partition.topic, b"%d" % number, partition=0) for number in range(RECORDS)]
    )
    await producer.stop()
    consumer = AIOKafkaConsumer(
        bootstrap_servers=kafka_settings.bootstrap, group_id=kafka_settings.group(GROUP)
    )
    await consumer.start()
    consumer.assign([partition])
    await consumer.commit({partition: COMMITTED})
    # On a topic that was created again, the next records would have offsets that count as applied.
    await check_next_offsets(consumer, {partition: RECORDS})
    with pytest.raises(RecordsMissing, match=f"ends at offset {RECORDS}"):
        await check_next_offsets(consumer, {partition: RECORDS + 1})
    await consumer.stop()

    worker = ExampleWorker(kafka_settings)
    await worker.broker.start()
    await until(lambda: RECORDS - 1 in worker.applied)
    await worker.broker.stop()
    assert worker.applied == list(range(RECORDS))


async def test_the_rest_of_a_batch_is_dropped_once_partitions_have_changed_hands(
    kafka_settings: KafkaSettings,
) -> None:
    """The new owner, even if it is the same instance, fetches it again after the state that it restores."""
    worker = ExampleWorker(kafka_settings)
    apply = worker.apply

    async def apply_and_lose(waiting: deque[Any]) -> bool:
        more = await apply(waiting)
        worker.ownership.epoch += len(worker.applied) == 14
        return more

    worker.apply = apply_and_lose  # type: ignore[method-assign]
    batch: Any = tuple(SimpleNamespace(offset=offset) for offset in range(30))
    await worker.ownership.handle_batch(batch)
    assert worker.applied == list(range(14))


async def test_an_unchanged_partition_is_saved_once_more_on_request(kafka_settings, monkeypatch):
    worker, saved = ExampleWorker(kafka_settings), AsyncMock()
    ownership, worker.save = worker.ownership, saved
    ownership.partitions[0] = ownership._stores[0] = Position(5)
    ownership.check_membership = AsyncMock()
    monkeypatch.setattr("services.sla.runtime.partition_ownership.commit_offsets", AsyncMock())
    await ownership._save_changed()
    assert saved.await_count == 0
    ownership.save_again([0, 1])
    await ownership._save_changed()
    await ownership._save_changed()
    assert saved.await_count == 1


async def test_health_checks_and_heartbeats_are_answered_while_one_entry_is_applied(
    kafka_settings: KafkaSettings,
) -> None:
    answered = threading.Event()
    asyncio.get_running_loop().call_later(0.01, answered.set)
    assert await ExampleWorker(kafka_settings).ownership.run_in_thread(lambda: answered.wait(60))
