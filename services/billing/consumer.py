"""Billing's Kafka consumer. It reads credits, quota warnings, closed months and usage fees. If another system
issues the invoices, it also stores that system's subscription events. Otherwise it holds the credits that
rest on other producers' subscription events.

Credits are booked in one transaction with their offsets. Other records are stored before their offsets, so
after a crash they may arrive again, and are recognised as duplicates. An exception ends the process, because
skipping a record would lose money. Only records that cannot be decoded go to dead.letters.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from collections.abc import Awaitable, Callable
from typing import Any

import structlog
from aiokafka import AIOKafkaConsumer, TopicPartition
from aiokafka.errors import KafkaError
from kafka.errors import KafkaError as BlockingKafkaError
from prometheus_client import Counter
from sqlalchemy import Engine

from garant.events import Credit, MonthClosed
from garant.events.codec import Undecodable, decode_credit
from garant.events.origin import Origin
from services.billing import metrics
from services.billing.credits.claims.deadlines import read_renewal
from services.billing.credits.holds.imported import mark_imported
from services.billing.credits.holds.store import (
    credit_of_period,
    store_closed_months,
    store_published_histories,
)
from services.billing.credits.holds.unconfirmed import OutageCheck
from services.billing.credits.ledger import ReceivedCredit, book_credits
from services.billing.credits.limits import CreditLimits
from services.billing.subscriptions.closed_months import decode_closed_month
from services.billing.subscriptions.published import HistoryCollector, store_published, store_published_usage
from services.billing.subscriptions.quota_warnings import decode_warning, store_warning
from services.billing.tables import positions
from shared.database import Clock, write_transaction
from shared.database.consumer_offsets import advance_offsets, consume_topics, partition_name
from shared.database.long_lists import MAX_IN_QUERY
from shared.kafka.blocking_reader import BrokerUnreachable, read_topic, to_record
from shared.kafka.cloudevents import IMPORTED
from shared.kafka.connection import KafkaConnection
from shared.kafka.dead_letters import send_to_dead_letters
from shared.kafka.topic_reader import Batch, KafkaRecord
from shared.runtime.failpoints import failpoint
from shared.topics import CREDITS, MONTHS, QUOTA, SUBSCRIPTION_EVENTS, Topic
from shared.tracing import spans
from shared.tracing.context import cause_of

log = structlog.get_logger()

TOPICS = (CREDITS, QUOTA, MONTHS)
CREDITS_ONLY_TOPICS = (*TOPICS, SUBSCRIPTION_EVENTS)
"""The topics that billing consumes if another system issues the invoices."""
_MAX_RECORDS = 1_000
_LOG_LEVELS = {"held": logging.ERROR, "quarantined": logging.WARNING}
"""The log level for results that need somebody's attention; the others are INFO."""


def subscribe(
    connection: KafkaConnection,
    engine: Engine,
    clock: Clock,
    busy: Callable[[bool], None],
    limits: CreditLimits | Callable[[], CreditLimits],
    topics: tuple[Topic, ...] = TOPICS,
    outages: OutageCheck | None = None,
) -> Any:
    """Subscribes to `topics` and returns the subscriber. Consuming begins once the broker of `connection` is
    started. See `consume_topics` for `busy`. `limits` may be a function that returns the current limits.
    `outages` checks credits for unconfirmed outages before they are booked.

    If `topics` lacks subscription.events, billing still reads that topic, but only for usage fees and
    mismatches, and from the beginning at each start. It stores no offsets there, because the vendor may later
    switch to an external billing system. Billing then needs that system's earlier subscription events too.
    """
    reread = None if SUBSCRIPTION_EVENTS in topics else SUBSCRIPTION_EVENTS
    get_limits = limits if callable(limits) else lambda: limits
    handle = _Consumer(connection, engine, clock, get_limits, outages, reread).handle_batch
    every = (*topics, SUBSCRIPTION_EVENTS)
    return consume_topics(connection, every, engine, positions, handle, busy, _MAX_RECORDS, reread)


class _Consumer:
    def __init__(
        self,
        connection: KafkaConnection,
        engine: Engine,
        clock: Clock,
        limits: Callable[[], CreditLimits],
        outages: OutageCheck | None,
        reread: Topic | None = None,
    ) -> None:
        self._broker, self._kafka, self._engine = connection.broker, connection.kafka, engine
        self._clock, self._limits, self._outages, self._reread = clock, limits, outages, reread
        self._histories = HistoryCollector(engine)
        self._compared: dict[int, int] | None = None

    async def handle_batch(self, batch: Batch, consumer: AIOKafkaConsumer) -> None:
        """Stores the events of a batch, and then the consumer's offsets."""
        failpoint("billing.batch.read")
        topics = {self._kafka.topic(topic): topic for topic in CREDITS_ONLY_TOPICS}
        offsets: dict[str, int] = {}
        by_topic: dict[Topic, list[Any]] = defaultdict(list)
        for record in batch:
            topic = topics[record.topic]
            by_topic[topic].append(record)
            if topic is not self._reread:
                offsets[partition_name(topic.name, record.partition)] = record.offset
        if self._reread and (by_topic[CREDITS] or by_topic[SUBSCRIPTION_EVENTS]):
            await self._follow_histories(consumer)
        for start in range(0, len(by_topic[CREDITS]), MAX_IN_QUERY):
            await self.handle_credits(by_topic[CREDITS][start : start + MAX_IN_QUERY])
        for record in by_topic[QUOTA]:
            await self.handle_quota_event(record)
        if by_topic[SUBSCRIPTION_EVENTS]:
            await self.handle_subscription_events(by_topic[SUBSCRIPTION_EVENTS])
        await self.handle_months(consumer, by_topic[MONTHS])
        await asyncio.to_thread(self._store_offsets, offsets)
        failpoint("billing.offsets.stored")

    async def _follow_histories(self, consumer: AIOKafkaConsumer) -> None:
        """Brings `published_histories` up to the end of subscription.events. Waiting for the consumer would
        be too late: a credit can arrive before the event that caused it. Retries until the broker answers."""
        name, count = self._kafka.topic(SUBSCRIPTION_EVENTS), self._kafka.partitions(SUBSCRIPTION_EVENTS)
        partitions, waiting = [TopicPartition(name, n) for n in range(count)], "billing.subscriptions.waiting"
        found = await _retry(waiting, lambda: consumer.end_offsets(partitions))
        if (ends := {one.partition: end for one, end in found.items()}) != self._compared:
            await _retry(waiting, lambda: asyncio.to_thread(self._store_new_histories))
            self._compared = ends

    def _store_new_histories(self) -> None:
        histories = self._histories.add(list(read_topic(self._kafka, SUBSCRIPTION_EVENTS, self._compared)))
        store_published_histories(self._engine, histories, self._clock, are_all=self._compared is None)

    def _store_offsets(self, offsets: dict[str, int]) -> None:
        with write_transaction(self._engine) as connection:
            advance_offsets(connection, positions, offsets)

    def _mark_imported(self, credits: list[str]) -> None:
        with write_transaction(self._engine) as connection:
            mark_imported(connection, set(credits), self._clock())

    async def handle_credits(self, records: list[KafkaRecord]) -> None:
        """Books credits in the ledger, in one transaction."""
        readable = [
            (record, _receive(credit, record))
            for record in records
            if (credit := await self._decode(record, CREDITS, decode_credit, metrics.CREDITS)) is not None
        ]
        if not readable:
            return
        offsets = {partition_name(CREDITS.name, record.partition): record.offset for record in records}
        received = [one for _, one in readable]
        if self._outages is not None:
            await self._outages.mark([one.credit for one in received])
        results = await asyncio.to_thread(
            book_credits, self._engine, received, self._clock, self._limits(), offsets
        )
        for (record, one), result in zip(readable, results, strict=True):
            _report(record, CREDITS, "credit", one.credit, result, metrics.CREDITS)

    async def handle_quota_event(self, record: KafkaRecord) -> None:
        """Stores a quota warning or the end of a warning. Other quota events are ignored."""
        warning = await self._decode(record, QUOTA, decode_warning, metrics.WARNINGS)
        if warning is not None:
            result = await asyncio.to_thread(store_warning, self._engine, warning, self._clock)
            _report(record, QUOTA, "warning", warning, result, metrics.WARNINGS)

    async def handle_subscription_events(self, records: list[KafkaRecord]) -> None:
        """Stores another system's subscription events. If `_reread` is set, stores only the usage fees."""
        published = map(to_record, records)
        if self._reread:
            await asyncio.to_thread(store_published_usage, self._engine, published, self._clock)
        else:
            await asyncio.to_thread(store_published, self._engine, published, self._clock, self._kafka)

    async def _decode[T](
        self, record: KafkaRecord, topic: Topic, decode: Callable[[bytes], T], counter: Counter | None = None
    ) -> T | None:
        """Returns the event in `record`, or None after sending an undecodable record to dead.letters."""
        try:
            return decode(record.value or b"")
        except Undecodable as error:
            await send_to_dead_letters(self._broker, self._kafka, record, topic.name, str(error), "billing")
            if counter is not None:
                counter.labels("dead").inc()
            return None

    async def handle_months(self, consumer: AIOKafkaConsumer, records: list[KafkaRecord]) -> None:
        """Stores the closed months in `records`, each with the current end offset of sla.credits.

        The SLA service publishes a month's credits before the month itself. Once billing has read the same
        partition of sla.credits up to that offset, it has the month's credits and can issue the next invoice.
        """
        by_partition: dict[TopicPartition, list[MonthClosed]] = defaultdict(list)
        credits, imported = self._kafka.topic(CREDITS), list[str]()
        for record in records:
            if (event := await self._decode(record, MONTHS, decode_closed_month)) is not None:
                by_partition[TopicPartition(credits, record.partition)].append(event)
                if IMPORTED in to_record(record).headers:
                    imported.append(credit_of_period(event))
        if imported:  # first, because a restated month can lift its credit's hold for unmeasured time
            await asyncio.to_thread(self._mark_imported, imported)
        if not by_partition:
            return
        ends = await _retry("billing.months.waiting", lambda: consumer.end_offsets(list(by_partition)))
        for one, closed in by_partition.items():
            name = partition_name(CREDITS.name, one.partition)
            if self._outages is not None:
                await self._outages.mark_restated(closed)
            await asyncio.to_thread(
                store_closed_months, self._engine, closed, name, ends[one] - 1, self._clock
            )
            log.info("billing.months.closed", partition=one.partition, months=len(closed))


def _receive(credit: Credit, record: KafkaRecord) -> ReceivedCredit:
    headers, origin = to_record(record).headers, _origin(record, CREDITS)
    return ReceivedCredit(
        credit, record.value or b"", origin, renewal=read_renewal(headers), is_imported=IMPORTED in headers
    )


def _origin(record: KafkaRecord, topic: Topic) -> str:
    return str(Origin(topic.name, record.partition, record.offset))


def _report(
    record: KafkaRecord, topic: Topic, name: str, event: object, result: str, counter: Counter
) -> None:
    """Counts, logs and traces the `result` of handling `record`. Call this after the event is stored."""
    failpoint("billing.record.stored")
    cause = cause_of(record, topic.name)
    counter.labels(result).inc()
    with spans.logging_trace(cause.consumer_span("billing")):
        log.log(
            _LOG_LEVELS.get(result, logging.INFO),
            f"billing.{name}.{result}",
            origin=_origin(record, topic),
            **spans.event_attributes(event),
        )
    spans.record_consumed("billing", cause, record.timestamp, event, result=result)


async def _retry[T](event: str, ask: Callable[[], Awaitable[T]]) -> T:
    """Repeats `ask` until the broker answers, and logs each failure as `event`."""
    while True:
        try:
            return await ask()
        except (KafkaError, BlockingKafkaError, BrokerUnreachable) as error:
            log.warning(event, error=str(error))
            await asyncio.sleep(1)
