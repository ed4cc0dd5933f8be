"""Damages the snapshots of the SLA service on their topics."""

from __future__ import annotations

from random import Random

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import ConfigResource, ConfigResourceType, KafkaAdminClient

from tests.kit.waiting import WITHIN_S

TOPICS = ("sla.uptime.state", "sla.projection.state")
WAYS = ("truncated", "altered", "deleted", "emptied")


def damage_state(bootstrap: str, rng: Random, way: str) -> None:
    """Damage some of the latest records of both topics in one of the WAYS. No instance may run."""
    consumer = KafkaConsumer(bootstrap_servers=bootstrap, enable_auto_commit=False)
    producer = KafkaProducer(bootstrap_servers=bootstrap, acks="all")
    try:
        for topic in TOPICS:
            for partition in sorted(consumer.partitions_for_topic(topic) or ()):
                latest = _latest(consumer, TopicPartition(topic, partition))
                for key in rng.sample(sorted(latest), min(len(latest), rng.choice((1, 1, 2)))):
                    value = _damaged(latest[key], way, rng)
                    producer.send(topic, key=key, value=value, partition=partition).get(WITHIN_S)
    finally:
        consumer.close()
        producer.close()


def _latest(consumer: KafkaConsumer, partition: TopicPartition) -> dict[bytes, bytes]:
    """The last value of each key."""
    consumer.assign([partition])
    consumer.seek_to_beginning(partition)
    end, latest = consumer.end_offsets([partition])[partition], dict[bytes, bytes]()
    while consumer.position(partition) < end:
        for records in consumer.poll(timeout_ms=1_000).values():
            for record in records:
                latest[record.key] = record.value
    return {key: value for key, value in latest.items() if value}


def _damaged(value: bytes, way: str, rng: Random) -> bytes | None:
    if way == "deleted":
        return None
    if way == "emptied":
        return b""
    if way == "truncated":
        return value[: rng.randrange(len(value))]
    position = rng.randrange(len(value))
    altered = value[position] ^ (1 << rng.randrange(8))
    return value[:position] + bytes([altered]) + value[position + 1 :]


def compact_state(bootstrap: str, *, eagerly: bool) -> None:
    """Let the broker compact both topics all the time, or as usual again."""
    eager = {"segment.ms": "1000", "min.cleanable.dirty.ratio": "0.001", "delete.retention.ms": "0"}
    usual = {"segment.ms": "604800000", "min.cleanable.dirty.ratio": "0.2", "delete.retention.ms": "86400000"}
    always = {"cleanup.policy": "compact", "retention.ms": "-1", "max.message.bytes": str(8 * 1024 * 1024)}
    admin = KafkaAdminClient(bootstrap_servers=bootstrap)
    try:
        properties = always | (eager if eagerly else usual)
        admin.alter_configs(
            [ConfigResource(ConfigResourceType.TOPIC, topic, configs=properties) for topic in TOPICS]
        )
    finally:
        admin.close()
