"""Traces Kafka records. A record's `traceparent` header is derived from the record that caused it.

Ids are derived, never random: a record that is published again after a crash must have the same bytes,
headers included. So every record has the header, whether spans are exported or not (docs/adr/0016). Each
record has one span, for its publication; the parent is the span of the record that caused it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from hashlib import sha256
from typing import TYPE_CHECKING, NamedTuple

from garant.events.origin import Origin

if TYPE_CHECKING:
    from aiokafka import ConsumerRecord

TRACEPARENT = "traceparent"
"""The name of the W3C Trace Context header."""
_FORM = re.compile(rb"(?!ff)[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-[0-9a-f]{2}(?:-.*)?")


class Trace(NamedTuple):
    """A span in a trace: the trace's id (32 hexadecimal digits) and the span's (16)."""

    trace_id: str
    span_id: str

    @property
    def header(self) -> str:
        """The value of the `traceparent` header. It always marks the trace as sampled, because each service
        samples by trace id itself, and headers must not depend on that choice."""
        return f"00-{self.trace_id}-{self.span_id}-01"

    def child(self, *what: object) -> Trace:
        """Derives a child span from `what`. The same arguments always give the same span id."""
        return Trace(self.trace_id, _digest(*self, *what)[:16])


def new_trace(place: object, value: bytes) -> Trace:
    """Starts a trace for the record `value` at the position `place` ("sla.credits/0/7/0"). The trace id is
    derived from both. A value alone may occur twice, and a position alone is the same in two
    installations."""
    digest = _digest(place, sha256(value).hexdigest())
    return Trace(digest[:32], digest[32:48])


def trace_from_headers(headers: Iterable[tuple[str, bytes]]) -> Trace | None:
    """Returns the trace in a record's headers, or None if the header is missing or malformed."""
    for name, value in headers:
        if name == TRACEPARENT:
            match = _FORM.fullmatch(value or b"")
            return Trace(match[1].decode(), match[2].decode()) if match is not None else None
    return None


class Cause(NamedTuple):
    """The trace of a record that causes other records, and whether its publisher exported a span for it."""

    trace: Trace
    has_span: bool

    def consumer_span(self, service: str) -> Trace:
        """The span of `service` consuming the record."""
        return self.trace.child(service, "consume")

    @property
    def parent(self) -> Trace | None:
        """The parent for the spans that this record causes, or None if the record has no span."""
        return self.trace if self.has_span else None


def cause_of(record: ConsumerRecord[bytes, bytes], topic: str) -> Cause:
    """Returns the trace in a consumed record's headers, or starts a new trace if there is none. `topic` is
    the topic's name without the installation's prefix."""
    trace = trace_from_headers(record.headers)
    if trace is not None:
        return Cause(trace, has_span=True)
    return Cause(
        new_trace(Origin(topic, record.partition, record.offset), record.value or b""), has_span=False
    )


def add_trace_header(headers: dict[str, str], cause: Trace, where: object = "") -> Trace:
    """Adds the `traceparent` header, as a child of `cause`, to a record's `headers`. Returns the record's
    span. For an event sent to several partitions, pass the partition as `where` to get distinct spans."""
    own = cause.child(headers["ce_source"], headers["ce_id"], where)
    headers[TRACEPARENT] = own.header
    return own


def _digest(*words: object) -> str:
    return sha256("\n".join(map(str, words)).encode()).hexdigest()
