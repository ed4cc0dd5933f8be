"""Looks up what was published about a subscription before one of its events.

Producers choose partitions in different ways. So a consumer may read a subscription's change or cancellation
before its start event. The start may come in a later batch, or be in a partition that another instance reads.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from math import inf

from garant.events import SubscriptionEvent
from garant.events.codec import Undecodable, decode_event
from shared.kafka.blocking_reader import Record, read_topic
from shared.settings import KafkaSettings
from shared.topics import SUBSCRIPTION_EVENTS


def read_earlier_events(
    kafka: KafkaSettings, until: Mapping[str, int]
) -> Iterator[tuple[Record, SubscriptionEvent]]:
    """Yields the events of each subscription in `until`, up to and including the timestamp (ms) given there.
    Scans the whole topic, partition by partition, unless `until` is empty. Raises like `read_topic`."""
    for record in read_topic(kafka, SUBSCRIPTION_EVENTS) if until else ():
        try:
            event = decode_event(record.value or b"")
        except Undecodable:
            continue
        if isinstance(event, SubscriptionEvent) and record.timestamp_ms <= until.get(
            event.subscription, -inf
        ):
            yield record, event
