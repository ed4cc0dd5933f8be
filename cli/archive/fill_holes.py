"""Recreates the holes (offsets without a record) that transactions left in an archived partition.

The broker assigns offsets itself, so each hole needs a new transaction: aborted filler records, and the
marker that ends the transaction. Consumers that read only committed records see neither.
"""

from __future__ import annotations

import asyncio
import time
import uuid
from contextlib import AsyncExitStack

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaTimeoutError

from shared.kafka.security import aiokafka_arguments
from shared.kafka.topic_reader import open_consumer
from shared.settings import KafkaSettings

_MARKER_TIMEOUT_S = 60.0
_LONGEST_TRANSACTION = 1_000_000
"""The most offsets that one transaction fills. A transaction of this size ends long before its timeout."""


class HoleFiller:
    """Recreates offset gaps (holes) with aborted transactions. It connects only when a hole needs filling, so
    the usual archive without holes needs no right to use transactions. Closing `stack` disconnects it."""

    def __init__(self, settings: KafkaSettings, stack: AsyncExitStack) -> None:
        self._settings, self._stack = settings, stack
        self._clients: tuple[AIOKafkaProducer, AIOKafkaConsumer] | None = None

    async def fill(self, partition: TopicPartition, start: int, end: int, timestamp: int) -> None:
        """Uses up the offsets [start, end), so that the next record gets `end`. The partition must end at
        `start`. Raises Kafka's errors."""
        for first in range(start, end, _LONGEST_TRANSACTION):
            await self._abort(partition, first, min(first + _LONGEST_TRANSACTION, end), timestamp)

    async def _abort(self, partition: TopicPartition, start: int, end: int, timestamp: int) -> None:
        producer, consumer = self._clients = self._clients or await self._connect()
        await producer.begin_transaction()
        # A hole of one offset is only a marker, which the client would skip if nothing was sent.
        producer._txn_manager.maybe_add_partition_to_txn(partition)
        fillers = end - start - 1
        while fillers:
            batch = producer.create_batch()
            while fillers and batch.append(timestamp=timestamp, key=None, value=b"") is not None:
                fillers -= 1
            await (await producer.send_batch(batch, partition.topic, partition=partition.partition))
        await producer.abort_transaction()
        # The broker answers before it has written the marker, whose offset the next record would take.
        deadline = time.monotonic() + _MARKER_TIMEOUT_S
        while (await consumer.end_offsets([partition]))[partition] < end:
            if time.monotonic() > deadline:
                raise KafkaTimeoutError(f"no transaction ended at offset {end - 1} of {partition.topic}")
            await asyncio.sleep(0.002)

    async def _connect(self) -> tuple[AIOKafkaProducer, AIOKafkaConsumer]:
        producer = AIOKafkaProducer(
            bootstrap_servers=self._settings.bootstrap,
            **aiokafka_arguments(self._settings),
            transactional_id=f"{self._settings.group('restore')}-{uuid.uuid4().hex}",
            max_batch_size=256 * 1024,
        )
        self._stack.push_async_callback(producer.stop)
        # The client waits for ever where the broker cannot create its topic for transactions.
        try:
            async with asyncio.timeout(_MARKER_TIMEOUT_S):
                await producer.start()
        except TimeoutError:
            raise KafkaTimeoutError(
                "it begins no transaction; see transaction.state.log.replication.factor in its settings"
            ) from None
        return producer, await self._stack.enter_async_context(open_consumer(self._settings))
