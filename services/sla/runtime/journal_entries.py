"""Converts the records of the input topics into journal entries."""

from __future__ import annotations

from msgspec import Struct

from garant.events import ClockAdvanced, RulesCorrected, Source
from garant.events.codec import encode, encode_entry, type_of
from garant.events.origin import ORIGIN, Origin, origin_of
from services.sla.projections import rules_version
from services.sla.runtime import tracing
from shared.kafka.cloudevents import PRODUCER, author_of, event_headers, read_name
from shared.kafka.ordered_producer import OutgoingRecord
from shared.kafka.publish import MAX_EVENT_BYTES
from shared.kafka.topic_reader import KafkaRecord
from shared.topics import JOURNAL, TOPICS, Topic
from shared.tracing import spans
from shared.tracing.context import Cause, add_trace_header, cause_of, new_trace

SOURCE = "/garant/sla/journal"
RULES = "rules"
"""The name of the header that has the rules version under which an entry or an emitted event was written."""
CLOCK_ADVANCED = encode(ClockAdvanced())
_TOPIC_BY_TYPE = {record.__name__: topic for topic in TOPICS for record in topic.records}


class NewEntry(Struct, frozen=True):
    """An encoded event to be written to the journal, with the position of its source record, if any."""

    data: bytes
    type_name: str
    source: Source | None = None
    origin: Origin | None = None
    cause: Cause | None = None
    appended_at: int = 0
    author: str | None = None
    producer: str | None = None


MARKER = NewEntry(encode(RulesCorrected()), RulesCorrected.__name__)


def encode_record(
    event: NewEntry, partition: int, recorded_at: int, published: list[tracing.PublishedSpan]
) -> OutgoingRecord:
    """Builds the Kafka record of a journal entry recorded at `recorded_at` (ms). If tracing is enabled, adds
    the record's span to `published`."""
    data = encode_entry(recorded_at, event.data, event.source)
    source = event.source
    # `ce_id` names the record that the entry comes from; `origin` stays as its producer has set it.
    source_record = (
        None if source is None else Origin(source.topic, source.partition, source.offset, source.repair)
    )
    headers = event_headers(
        data,
        type_name=event.type_name,
        source=SOURCE,
        time_ms=recorded_at,
        origin=source_record,
        author=event.author,
    )
    headers[RULES] = str(rules_version.RULES_VERSION)
    if event.producer is not None:
        headers[PRODUCER] = event.producer
    if event.origin is not None:
        headers[ORIGIN] = str(event.origin)
    cause = event.cause or Cause(new_trace(f"{JOURNAL.name}/{partition}", data), has_span=False)
    trace = add_trace_header(headers, cause.trace, partition)
    if spans.tracing_enabled():
        since = event.appended_at or recorded_at
        name = f"entry {event.type_name}"
        published.append(tracing.PublishedSpan(name, JOURNAL, trace, cause.parent, since))
    return OutgoingRecord(data, headers)


def read_entry(record: KafkaRecord, topic: Topic) -> tuple[NewEntry, str | None]:
    """Returns the journal entry for an input record, and why the record is unusable (None if it is usable).

    An unusable record becomes a ClockAdvanced entry with the record's position, so that it is not read again.
    """
    data = record.value or b""
    type_name = type_of(data)
    problem = find_problem(data, type_name, topic)
    try:
        origin = origin_of(record.headers)
    except ValueError:
        origin, problem = None, "its origin header cannot be read"
    if problem is not None:
        data, type_name = CLOCK_ADVANCED, ClockAdvanced.__name__
    source = Source(topic.name, record.partition, record.offset)
    cause, author = cause_of(record, topic.name), author_of(record.headers)
    producer = read_name(record.headers, "ce_source")
    return NewEntry(data, type_name or "", source, origin, cause, record.timestamp, author, producer), problem


def find_problem(data: bytes, type_name: str | None, topic: Topic) -> str | None:
    """Returns why a record cannot be written to the journal, or None. The projection may still reject it."""
    if type_name is None:
        return "not a JSON object"
    if len(data) > MAX_EVENT_BYTES:
        return f"longer than {MAX_EVENT_BYTES} bytes"
    belongs = _TOPIC_BY_TYPE.get(type_name, topic)
    return None if belongs is topic else f"{type_name} belongs on {belongs.name}"
