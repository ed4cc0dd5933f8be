"""Publishes as another team's program does: with librdkafka, and its default settings."""

from __future__ import annotations

import uuid
from collections.abc import Iterable
from typing import Any, Literal, NamedTuple

from confluent_kafka import Producer

from garant.events.codec import encode
from shared.kafka.blocking_reader import partition_offsets
from shared.settings import KafkaSettings
from shared.topics import Topic, key_of
from tests.kit.waiting import WITHIN_S, eventually

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
PADDING = ("padding", b" " * 300)
"""librdkafka compresses only what gets shorter by it."""


class Raw(NamedTuple):
    """A record that need not be an event. Without a `partition`, librdkafka chooses one."""

    value: bytes | None
    key: bytes | None = None
    headers: Any = ()
    partition: int = -1
    timestamp: int = 0


def open_producer(
    settings: KafkaSettings, compression: str = "none", *, transactional: bool = False
) -> Producer:
    """A producer; a `transactional` one has begun a transaction."""
    options = {
        "bootstrap.servers": settings.bootstrap,
        "compression.type": compression,
        "enable.idempotence": True,
        "log_level": 0,
    }
    if not transactional:
        return Producer(options)
    producer = Producer({**options, "transactional.id": uuid.uuid4().hex, "transaction.timeout.ms": 600_000})
    producer.init_transactions(WITHIN_S)
    producer.begin_transaction()
    return producer


def send(producer: Producer, name: str, records: Iterable[Any]) -> list[tuple[int, int]]:
    """Sends events, or Raw records, to the topic `name`. Returns the partition and offset of each."""
    results: dict[int, tuple[Any, Any]] = {}
    records = [one if isinstance(one, Raw) else Raw(encode(one), key_of(one), [PADDING]) for one in records]
    for number, one in enumerate(records):
        producer.produce(
            name,
            one.value,
            one.key,
            one.partition,
            lambda error, sent, number=number: results.update({number: (error, sent)}),
            timestamp=one.timestamp,
            headers=list(one.headers),
        )
    assert producer.flush(WITHIN_S) == 0
    assert not [error for error, _ in results.values() if error]
    return [(sent.partition(), sent.offset()) for _, (_, sent) in sorted(results.items())]


def produce(
    settings: KafkaSettings,
    topic: Topic,
    records: Iterable[Any],
    compression: str = "none",
    transaction: Literal["commit", "abort"] | None = None,
) -> list[tuple[int, int]]:
    """Publishes events, or Raw records, and returns the partition and offset of each. Returns once the
    markers of the `transaction` are written, too."""
    producer = open_producer(settings, compression, transactional=transaction is not None)
    written = send(producer, settings.topic(topic), records)
    if transaction is not None:
        getattr(producer, f"{transaction}_transaction")(WITHIN_S)
        wait_for_markers(settings, topic, written)
    return written


def wait_for_markers(settings: KafkaSettings, topic: Topic, written: list[tuple[int, int]]) -> None:
    """The broker confirms the end of a transaction before it has marked it in the partitions."""

    def are_written() -> bool:
        offsets = partition_offsets(settings, topic)[topic]
        return all(offsets[partition][1] > offset + 1 for partition, offset in written)

    eventually(are_written)
