"""Saved states on a real Kafka: restored completely or not at all, whatever happens to the topic."""

from __future__ import annotations

import asyncio
import zlib
from collections.abc import AsyncIterator, Callable, Iterator
from hashlib import sha256
from itertools import count

import pytest
from aiokafka import TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, RecordsToDelete
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.errors import PolicyViolationError
from faststream.kafka import KafkaBroker
from kafka import KafkaAdminClient
from kafka.admin import NewTopic
from msgspec.structs import replace

from services.sla.runtime.state_store import MANIFEST_KEY, StateStore
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import service_broker
from shared.kafka.security import blocking_arguments
from shared.settings import KafkaSettings
from shared.topics import UPTIME_STATE
from tests.kit.broker import new_prefix

PARTITIONS = 20
STATE, LATER = b"up " * 1_000, b"down"
_numbers = count()


@pytest.fixture(scope="module")
def states(kafka: str) -> Iterator[KafkaSettings]:
    """An installation with a topic of states only. Each test has a partition of its own."""
    settings = KafkaSettings(bootstrap=kafka, prefix=new_prefix())
    name = settings.topic(UPTIME_STATE)
    admin = KafkaAdminClient(**blocking_arguments(settings))
    admin.create_topics([NewTopic(name, PARTITIONS, 1, topic_configs={"cleanup.policy": "compact"})])
    yield settings
    admin.delete_topics([name])
    admin.close()


@pytest.fixture
async def broker(states: KafkaSettings) -> AsyncIterator[KafkaBroker]:
    broker = service_broker(states, "sla")
    await broker.start()
    yield broker
    await broker.stop()


class Partition:
    """A partition of its own."""

    def __init__(self, settings: KafkaSettings, broker: KafkaBroker) -> None:
        self.settings, self.broker, self.number = settings, broker, next(_numbers)

    def open(self, version: int = 1) -> StateStore:
        return StateStore(self.settings, UPTIME_STATE, version, self.number)

    async def save(self, store: StateStore, data: bytes, position: int = 7) -> None:
        await store.write_manifest(self.broker, await store.write_compressed(self.broker, data), position)

    async def restored(self, version: int = 1) -> tuple[bytes | None, int]:
        """What a new owner finds, and the position that it reaches."""
        store = self.open(version)
        return await store.restore(bytes), store.position

    async def append(self, key: bytes, value: bytes | None) -> None:
        """Appends a record as a mistake or another program could."""
        producer = self.broker.config.producer._producer.producer  # type: ignore[attr-defined]
        topic = self.settings.topic(UPTIME_STATE)
        await producer.send_and_wait(topic, value, key=key, partition=self.number)


@pytest.fixture
def partition(states: KafkaSettings, broker: KafkaBroker) -> Partition:
    return Partition(states, broker)


async def test_the_last_complete_state_is_restored_with_the_position_that_it_reaches(
    partition: Partition,
) -> None:
    assert await partition.restored() == (None, -1)
    store = partition.open()
    for position in range(3):
        await partition.save(store, STATE, position)
        await store.write_compressed(partition.broker, LATER)  # never finished: it has no manifest
        assert await partition.restored() == (STATE, position)
    successor = partition.open()
    await successor.restore(bytes)
    await successor.write_compressed(partition.broker, LATER)
    assert await partition.restored() == (STATE, 2)
    await partition.save(successor, LATER, 3)
    assert await partition.restored() == (LATER, 3)
    assert await partition.restored(version=2) == (None, -1)


def flip(data: bytes, at: int) -> bytes:
    return data[:at] + bytes([data[at] ^ 4]) + data[at + 1 :]


DAMAGE: dict[str, Callable[[bytes], bytes | None]] = {
    "truncated": lambda data: data[:-1],
    "another checksum": lambda data: flip(data, 3),
    "another position": lambda data: flip(data, 32 + 5),
    "empty": lambda _: b"",
    "deleted": lambda _: None,
}


@pytest.mark.parametrize("damage", DAMAGE)
async def test_with_a_damaged_manifest_everything_is_read_again(partition: Partition, damage: str) -> None:
    await partition.save(partition.open(), STATE)
    records = read_topic(partition.settings, UPTIME_STATE, {partition.number: 0})
    (manifest,) = [record.value or b"" for record in records if record.key == MANIFEST_KEY]
    await partition.append(MANIFEST_KEY, DAMAGE[damage](manifest))
    assert await partition.restored() == (None, -1)
    await partition.save(partition.open(), STATE)
    assert await partition.restored() == (STATE, 7)


async def test_a_damaged_piece_is_noticed_even_if_it_can_be_decompressed(partition: Partition) -> None:
    store = partition.open()
    [written] = await store.write_compressed(partition.broker, LATER)
    piece = replace(written, sha256=sha256(zlib.compress(STATE, 1)).digest())
    await store.write_manifest(partition.broker, (piece,), 7)
    assert await partition.restored() == (None, -1)


async def test_a_later_record_under_the_key_of_a_piece_does_no_harm(partition: Partition) -> None:
    """The manifest has the offsets of its pieces."""
    await partition.save(partition.open(), STATE)
    await partition.append(b"a/0", b"torn")
    assert await partition.restored() == (STATE, 7)


async def test_a_missing_piece_is_noticed(partition: Partition) -> None:
    await partition.save(partition.open(), STATE)
    topic = partition.settings.topic(UPTIME_STATE)
    admin = AIOKafkaAdminClient(bootstrap_servers=partition.settings.bootstrap)
    await admin.start()
    # Records can only be deleted from a topic that is not just compacted.
    config = {"cleanup.policy": "compact,delete"}
    await admin.alter_configs([ConfigResource(ConfigResourceType.TOPIC, topic, config)])

    async def delete_first() -> None:
        while True:
            try:
                await admin.delete_records({TopicPartition(topic, partition.number): RecordsToDelete(1)})
                return
            except PolicyViolationError:  # the new setting takes a moment
                await asyncio.sleep(0.1)

    await asyncio.wait_for(delete_first(), 60)
    await admin.close()
    assert await partition.restored() == (None, -1)
