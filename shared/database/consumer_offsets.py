"""Stores a service's consumer offsets in its database.

The offsets are stored with the consumed data, not on the broker. So a database that was restored from a
backup rereads the records that it lacks, and nothing is repeated if the broker forgets the consumer group.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from aiokafka import AIOKafkaConsumer, ConsumerRebalanceListener, TopicPartition
from sqlalchemy import BigInteger, Column, Connection, Engine, MetaData, String, Table, select

from shared.database import read_transaction, upsert_all, write_transaction
from shared.database.recovery import REBUILT
from shared.kafka.connection import KafkaConnection
from shared.kafka.subscribe import BatchHandler, commit_offsets, subscribe_batches
from shared.kafka.topic_reader import FOLLOWER_WAIT_MS, Batch, check_next_offsets, next_offsets_of
from shared.topics import Topic


def offsets_table(metadata: MetaData) -> Table:
    """Defines the table `positions`, which has the last consumed offset of each partition."""
    return Table(
        "positions",
        metadata,
        Column("partition", String(300), primary_key=True),
        Column("offset", BigInteger, nullable=False),
        info=REBUILT,
    )


def partition_name(topic: str, partition: int) -> str:
    """A partition's key in the offsets table, such as "sla.credits/0". `topic` is the registry's name."""
    return f"{topic}/{partition}"


def read_offsets(connection: Connection, table: Table) -> dict[str, int]:
    """Returns the offset of each partition's last consumed record, keyed by `partition_name`."""
    rows = connection.execute(select(table.c.partition, table.c.offset))
    return {row.partition: row.offset for row in rows}


def advance_offsets(connection: Connection, table: Table, offsets: Mapping[str, int]) -> None:
    """Stores the last consumed offset of each partition. A stored offset is never lowered."""
    rows = [{"partition": partition, "offset": offset} for partition, offset in sorted(offsets.items())]
    upsert_all(connection, table, rows, rising="offset")


def consume_topics(
    connection: KafkaConnection,
    topics: Iterable[Topic],
    engine: Engine,
    table: Table,
    handle: BatchHandler,
    busy: Callable[[bool], None],
    max_records: int,
    reread: Topic | None = None,
) -> Any:
    """Subscribes to `topics` and returns the subscriber. Once the broker of `connection` is started, it calls
    `handle(records, consumer)` with each batch.

    Consuming resumes after the offsets in `table`, which `handle` must advance. The first exception from
    `handle` is set on `connection.failed`, and no further batch is handled. `busy` is called when a batch
    begins and ends, for the liveness check. `reread` is a topic to read from its beginning at each start, so
    this function stores no offsets for it.
    """
    kafka, failed = connection.kafka, connection.failed

    def fail(error: Exception) -> None:
        if not failed.done():
            failed.set_exception(error)

    def pass_holes(read: Mapping[TopicPartition, int]) -> None:
        """Advances the stored offsets past transaction markers, which take up an offset but are not records.
        Otherwise, code that waits until a partition is consumed to its end would wait for ever."""
        kept = (one for one in read if reread is None or names[one.topic] != reread.name)
        offsets = {partition_name(names[one.topic], one.partition): read[one] - 1 for one in kept}
        with write_transaction(engine) as transaction:
            advance_offsets(transaction, table, offsets)

    async def handle_batch(batch: Batch, consumer: AIOKafkaConsumer) -> None:
        if failed.done():
            return
        busy(True)
        try:
            if batch:
                await handle(batch, consumer)
            read = next_offsets_of(batch)
            if read != {(record.topic, record.partition): record.offset + 1 for record in batch}:
                await asyncio.to_thread(pass_holes, read)
            await commit_offsets(consumer, read)
        except Exception as error:
            fail(error)
        finally:
            busy(False)

    names = {kafka.topic(topic): topic.name for topic in topics}
    listener = _SeekStoredOffsets(names, engine, table, fail)
    listener.subscriber = subscribe_batches(
        connection.broker,
        kafka,
        list(names),
        handle_batch,
        fail,
        idle_wait_ms=FOLLOWER_WAIT_MS,
        group_id=kafka.group(connection.service),
        listener=listener,
        max_records=max_records,
    )
    return listener.subscriber


class _SeekStoredOffsets(ConsumerRebalanceListener):  # type: ignore[misc]
    """Makes the consumer resume after the stored offset of each partition that it is assigned.

    In the constructor, `names` maps the broker's topic names to the registry's. `fail` receives any error,
    such as RecordsMissing if unread records were deleted, or if a partition ends before its stored offset.
    """

    subscriber: Any = None

    def __init__(
        self, names: dict[str, str], engine: Engine, table: Table, fail: Callable[[Exception], None]
    ) -> None:
        self._names, self._engine, self._table, self._fail = names, engine, table, fail

    def _read(self) -> dict[str, int]:
        with read_transaction(self._engine) as connection:
            return read_offsets(connection, self._table)

    async def on_partitions_revoked(self, revoked: Any) -> None:
        """Does nothing: the offsets are in the database."""

    async def on_partitions_assigned(self, assigned: Any) -> None:
        consumer = self.subscriber.consumer
        try:
            # Meanwhile the client already fetches from the group's offset, which may be ahead of a restored
            # database. Pausing keeps it from delivering records before the seek.
            consumer.pause(*assigned)
            offsets = await asyncio.to_thread(self._read)
            next_offsets = {
                one: offsets.get(partition_name(self._names[one.topic], one.partition), -1) + 1
                for one in assigned
            }
            await check_next_offsets(consumer, next_offsets)
            for partition, offset in next_offsets.items():
                consumer.seek(partition, offset)
            consumer.resume(*assigned)
            # Commit now: lag is measured from the group's offsets, and no further record may come.
            await commit_offsets(consumer, next_offsets)
        except Exception as error:
            self._fail(error)
