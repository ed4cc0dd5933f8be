"""Publishes records strictly in order: where one fails, no later one is published.

Readers remember the highest origin of a stream and drop what is not beyond it. So a record that fails while a
later one succeeds would be lost for good, which can happen with a producer's own batches. Here each batch
must be acknowledged before the next one is sent.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any, TypeAlias

from aiokafka.partitioner import murmur2
from msgspec import Struct, structs

from garant.events import MAX_RESULTS, ProbeResults, TargetsObserved
from shared.runtime.failpoints import failpoint

if TYPE_CHECKING:
    from faststream.kafka import KafkaBroker

ManyTargets: TypeAlias = ProbeResults | TargetsObserved
"""The events that are about many targets."""


class OutgoingRecord(Struct, frozen=True):
    """A record to publish. On a compacted topic, one without a value deletes its key."""

    value: bytes | None
    headers: dict[str, str]
    key: bytes | None = None


@lru_cache(maxsize=200_000)
def partition_of(key: bytes, partitions: int) -> int:
    """The partition of the records with this key, on a topic with so many: the one that Kafka's own clients
    choose."""
    return int(murmur2(key) & 0x7FFF_FFFF) % partitions


def split_by_partition(event: ManyTargets, partitions: int) -> Iterator[tuple[int, ManyTargets]]:
    """Divides an event, so that each part has targets of one partition only, and MAX_RESULTS at most. Returns
    the parts with their partitions."""
    field = "results" if isinstance(event, ProbeResults) else "targets"
    by_partition: dict[int, list[Any]] = defaultdict(list)
    for one in getattr(event, field):
        target = one if isinstance(one, str) else one.target
        by_partition[partition_of(target.encode(), partitions)].append(one)
    for partition, found in by_partition.items():
        for first in range(0, len(found), MAX_RESULTS):
            yield partition, structs.replace(event, **{field: tuple(found[first : first + MAX_RESULTS])})


async def count_partitions(broker: KafkaBroker, topic: str) -> int:
    """How many partitions the topic has. Raises what the client raises."""
    return len(await _producer(broker).partitions_for(topic))


async def append_records(
    broker: KafkaBroker, topic: str, partition: int, records: Sequence[OutgoingRecord]
) -> int:
    """Appends `records` to a partition in order. Returns the offset of the last one, and -1 for no records.

    Raises what the client raises; then only the first records may have been appended. Two calls for the same
    partition must not overlap.
    """
    producer = _producer(broker)
    last, at = -1, 0
    while at < len(records):
        batch = producer.create_batch()
        first = at
        while at < len(records) and _fits(batch, records[at]):
            at += 1
        if at == first:
            raise ValueError(f"a record of {len(records[at].value or b'')} bytes fits no batch of {topic}")
        batch.close()
        acknowledged = await producer.send_batch(batch, topic, partition=partition)
        failpoint("append.sent")
        written = await acknowledged
        failpoint("append.acknowledged")
        last = written.offset + at - first - 1
    return last


async def append_by_key(broker: KafkaBroker, topic: str, records: Iterable[OutgoingRecord]) -> None:
    """Appends each record to the partition of its key, in order within each partition. Raises like
    `append_records`; after the first failure the other partitions get no more records."""
    partitions = await count_partitions(broker, topic)
    by_partition: dict[int, list[OutgoingRecord]] = {}
    for record in records:
        by_partition.setdefault(partition_of(record.key or b"", partitions), []).append(record)
    await append_to_partitions(broker, topic, by_partition)


async def append_to_partitions(
    broker: KafkaBroker, topic: str, by_partition: dict[int, list[OutgoingRecord]]
) -> dict[int, int]:
    """Appends the records of several partitions at the same time. Returns the offset of the last one of each.
    Raises like `append_by_key`."""
    appending = [asyncio.ensure_future(append_records(broker, topic, *one)) for one in by_partition.items()]
    try:
        return dict(zip(by_partition, await asyncio.gather(*appending), strict=True))
    finally:
        for task in appending:
            task.cancel()


def _fits(batch: Any, record: OutgoingRecord) -> bool:
    headers = [(name, text.encode()) for name, text in record.headers.items()]
    return batch.append(timestamp=None, key=record.key, value=record.value, headers=headers) is not None


def _producer(broker: KafkaBroker) -> Any:
    # The framework publishes one record at a time or a batch whose records share their headers; ours differ.
    framework: Any = broker.config.producer
    return framework._producer.producer
