"""Reads everything on an installation's topics, and billing's tables.

It uses librdkafka and plain SQL, and nothing of the product: a mistake in how that reads cannot hide
what it wrote.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import psycopg
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, TopicPartition
from psycopg.rows import dict_row

SOURCES = ("probe.results", "uptime.changes", "subscription.events", "ticket.events", "terms.events")
JOURNAL, DEAD_LETTERS, REJECTED = "sla.journal", "dead.letters", "sla.rejected"
EMITTED = ("sla.months", "sla.credits", "sla.deadlines", "sla.quota", "sla.notices", REJECTED)
TOPICS = (*EMITTED, JOURNAL, *SOURCES, DEAD_LETTERS)
"""Effects are read before their causes."""
QUERIES = {
    "ledger": "SELECT * FROM ledger_entries ORDER BY sequence",
    "warnings": "SELECT * FROM quota_warnings ORDER BY journal_partition, journal_offset, journal_index",
    "conflicting_credits": "SELECT * FROM quarantine ORDER BY id",
    "declared": "SELECT sequence, subscription, event FROM subscription_events ORDER BY sequence",
}
_GIVE_UP_AFTER_S: Final = 60

Row = dict[str, Any]


class Record(NamedTuple):
    """A record on a topic. `at` is its timestamp, in ms."""

    topic: str
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    headers: dict[str, str]
    at: int = 0

    @property
    def position(self) -> str:
        return f"{self.topic}/{self.partition}/{self.offset}"


@dataclass(frozen=True)
class Dump:
    """All records by topic, in order of partition and offset, and the rows of billing's tables."""

    records: dict[str, list[Record]]
    first_offsets: dict[tuple[str, int], int] = field(default_factory=dict)
    """The first offset that the broker still has, by topic and partition."""
    ledger: list[Row] = field(default_factory=list)
    warnings: list[Row] = field(default_factory=list)
    conflicting_credits: list[Row] = field(default_factory=list)
    declared: list[Row] = field(default_factory=list)

    def of(self, topic: str) -> list[Record]:
        return self.records.get(topic, [])


def read_dump(bootstrap: str, database: str) -> Dump:
    """Everything up to now. It only fits together when nothing is under way any more. Raises TimeoutError
    when the broker does not answer."""
    with psycopg.connect(database.replace("+psycopg", "", 1), row_factory=dict_row) as connection:
        tables = {name: connection.execute(query).fetchall() for name, query in QUERIES.items()}
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "verifier",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "isolation.level": "read_committed",
            "check.crcs": True,
            "fetch.wait.max.ms": 20,
            "log_level": 0,
        }
    )
    try:
        known = consumer.list_topics(timeout=_GIVE_UP_AFTER_S).topics
        offsets = {
            (topic, number): consumer.get_watermark_offsets(TopicPartition(topic, number), _GIVE_UP_AFTER_S)
            for topic in TOPICS
            if topic in known
            for number in sorted(known[topic].partitions)
        }
        records = _read_records(consumer, {one: end for one, (first, end) in offsets.items() if first < end})
    except KafkaException as error:
        raise TimeoutError(f"the broker does not answer: {error}") from error
    finally:
        consumer.close()
    return Dump(records, {one: first for one, (first, _) in offsets.items()}, **tables)


def _read_records(consumer: Consumer, ends: dict[tuple[str, int], int]) -> dict[str, list[Record]]:
    consumer.assign([TopicPartition(*one, OFFSET_BEGINNING) for one in ends])
    records: dict[str, list[Record]] = {topic: [] for topic in TOPICS}
    unread, deadline = set(ends), time.monotonic() + _GIVE_UP_AFTER_S
    while unread:
        for message in consumer.consume(5_000, 0.1):
            deadline = time.monotonic() + _GIVE_UP_AFTER_S
            partition, error = (message.topic(), message.partition()), message.error()
            if error and error.code() != KafkaError._PARTITION_EOF:
                raise KafkaException(error)
            if error or message.offset() >= ends[partition]:
                unread.discard(partition)
            else:
                records[message.topic()].append(_decode(message))
        if time.monotonic() > deadline:
            raise TimeoutError(f"the broker does not answer; still to be read: {unread}")
    for in_topic in records.values():
        in_topic.sort(key=lambda record: (record.partition, record.offset))
    return records


def _decode(message: Any) -> Record:
    headers = {name: value.decode("utf-8", "replace") for name, value in message.headers() or () if value}
    position = message.topic(), message.partition(), message.offset()
    return Record(*position, message.key(), message.value(), headers, message.timestamp()[1])


def origin_of(record: Record) -> tuple[str, tuple[int, int]] | None:
    """What the header `origin` says: a stream, and a position in it. None without such a header."""
    parts = record.headers.get("origin", "").rsplit("/", 2)
    if len(parts) != 3 or not (parts[1].isdigit() and parts[2].isdigit()):
        return None
    return parts[0], (int(parts[1]), int(parts[2]))
