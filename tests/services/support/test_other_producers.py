"""Support beside librdkafka, which chooses other partitions and leaves holes."""

from __future__ import annotations

import asyncio
from datetime import date

from sqlalchemy import select

from garant.events import SubscriptionCancelled
from garant.events.codec import encode
from services.support.consumer import subscribe, wait_for_subscriptions
from services.support.settings import SupportSettings
from services.support.tables import activity, subscriptions
from shared.database import read_transaction, wall_clock
from shared.kafka.connection import KafkaConnection
from shared.topics import SUBSCRIPTION_EVENTS
from tests.kit.librdkafka import Raw, produce
from tests.kit.waiting import WITHIN_S
from tests.services.sla.kit.service import subscription


async def test_support_catches_up_behind_a_transaction_and_misses_no_early_cancellation(topics, engine):
    """Each partition cancels the subscriptions of the other: whichever is read first has some too early."""
    names, ends_on = [f"S-{number}" for number in range(600)], date(2027, 1, 1)
    starts = [Raw(encode(subscription(name)), partition=at % 2) for at, name in enumerate(names)]
    cancellations = [
        Raw(encode(SubscriptionCancelled("A-1", name, ends_on)), partition=1 - at % 2)
        for at, name in enumerate(names)
    ]
    produce(topics, SUBSCRIPTION_EVENTS, starts, "lz4", "commit")
    produce(topics, SUBSCRIPTION_EVENTS, cancellations, "snappy", "commit")
    produce(topics, SUBSCRIPTION_EVENTS, [subscription("taken back")], "zstd", "abort")
    connection = KafkaConnection(topics, "support")
    subscriber = subscribe(connection, engine, SupportSettings(), wall_clock, lambda _: None)
    await connection.broker.start()
    try:
        await asyncio.wait_for(wait_for_subscriptions(subscriber.consumer, topics, engine), WITHIN_S)
    finally:
        await connection.broker.stop()
    with read_transaction(engine) as transaction:
        stored = transaction.execute(select(subscriptions.c.subscription, subscriptions.c.ends_on)).all()
        assert len(transaction.execute(select(activity)).all()) == len(starts + cancellations)
    assert dict(stored) == dict.fromkeys(names, ends_on)
