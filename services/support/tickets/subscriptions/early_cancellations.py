"""Handles a cancellation that is read before its subscription's start. That can happen if two producers put
the events into different partitions."""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import Engine, select

from garant.events import SubscriptionCancelled, SubscriptionStarted
from services.support.tables import subscriptions
from services.support.tickets.subscriptions.store import apply_subscription_events
from shared.database import read_transaction, write_transaction
from shared.kafka.earlier_events import read_earlier_events
from shared.settings import KafkaSettings


def store_missing_starts(engine: Engine, kafka: KafkaSettings, events: Sequence[tuple[object, int]]) -> None:
    """If one of `events` cancels an unknown subscription, looks for its earlier start event in Kafka and
    stores it. Each event comes with its record's timestamp (ms). Raises like `read_topic`."""
    started, cancelled_at = set[str](), dict[str, int]()
    for event, timestamp in events:
        if isinstance(event, SubscriptionStarted):
            started.add(event.subscription)
        elif isinstance(event, SubscriptionCancelled) and event.subscription not in started:
            cancelled_at.setdefault(event.subscription, timestamp or 0)
    if cancelled_at:
        name = subscriptions.c.subscription
        with read_transaction(engine) as connection:
            for known in connection.scalars(select(name).where(name.in_(cancelled_at))):
                del cancelled_at[known]
    for _, event in read_earlier_events(kafka, cancelled_at):
        if isinstance(event, SubscriptionStarted):
            with write_transaction(engine) as connection:
                apply_subscription_events(connection, [event])
