"""Finds the changes that were published directly to Kafka, bypassing the services' APIs."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from msgspec.structs import asdict

from garant.events.codec import Undecodable, decode_event
from garant.time import plausible_instant
from shared.activity.actions import ACTIONS
from shared.activity.store import activity_row
from shared.kafka.cloudevents import PUBLISH_SOURCE, author_of
from shared.kafka.topic_reader import KafkaRecord


def find_published(records: Iterable[KafkaRecord], own: str = PUBLISH_SOURCE) -> Iterator[dict[str, Any]]:
    """Yields activity log rows for the events published by Garant's command line or by third-party producers.
    Measurements without an author are skipped, because external monitors send them all day. Of Garant's
    own events, only those with the source `own` count."""
    for record in records:
        source = dict(record.headers).get("ce_source") or b""
        if source.startswith(b"/garant/") and source != own.encode():
            continue
        try:
            event = decode_event(record.value or b"")
        except Undecodable:  # it is listed among the rejections
            continue
        action, fields = ACTIONS.get(type(event).__name__), asdict(event)
        fields["author"] = author_of(record.headers) or fields.get("author")
        if action and (fields["author"] or action != "target.measured"):
            identity = f"{record.partition} {record.timestamp} {record.value!r}"
            yield activity_row(identity, record.offset, plausible_instant(record.timestamp), action, fields)
