"""Archives of a small installation, on disk and in a bucket."""

from __future__ import annotations

import json
import time
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from click.testing import CliRunner
from kafka import KafkaAdminClient, KafkaConsumer, TopicPartition
from sqlalchemy import Engine

from cli.main import app
from garant.errors import OperatorError
from garant.events import CheckOutcome, ProbeResults
from garant.events.codec import encode
from garant.time import Instant
from shared.database import wall_clock, write_transaction
from shared.database.event_outbox import EventOutbox
from shared.settings import KafkaSettings
from shared.topics import TOPICS, Topic
from tests.cli.kit.s3_server import S3Server
from tests.kit.ordered_producer import ordered_producer


@pytest.fixture
def s3(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[S3Server]:
    """A running server; the environment has its address and keys."""
    server = S3Server(tmp_path_factory.mktemp("s3"))
    for name, value in server.environment.items():
        monkeypatch.setenv(name, value)
    yield server
    server.stop()


def publish(kafka: KafkaSettings, engine: Engine, *outboxes: EventOutbox) -> None:
    """Publishes what is in the outboxes."""
    producer = ordered_producer(kafka.bootstrap)
    for outbox in outboxes:
        with write_transaction(engine) as connection:
            events = outbox.read_unsent(connection)
            for one in events:
                headers = [(name, text.encode()) for name, text in one.headers.items()]
                producer.send(kafka.topic(outbox.topic), key=one.key, value=one.value, headers=headers)
            producer.flush()
            outbox.mark_sent(connection, [one.sequence for one in events], wall_clock)
    producer.close()


Garant = Callable[..., "Ran"]
RESULTS = encode(
    ProbeResults(
        "zurich",
        Instant(1_798_000_000_000),
        tuple(CheckOutcome(f"target-{number}", "icmp", "up", 900 + number, None) for number in range(20)),
    )
)


class Ran(NamedTuple):
    """The output of a command, and its error message."""

    stdout: str
    error: str


@pytest.fixture
def garant(topics: KafkaSettings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Garant:
    """Runs a command in this process, which does not take seconds to start."""
    monkeypatch.setenv("GARANT_HOME", str(tmp_path / "home"))

    def run(*arguments: str) -> Ran:
        result = CliRunner().invoke(app, arguments)
        if isinstance(result.exception, OperatorError):
            return Ran(result.stdout, str(result.exception))
        assert result.exit_code == 0, result.output + repr(result.exception)
        return Ran(result.stdout, "")

    return run


@pytest.fixture
def archive(tmp_path: Path) -> str:
    return str(tmp_path / "archive")


@pytest.fixture
def other(topics: KafkaSettings, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[], KafkaSettings]]:
    """Moves the environment to another, empty installation on the broker."""
    prefix = f"t{uuid.uuid4().hex[:10]}-"

    def move() -> KafkaSettings:
        monkeypatch.setenv("GARANT_KAFKA_PREFIX", prefix)
        return KafkaSettings()

    yield move
    admin = KafkaAdminClient(bootstrap_servers=topics.bootstrap)
    admin.delete_topics([name for name in admin.list_topics() if name.startswith(prefix)])
    admin.close()


NOW = time.time_ns() // 1_000_000
"""Of records that belong into one day's file."""


def put(settings: KafkaSettings, topic: Topic, count: int, **more: Any) -> None:
    producer = ordered_producer(settings.bootstrap)
    for number in range(count):
        value = more.get("value", json.dumps({"type": "Stranger", "number": number}).encode())
        producer.send(
            settings.topic(topic),
            key=more.get("key", b"k"),
            value=value,
            partition=more.get("partition", 0),
            headers=more.get("headers", []),
            timestamp_ms=more.get("timestamp_ms"),
        )
    producer.flush()
    producer.close()


def everything(settings: KafkaSettings) -> dict[str, list[tuple[Any, ...]]]:
    """Every record of every topic of history as the broker has it."""
    consumer = KafkaConsumer(bootstrap_servers=settings.bootstrap, enable_auto_commit=False)
    found: dict[str, list[tuple[Any, ...]]] = {}
    for topic in TOPICS:
        if topic.compacted:
            continue
        for partition in range(settings.partitions(topic)):
            place = TopicPartition(settings.topic(topic), partition)
            consumer.assign([place])
            consumer.seek_to_beginning(place)
            end, mine = consumer.end_offsets([place])[place], []
            while consumer.position(place) < end:
                for one in consumer.poll(timeout_ms=500).get(place, ()):
                    mine.append((one.offset, one.timestamp, one.key, one.value, tuple(one.headers)))
            found[f"{topic.name}/{partition}"] = mine
    consumer.close()
    return found


def one_line(run: Ran) -> str:
    assert run.error
    assert "\n" not in run.error
    return run.error


def files(archive, topic):
    return sorted((Path(archive) / topic.name).rglob("*.parquet"))


def flip_a_bit(file):
    data = bytearray(file.read_bytes())
    data[len(data) // 2] ^= 1
    file.write_bytes(data)
