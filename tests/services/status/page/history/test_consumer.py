"""The status page reads events from a real broker, and what it survives."""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path

import pytest
from kafka import KafkaAdminClient

from cli.local.ports import free_port
from garant.events.codec import encode
from garant.time import DAY, HOUR, MINUTE
from services.status.page.history import consumer as status_consumer
from shared.kafka.security import blocking_arguments
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import UPTIME_CHANGES
from tests.kit.fixture_types import StartKafka
from tests.kit.ordered_producer import ordered_producer
from tests.kit.waiting import until
from tests.services.status.kit.events import DOWN, NOW, UP, changed, publish, reading


async def test_the_next_start_goes_on_from_the_snapshot(topics: KafkaSettings, tmp_path: Path) -> None:
    snapshot, changes = tmp_path / "status.snapshot", list[int]()
    await publish(topics, changed("up", NOW - DAY), changed("up", NOW - HOUR))
    async with reading(topics, snapshot) as page:
        await until(lambda: page.consumer.caught_up)
        assert page.statuses() == [UP]
    await publish(topics, changed("down", NOW - MINUTE))
    async with reading(topics, snapshot, lambda: changes.append(1)) as page:
        assert sum(page.projection.positions.values()) == 2
        await until(lambda: page.consumer.caught_up)
        assert page.statuses() == [UP, DOWN]
        before = len(changes)
        await publish(topics, changed("up", NOW))
        await until(lambda: len(changes) > before)
        assert page.statuses() == [UP, DOWN, UP]


async def test_unusable_records_are_skipped(topics: KafkaSettings, tmp_path: Path) -> None:
    producer = ordered_producer(topics.bootstrap)
    for value in (None, b"", b"\xff", b'{"type":"Nonsense"}', encode(changed("up", NOW - DAY))):
        producer.send(topics.topic(UPTIME_CHANGES), value, key=b"app", headers=[("origin", b"nowhere")])
    producer.send(topics.topic(UPTIME_CHANGES), encode(changed("down", NOW - HOUR)), key=b"app")
    await asyncio.to_thread(producer.flush)
    producer.close()
    async with reading(topics, tmp_path / "status.snapshot") as page:
        await until(lambda: page.consumer.caught_up)
        assert page.statuses() == [DOWN]


async def test_topics_made_anew_are_read_from_their_beginning(
    kafka_settings: KafkaSettings, tmp_path: Path
) -> None:
    """It waits for topics that do not exist yet, and forgets what it read of deleted ones."""
    snapshot = tmp_path / "status.snapshot"

    def create_topics() -> bool:
        with contextlib.suppress(Exception):  # the broker takes a moment to delete
            ensure_topics(kafka_settings)
            return True
        return False

    async with reading(kafka_settings, snapshot) as page:
        await until(lambda: any("does not exist yet" in problem for problem in page.consumer.problems()))
        await until(create_topics)
        await publish(kafka_settings, changed("up", NOW - DAY), changed("down", NOW - HOUR))
        await until(lambda: page.statuses() == [UP, DOWN])
        assert page.consumer.problems() == []
    admin = KafkaAdminClient(**blocking_arguments(kafka_settings))
    names = [name for name in admin.list_topics() if name.startswith(kafka_settings.prefix)]
    admin.delete_topics(names)
    await until(lambda: not {*names} & {*admin.list_topics()})
    await until(create_topics)
    await publish(kafka_settings, changed("down", NOW - HOUR))
    async with reading(kafka_settings, snapshot) as page:
        await until(lambda: page.consumer.caught_up)
        assert page.statuses() == [DOWN]
    admin.delete_topics(names)
    admin.close()


async def test_it_waits_for_a_broker_that_is_away_at_the_start_or_later(
    start_kafka: StartKafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(status_consumer, "CHECK_EVERY_S", 0.5)
    port, data = free_port(), tmp_path / "kafka-data"
    kafka = KafkaSettings(bootstrap=f"127.0.0.1:{port}")
    async with reading(kafka, tmp_path / "status.snapshot") as page:
        await until(lambda: any("No Kafka broker answered" in why for why in page.consumer.problems()))
        broker = await asyncio.to_thread(start_kafka, data, port)
        await asyncio.to_thread(ensure_topics, kafka)
        await publish(kafka, changed("up", NOW - HOUR))
        await until(lambda: page.statuses() == [UP])
        await asyncio.to_thread(broker.stop)
        await until(lambda: any("does not answer" in why for why in page.consumer.problems()))
        assert page.statuses() == [UP]
        await asyncio.to_thread(start_kafka, data, port)
        await publish(kafka, changed("down", NOW - MINUTE))
        await until(lambda: page.statuses() == [UP, DOWN] and not page.consumer.problems())
