"""Stores the events that another billing system has published on subscription.events. It also recovers
billing's own events from that topic if a restored database has lost them.

Producers choose partitions in different ways, so one subscription's events may be in several partitions.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from contextvars import copy_context
from functools import cached_property
from itertools import groupby, islice
from typing import cast

import structlog
from sqlalchemy import Engine, func, select

from garant.client.author import set_author
from garant.errors import InvalidRequest, NotFound
from garant.events import SubscriptionEvent, SubscriptionStarted, UsageCharged
from garant.events.codec import Undecodable, decode_event
from garant.events.origin import ORIGIN, Origin, parse_origin, remember_origin
from services.billing.subscriptions.mismatches import HistoryEvent
from services.billing.subscriptions.state import apply_event
from services.billing.subscriptions.store import record_event
from services.billing.subscriptions.usage.store import store_usage
from services.billing.tables import EVENT_OUTBOX, subscription_events, subscriptions
from shared.database import Clock, insert_all, lock_names, read_transaction, write_transaction
from shared.database.long_lists import MAX_IN_QUERY
from shared.kafka.blocking_reader import Record
from shared.kafka.cloudevents import AUTHOR
from shared.kafka.earlier_events import read_earlier_events
from shared.settings import KafkaSettings
from shared.topics import SUBSCRIPTION_EVENTS

log = structlog.get_logger()

_KEY_LENGTH = 200
_Published = tuple[Record, SubscriptionEvent | UsageCharged]


def store_published(
    engine: Engine, records: Iterable[Record], clock: Clock, kafka: KafkaSettings | None = None
) -> None:
    """Stores each record's event once. Invalid events are only logged, because the SLA service reports them.

    Pass `kafka` if `records` are only a part of the backlog. A subscription's start event can then be looked
    up in the topic if it is not among them. Raises the errors of `read_topic`.
    """
    # Where two producers' clocks differ, a change may seem older than the start that it follows.
    early: dict[str, list[_Published]] = defaultdict(list)
    decoded = ((one, event) for one in merge_by_time(records) if (event := _decode(one)) is not None)
    for are_starts, group in groupby(decoded, _is_foreign_start):
        while some := list(islice(group, MAX_IN_QUERY)):
            is_awaited = any(event.subscription in early for _, event in some)
            if not are_starts or is_awaited or not _store_new_starts(engine, some, clock):
                _store_each(engine, some, early, clock)
    from_start = {} if kafka is None else _read_from_start(kafka, early)
    for subscription, waiting in early.items():
        if subscription in from_start:
            store_published(engine, from_start[subscription], clock)
            store_published(engine, [one for one, event in waiting if isinstance(event, UsageCharged)], clock)
            continue
        for record, _ in waiting:
            _log_rejected(record, f"{subscription} was never started")


def store_published_usage(engine: Engine, records: Iterable[Record], clock: Clock) -> None:
    """Stores other producers' usage fees and no other events, for installations that manage all subscriptions
    in Garant. Like the SLA service, it ignores a fee published before its subscription was added to
    Garant."""
    foreign = (one for one in merge_by_time(records) if _origin(one).stream != EVENT_OUTBOX.stream)
    fees = [(one.timestamp_ms, event) for one in foreign if isinstance(event := _decode(one), UsageCharged)]
    if not fees:
        return
    ids, c = {event.subscription for _, event in fees}, subscription_events.c
    first = select(c.subscription, func.min(c.recorded_at)).where(c.subscription.in_(ids))
    with write_transaction(engine) as connection:
        entered_at = dict(connection.execute(first.group_by(c.subscription)).all())
        store_usage(
            connection, [fee for at, fee in fees if at >= entered_at.get(fee.subscription, 0)], clock()
        )


class HistoryCollector:
    """Keeps each subscription's starts, changes and cancellations in memory, so that the topic is read only
    once. Like the journal, it orders the partitions by time and drops repeats."""

    def __init__(self, engine: Engine) -> None:
        self._engine, self._highest = engine, dict[str, tuple[int, int]]()
        self._events = defaultdict[str, list[HistoryEvent]](list)

    @cached_property
    def _stored_keys(self) -> set[tuple[str, str]]:
        """Billing has these events of other producers from a time when another system issued the invoices."""
        with read_transaction(self._engine) as connection:
            keys = select(*subscription_events.c["subscription", "idempotency_key"])
            return set(map(tuple, connection.execute(keys)))

    def add(self, records: Iterable[Record]) -> dict[str, list[HistoryEvent]]:
        """Returns the whole history of each subscription in `records` that has an ignored event."""
        changed = {}
        for record in merge_by_time(records):
            origin, value = _origin(record), record.value or b""
            with suppress(Undecodable):
                is_new = remember_origin(self._highest, str(record.partition), origin)
                if is_new and isinstance(event := decode_event(value), SubscriptionEvent):
                    id, is_foreign = event.subscription, origin.stream != EVENT_OUTBOX.stream
                    is_ignored = is_foreign and (id, str(origin)) not in self._stored_keys
                    changed[id] = self._events[id]
                    changed[id].append(HistoryEvent(is_ignored, value.decode("utf-8", "replace")))
        return {id: events for id, events in changed.items() if any(one.is_ignored for one in events)}


def _is_foreign_start(published: _Published) -> bool:
    record, event = published
    return isinstance(event, SubscriptionStarted) and _origin(record).stream != EVENT_OUTBOX.stream


def _store_new_starts(engine: Engine, starts: list[_Published], clock: Clock) -> bool:
    """Stores many start events in one transaction, as `record_event` would store each. Returns False and
    stores nothing if any of them is invalid or is not for a new subscription."""
    accounts = {event.subscription: event.account for _, event in starts}
    if len(accounts) < len(starts):
        return False
    try:
        for _, event in starts:
            apply_event(None, cast(SubscriptionStarted, event))
    except InvalidRequest:
        return False
    with write_transaction(engine) as connection:
        lock_names(connection, accounts)
        id = subscriptions.c.subscription
        if connection.execute(select(id).where(id.in_(accounts)).limit(1)).first() is not None:
            return False
        rows = [{"subscription": one, "account": account} for one, account in accounts.items()]
        insert_all(connection, subscriptions, rows)
        events = [
            (event, {"subscription": event.subscription, "idempotency_key": str(_origin(record))})
            for record, event in starts
        ]
        EVENT_OUTBOX.add_all(connection, events, clock, is_published=True)
    return True


def _store_each(
    engine: Engine, published: list[_Published], early: dict[str, list[_Published]], clock: Clock
) -> None:
    """Stores events one by one. An event waits in `early` until its subscription has started."""
    for record, event in published:
        if not _store(engine, record, event, clock):
            early[event.subscription].append((record, event))
            continue
        for other, change in early.pop(event.subscription, ()):
            if other.partition == record.partition or not _store(engine, other, change, clock):
                _log_rejected(other, f"{event.subscription} had not started")


def _read_from_start(kafka: KafkaSettings, early: Mapping[str, list[_Published]]) -> dict[str, list[Record]]:
    """Searches the topic for the missing start events of the subscriptions in `early`. If a start is in
    another partition, returns that subscription's records from the start up to its last `early` event. The
    records in between are included: if they were stored later, they would overwrite the newer events."""
    until = {id: max(record.timestamp_ms for record, _ in waiting) for id, waiting in early.items()}
    found, started_at = defaultdict[str, list[Record]](list), dict[str, int]()
    for record, event in read_earlier_events(kafka, until):
        id = event.subscription
        found[id].append(record)
        if isinstance(event, SubscriptionStarted) and any(
            one.partition != record.partition for one, _ in early[id]
        ):
            started_at[id] = min(record.timestamp_ms, started_at.get(id, record.timestamp_ms))
    since = {id: min(at, *(record.timestamp_ms for record, _ in early[id])) for id, at in started_at.items()}
    return {id: [one for one in found[id] if one.timestamp_ms >= at] for id, at in since.items()}


def merge_by_time(records: Iterable[Record]) -> Iterator[Record]:
    """The records of one topic, the oldest first, as far as the order of each partition allows."""
    partitions: dict[int, list[Record]] = defaultdict(list)
    for record in records:
        partitions[record.partition].append(record)
    return iter(heapq.merge(*partitions.values(), key=lambda one: one.timestamp_ms))


def _decode(record: Record) -> SubscriptionEvent | UsageCharged | None:
    try:
        event = decode_event(record.value or b"")
    except Undecodable as error:
        _log_rejected(record, str(error))
        return None
    return event if isinstance(event, SubscriptionEvent | UsageCharged) else None


def _store(engine: Engine, record: Record, event: SubscriptionEvent | UsageCharged, clock: Clock) -> bool:
    """Stores one event. Returns False if it must wait, because its subscription has not started."""
    origin = _origin(record)
    if origin.stream == EVENT_OUTBOX.stream and _has_event(engine, origin.offset):
        return True
    if isinstance(event, UsageCharged):
        with write_transaction(engine) as connection:
            return store_usage(connection, [event], clock())
    context = copy_context()
    if origin.stream == EVENT_OUTBOX.stream:  # an event that a restored database has lost
        context.run(set_author, record.headers.get(AUTHOR))
    try:
        context.run(record_event, engine, event, clock, str(origin), is_published=True)
    except NotFound:
        return False
    except InvalidRequest as error:
        _log_rejected(record, str(error))
    return True


def _origin(record: Record) -> Origin:
    """Returns the event's deduplication key: its origin header, or else the record's Kafka position."""
    place = Origin(SUBSCRIPTION_EVENTS.name, record.partition, record.offset)
    try:
        origin = parse_origin(record.headers.get(ORIGIN, ""))
    except ValueError:
        return place
    return origin if len(str(origin)) <= _KEY_LENGTH else place


def _has_event(engine: Engine, number: int) -> bool:
    c = subscription_events.c
    with read_transaction(engine) as connection:
        return connection.execute(select(c.sequence).where(c.sequence == number)).first() is not None


def _log_rejected(record: Record, reason: str) -> None:
    log.warning("billing.subscription.rejected", origin=str(_origin(record)), reason=reason)
