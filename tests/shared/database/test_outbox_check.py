"""A service publishes nothing while its database and Kafka do not have the same published events."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from sqlalchemy import Engine, insert

from cli.archive.align_database import align_database
from garant.events.codec import encode
from garant.time import DAY, Instant
from services.billing import metrics
from services.billing.subscriptions.store import record_event
from services.billing.tables import EVENT_OUTBOX, counters
from shared.database import event_outbox, read_transaction, wall_clock, write_transaction
from shared.database.outbox_check import DatabaseOutOfSync, compare_with_log
from shared.settings import KafkaSettings
from shared.topics import SUBSCRIPTION_EVENTS, Topic
from tests.kit.broken_steps import break_for
from tests.kit.ordered_producer import ordered_producer
from tests.services.billing.kit.basics import billing_database, started

NewDatabase = Callable[[], Engine]


@pytest.fixture
def new_database(tmp_path: Path) -> Iterator[NewDatabase]:
    """Creates an empty billing database at each call."""
    with ExitStack() as opened:

        def make() -> Engine:
            folder = tmp_path / str(len(list(tmp_path.iterdir())))
            folder.mkdir()
            return opened.enter_context(billing_database("sqlite", folder))

        yield make


def produce(
    kafka: KafkaSettings, topic: Topic, key: bytes | None, value: bytes, headers: dict[str, str]
) -> None:
    """Publishes a record."""
    producer = ordered_producer(kafka.bootstrap)
    encoded = [(name, text.encode()) for name, text in headers.items()]
    producer.send(kafka.topic(topic), key=key, value=value, headers=encoded).get(60)
    producer.close()


def publish(kafka: KafkaSettings, engine: Engine, *, mark: bool = True) -> None:
    """Publishes the events in a database's outbox, and marks them as sent unless `mark` is false."""
    with write_transaction(engine) as connection:
        events = EVENT_OUTBOX.read_unsent(connection)
        for one in events:
            produce(kafka, SUBSCRIPTION_EVENTS, one.key, one.value, one.headers)
        if mark:
            EVENT_OUTBOX.mark_sent(connection, [one.sequence for one in events], wall_clock)


def test_a_database_that_has_its_published_events_may_publish_whoever_else_writes_to_the_topic(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    engine = new_database()
    compare_with_log(topics, engine, EVENT_OUTBOX, wall_clock)
    record_event(engine, started("S-1"), wall_clock)
    compare_with_log(topics, engine, EVENT_OUTBOX, wall_clock)
    publish(topics, engine)
    record_event(engine, started("S-2"), wall_clock)
    publish(topics, engine, mark=False)  # as where it is killed before it marks it
    produce(topics, SUBSCRIPTION_EVENTS, b"A-9", encode(started("S-9", account="A-9")), {})
    compare_with_log(topics, engine, EVENT_OUTBOX, wall_clock)


def test_a_lost_database_is_resynchronised_and_goes_on_after_the_last_number(
    topics: KafkaSettings, new_database: NewDatabase, monkeypatch: pytest.MonkeyPatch
) -> None:
    before, lost = new_database(), new_database()
    record_event(before, started("S-1"), wall_clock)
    publish(topics, before)
    with pytest.raises(DatabaseOutOfSync, match="has event 1 of billing, which this database does not know"):
        compare_with_log(topics, lost, EVENT_OUTBOX, wall_clock)
    monkeypatch.setenv("GARANT_BILLING_DATABASE_URL", lost.url.render_as_string(hide_password=False))
    assert "1 events restored from Kafka" in align_database(topics, "billing")
    compare_with_log(topics, lost, EVENT_OUTBOX, wall_clock)
    record_event(lost, started("S-2"), wall_clock)
    with read_transaction(lost) as connection:
        assert [one.sequence for one in EVENT_OUTBOX.read_unsent(connection)] == [2]


def test_numbers_that_support_skips_when_it_is_resynchronised_are_fine(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    before, aligned = new_database(), new_database()
    record_event(before, started("S-1"), wall_clock)
    publish(topics, before)
    with write_transaction(aligned) as connection:
        connection.execute(insert(counters).values(name=SUBSCRIPTION_EVENTS.name, last=1))
    compare_with_log(topics, aligned, EVENT_OUTBOX, wall_clock)


def test_a_number_that_is_used_again_while_kafka_is_away_is_noticed(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    before, restored = new_database(), new_database()
    record_event(before, started("S-1"), wall_clock)
    publish(topics, before)
    record_event(restored, started("S-2"), wall_clock)
    with pytest.raises(DatabaseOutOfSync, match="run `garant archive align billing`"):
        compare_with_log(topics, restored, EVENT_OUTBOX, wall_clock)


def test_a_topic_without_the_last_published_event_is_noticed(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    engine = new_database()
    record_event(engine, started("S-1"), wall_clock)
    with write_transaction(engine) as connection:
        EVENT_OUTBOX.mark_sent(connection, [1], wall_clock)
    with pytest.raises(
        DatabaseOutOfSync, match=r"has published event 1, which subscription\.events does not"
    ):
        compare_with_log(topics, engine, EVENT_OUTBOX, wall_clock)


def test_a_clock_that_was_ahead_when_an_event_was_sent_does_no_harm(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    engine = new_database()
    record_event(engine, started("S-1"), wall_clock)
    publish(topics, engine, mark=False)

    def ahead() -> Instant:
        return Instant(wall_clock() + 30 * DAY)

    with write_transaction(engine) as connection:
        EVENT_OUTBOX.mark_sent(connection, [1], ahead)
    for clock in (ahead, wall_clock):
        compare_with_log(topics, engine, EVENT_OUTBOX, clock)


async def test_an_event_that_fails_unexpectedly_is_never_skipped(
    new_database: NewDatabase, monkeypatch: pytest.MonkeyPatch
) -> None:
    engine, connected = new_database(), asyncio.Event()
    for subscription in ("S-bad", "S-good"):
        record_event(engine, started(subscription), wall_clock)
    break_for(monkeypatch, event_outbox, "_publish", "S-bad")
    connected.set()
    kafka: Any = SimpleNamespace(connected=connected)
    with pytest.raises(ValueError, match="S-bad"):
        await event_outbox.publish_outbox(
            kafka, engine, EVENT_OUTBOX, metrics.PUBLISHED, wall_clock, lambda: None
        )
    with read_transaction(engine) as connection:
        assert len(EVENT_OUTBOX.read_unsent(connection)) == 2
