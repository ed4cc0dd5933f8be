"""Consume the Kafka events that support needs. One transaction updates the tables, queues any emails and
stores the partition's offset. The consumer group's offsets are committed afterwards, and only measure lag.

Reading resumes at the offset in the database, not at the group's offset. A restored database thus gets the
events that it has missed, and nothing is handled twice if the broker forgets the group.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from itertools import groupby
from typing import Any

import structlog
from aiokafka import AIOKafkaConsumer, TopicPartition
from faststream.kafka import KafkaBroker
from msgspec import Struct
from sqlalchemy import Connection, Engine, exists, select

from garant import events
from garant.events.codec import Undecodable, decode_emitted_event, decode_event
from garant.time import Instant, parse_instant, plausible_instant
from services.support import metrics
from services.support.notifications.pending_notifications import (
    NotifyingEvent,
    ensure_notifications_start,
    handle_event,
)
from services.support.settings import SupportSettings
from services.support.tables import activity, positions, subscriptions, target_changes
from services.support.tickets.apply_events import DeadlineEvent, apply_deadline_event
from services.support.tickets.subscriptions.early_cancellations import store_missing_starts
from services.support.tickets.subscriptions.store import (
    QuotaEvent,
    apply_quota_events,
    apply_subscription_events,
)
from shared.activity.published import find_published
from shared.database import Clock, insert_missing, lock_names, read_transaction, write_transaction
from shared.database.consumer_offsets import advance_offsets, consume_topics, partition_name, read_offsets
from shared.kafka.connection import KafkaConnection
from shared.kafka.dead_letters import send_to_dead_letters
from shared.kafka.earlier_events import read_earlier_events
from shared.kafka.topic_reader import Batch, KafkaRecord
from shared.runtime.failpoints import failpoint
from shared.settings import KafkaSettings
from shared.topics import DEADLINES, NOTICES, QUOTA, SUBSCRIPTION_EVENTS, TERMS_EVENTS, TICKET_EVENTS, Topic
from shared.tracing import spans
from shared.tracing.context import Cause, cause_of

log = structlog.get_logger()

TOPICS = (SUBSCRIPTION_EVENTS, TICKET_EVENTS, TERMS_EVENTS, DEADLINES, QUOTA, NOTICES)
_EMITTED_BY_SLA = (DEADLINES, QUOTA, NOTICES)
_USED = events.SubscriptionEvent | DeadlineEvent | QuotaEvent | NotifyingEvent
_MOST_AT_ONCE = 500
_MAX_EVENTS_PER_ENTRY = 1 << 20
"""An upper bound for the number of events that one journal entry can cause."""


class ConsumedEvent(Struct, frozen=True):
    """A Kafka record with its decoded `event`, which is None if decoding failed. `recorded_at` is when the
    event was recorded or, if the SLA service emitted it, when its cause was recorded. `appended_at` is the
    Kafka record's timestamp (ms)."""

    topic: Topic
    partition: int
    offset: int
    event: events.Event | events.EmittedEvent | None
    recorded_at: Instant = Instant(0)
    appended_at: int = 0
    cause: Cause | None = None
    """The tracing context of the Kafka record, if it has one."""


def subscribe(
    connection: KafkaConnection,
    engine: Engine,
    settings: SupportSettings,
    clock: Clock,
    busy: Callable[[bool], None],
) -> Any:
    """Subscribes to `TOPICS`, and returns the subscriber. Consuming begins when the broker of `connection` is
    started. `busy` is called when a batch begins and ends, for the liveness check."""

    async def handle_batch(batch: Batch, _: Any) -> None:
        failpoint("support.log.read")
        consumed = [await _decode(connection.broker, connection.kafka, record) for record in batch]
        timed = [(one.event, one.appended_at) for one in consumed if one.topic is SUBSCRIPTION_EVENTS]
        if timed:
            await asyncio.to_thread(store_missing_starts, engine, connection.kafka, timed)
        if published := list(find_published(batch)):
            await asyncio.to_thread(_record_activity, engine, published)
        await asyncio.to_thread(handle_events, engine, settings, consumed, clock)
        failpoint("support.log.handled")

    return consume_topics(connection, TOPICS, engine, positions, handle_batch, busy, _MOST_AT_ONCE)


def _record_activity(engine: Engine, rows: list[dict[str, Any]]) -> None:
    with write_transaction(engine) as connection:
        insert_missing(connection, activity, rows)


async def _decode(broker: KafkaBroker, kafka: KafkaSettings, record: KafkaRecord) -> ConsumedEvent:
    topic = next(one for one in TOPICS if kafka.topic(one) == record.topic)
    data, event = record.value or b"", None
    try:
        event = decode_emitted_event(data) if topic in _EMITTED_BY_SLA else decode_event(data)
        if not isinstance(event, topic.records):
            raise Undecodable(f"a {type(event).__name__} does not belong on this topic")
    except Undecodable as error:
        event = None
        if topic in _EMITTED_BY_SLA:  # the SLA service reports undecodable records of the other topics
            await send_to_dead_letters(broker, kafka, record, topic.name, str(error), "support")
            failpoint("support.log.dead-lettered")
            metrics.RECORDS.labels(topic.name, "dead").inc()
    return ConsumedEvent(
        topic,
        record.partition,
        record.offset,
        event,
        _recorded_at(record),
        record.timestamp,
        cause_of(record, topic.name),
    )


def _recorded_at(record: KafkaRecord) -> Instant:
    """The time in the record's `ce_time` header, or the record's timestamp if it has no valid header."""
    for name, value in record.headers or ():
        if name == "ce_time":
            try:
                return parse_instant((value or b"").decode())
            except ValueError:
                break
    return plausible_instant(record.timestamp)


def handle_events(
    engine: Engine, settings: SupportSettings, consumed: Sequence[ConsumedEvent], clock: Clock
) -> None:
    """Handle a batch of events and store their offsets, in one transaction. Duplicate events are skipped."""
    handled: list[tuple[ConsumedEvent, str | None]] = []
    with write_transaction(engine) as connection:
        # To avoid deadlocks, lock tickets before partitions, each kind in a fixed order, as elsewhere.
        tickets = {str(ticket) for one in consumed if (ticket := getattr(one.event, "ticket", None))}
        lock_names(connection, tickets)
        lock_names(connection, (partition_name(one.topic.name, one.partition) for one in consumed))
        offsets = read_offsets(connection, positions)
        notify_since = ensure_notifications_start(connection, clock)
        new = []
        for one in consumed:
            if _is_repeat(one, offsets):
                metrics.RECORDS.labels(one.topic.name, "repeat").inc()
            else:
                new.append(one)
        for _, group in groupby(new, lambda one: one.topic.name):
            neighbours = list(group)
            _apply_together(connection, [one.event for one in neighbours])
            for one in neighbours:
                acknowledgement = _handle(connection, settings, one, notify_since, clock)
                is_used = isinstance(one.event, _USED)
                metrics.RECORDS.labels(one.topic.name, "handled" if is_used else "skipped").inc()
                if is_used:
                    handled.append((one, acknowledgement))
        failpoint("support.log.applied")
        advance_offsets(connection, positions, offsets)
        failpoint("support.log.handling")
    for one, acknowledgement in handled:
        if one.cause is not None:
            spans.record_consumed(
                "support", one.cause, one.appended_at, one.event, acknowledgement=acknowledgement
            )


def _is_repeat(consumed: ConsumedEvent, offsets: dict[str, int]) -> bool:
    """Whether the event was already handled. If it was not, `offsets` is advanced to the event.

    After a crash, the SLA service may publish an event again at another offset. Its events are therefore also
    compared by the journal entry that caused them, and by their index among that entry's events.
    """
    partition = partition_name(consumed.topic.name, consumed.partition)
    if consumed.offset <= offsets.get(partition, -1):
        return True
    offsets[partition] = consumed.offset
    journal: events.JournalPosition | None = getattr(consumed.event, "journal", None)
    if journal is None:
        return False
    source, place = (
        f"{consumed.topic.name}/journal/{journal.partition}",
        journal.offset * _MAX_EVENTS_PER_ENTRY + journal.index,
    )
    if consumed.partition != journal.partition:  # events are in order only within one partition of the topic
        source += f"/in/{consumed.partition}"
    if place <= offsets.get(source, -1):
        return True
    offsets[source] = place
    return False


def _apply_together(connection: Connection, of_topic: Sequence[object]) -> None:
    """Apply subscription and quota events in bulk, since an import causes them for all customers at once."""
    apply_subscription_events(
        connection, [one for one in of_topic if isinstance(one, events.SubscriptionEvent)]
    )
    if of_quotas := [one for one in of_topic if isinstance(one, QuotaEvent)]:
        apply_quota_events(connection, of_quotas)


def _handle(
    connection: Connection,
    settings: SupportSettings,
    consumed: ConsumedEvent,
    notify_since: Instant,
    clock: Clock,
) -> str | None:
    """Update the deadlines and create the notifications for one event. Call `_apply_together` first. Returns
    the result of acknowledging a new ticket, or None if no acknowledgement was due."""
    event, acknowledgement = consumed.event, None
    if isinstance(event, DeadlineEvent):
        acknowledgement = apply_deadline_event(connection, settings, event, clock)
        if acknowledgement is not None:
            metrics.ACKNOWLEDGEMENTS.labels(acknowledgement).inc()
            with nullcontext() if consumed.cause is None else spans.logging_trace(consumed.cause.trace):
                log.info("support.acknowledgement", ticket=event.ticket, result=acknowledgement)
    if isinstance(event, NotifyingEvent):
        handle_event(connection, event, consumed.recorded_at, notify_since, clock())
    return acknowledgement


def fill_targets(engine: Engine, kafka: KafkaSettings) -> None:
    """Applies all subscription events again if any subscription lacks its targets, as after release 0.6.0."""
    s, c, topic = subscriptions.c, target_changes.c, SUBSCRIPTION_EVENTS
    has_targets = exists().where(c.subscription == s.subscription, c.effective_on == s.starts_on)
    with write_transaction(engine) as connection:
        if connection.scalar(select(s.subscription).where(~has_targets).limit(1)):
            # Other instances must wait, or an old event could overwrite a newer one that they have stored.
            lock_names(connection, (partition_name(topic.name, n) for n in range(kafka.partitions(topic))))
            until = dict.fromkeys(connection.scalars(select(s.subscription)), sys.maxsize)
            found = sorted(read_earlier_events(kafka, until), key=lambda one: one[0].timestamp_ms)
            apply_subscription_events(connection, [event for _, event in found])


async def wait_for_subscriptions(consumer: AIOKafkaConsumer, kafka: KafkaSettings, engine: Engine) -> None:
    """Wait until support has consumed all subscription events that are on Kafka at the time of the call."""
    topic = kafka.topic(SUBSCRIPTION_EVENTS)
    partitions = [TopicPartition(topic, number) for number in range(kafka.partitions(SUBSCRIPTION_EVENTS))]
    starts, ends = await consumer.beginning_offsets(partitions), await consumer.end_offsets(partitions)
    last = {
        partition_name(SUBSCRIPTION_EVENTS.name, one.partition): ends[one] - 1
        for one in partitions
        if ends[one] > starts[one]
    }
    while True:
        offsets = await asyncio.to_thread(read_positions, engine)
        if all(offsets.get(partition, -1) >= offset for partition, offset in last.items()):
            return
        await asyncio.sleep(0.1)


def read_positions(engine: Engine) -> dict[str, int]:
    """The offset of the last record that was consumed, by partition."""
    with read_transaction(engine) as connection:
        return read_offsets(connection, positions)
