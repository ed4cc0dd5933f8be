"""Kafka as the SLA service leaves it, for the tests of `garant explain` and `garant verify`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import pytest
from sqlalchemy import Engine

from services.billing.tables import BILLING_DATABASE
from shared.kafka.blocking_reader import Record
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, Topic
from tests.kit.databases import migrated_database
from tests.kit.ordered_producer import ordered_producer
from tests.services.audit.kit.example_journal import Publish


@pytest.fixture
def publish(topics: KafkaSettings) -> Iterator[Publish]:
    """`publish(topic, value, partition=None, headers={})` puts a record on a topic; returns where it is."""
    producer = ordered_producer(topics.bootstrap)

    def put(
        topic: Topic, value: bytes, partition: int | None = None, headers: dict[str, str] | None = None
    ) -> str:
        pairs = [(name, text.encode()) for name, text in (headers or {}).items()]
        sent = producer.send(
            topics.topic(topic), key=b"A-1", value=value, partition=partition, headers=pairs
        ).get(60)
        return f"{topic.name}/{sent.partition}/{sent.offset}"

    yield put
    producer.close()


@pytest.fixture
def publish_journal(publish: Publish) -> Callable[[Sequence[Record]], None]:
    """`publish_journal(records)` writes the records of journal partition 0."""

    def put(records: Sequence[Record]) -> None:
        for record in records:
            publish(JOURNAL, record.value or b"", 0, record.headers)

    return put


@pytest.fixture
def billing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Engine]:
    """Billing's database of this installation, without credits."""
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    with migrated_database("sqlite", tmp_path, BILLING_DATABASE) as engine:
        yield engine
