"""Records a tracing span for each record that the SLA service publishes, once the broker acknowledges it.

The span starts when Kafka stored the input that caused the record, and ends at the acknowledgement. The
record's `traceparent` header has the span's id, so that the consumers' spans become its children.
"""

from __future__ import annotations

from typing import Any

from msgspec import Struct

from garant.events import ProbeEvent, ProbeResults, TargetDeclared
from garant.events.origin import Origin
from shared.kafka.cloudevents import event_headers
from shared.kafka.ordered_producer import OutgoingRecord
from shared.kafka.topic_reader import KafkaRecord
from shared.topics import PROBE_RESULTS, TOPIC_OF, Topic, key_of
from shared.tracing import spans
from shared.tracing.context import Cause, Trace, add_trace_header


class PublishedSpan(Struct, frozen=True):
    """A span to record once the broker acknowledges a record on `topic`. `trace` identifies the span.
    `parent` is the span of the input that caused the record, which Kafka stored at `since` (ms)."""

    type_name: str
    topic: Topic
    trace: Trace
    parent: Trace | None
    since: int
    event: Any = None
    """The published event, whose ids become attributes of the span."""


def outgoing_event(
    event: Any,
    data: bytes,
    source: str,
    cause: Cause,
    origin: Origin,
    since: int,
    published: list[PublishedSpan],
) -> OutgoingRecord:
    """Builds the Kafka record for an event. If tracing is enabled, adds the record's span to `published`.
    `since` (ms) is when Kafka stored the input that caused the event."""
    name = type(event).__name__
    headers = event_headers(data, type_name=name, source=source, time_ms=since, origin=origin)
    trace = add_trace_header(headers, cause.trace)
    if spans.tracing_enabled():
        published.append(PublishedSpan(name, TOPIC_OF[type(event)], trace, cause.parent, since, event))
    return OutgoingRecord(data, headers, key_of(event))


def record_published(published: list[PublishedSpan]) -> None:
    """Records the spans of records that the broker has acknowledged."""
    for span in published:
        spans.record_span(
            f"publish {span.type_name}",
            span.trace,
            span.parent,
            span.since,
            kind="producer",
            attributes=spans.event_attributes(span.event) | {"topic": span.topic.name},
        )


def record_probe_results(record: KafkaRecord, event: ProbeEvent, cause: Cause) -> Cause:
    """Records a tracing span for probe results, from their probe time until Kafka stored them. Returns
    `cause`, marked as having a span.

    Only results that change something get a span. Agents cannot know that, so the SLA service records it.
    """
    if not spans.tracing_enabled() or cause.has_span or isinstance(event, TargetDeclared):
        return cause
    spans.record_span(
        f"probe {type(event).__name__}",
        cause.trace,
        None,
        event.slot,
        record.timestamp,
        kind="producer",
        attributes={
            "location": event.location,
            "results": len(event.results) if isinstance(event, ProbeResults) else 1,
            "record": str(Origin(PROBE_RESULTS.name, record.partition, record.offset)),
        },
    )
    return cause._replace(has_span=True)
