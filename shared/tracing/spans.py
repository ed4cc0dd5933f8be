"""Records spans, and exports them over OTLP if `OTEL_EXPORTER_OTLP_ENDPOINT` names a collector.

Without a collector nothing is recorded, and the SDK is not imported. A span is recorded when its work is
done, with its start and end, so projections stay pure and nobody has to keep a span open. Work that is
repeated after a crash is recorded again under the same ids.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

import structlog

from shared.tracing.context import Cause, Trace
from shared.tracing.types import Attributes, Kind, TracingMisconfigured

if TYPE_CHECKING:
    from shared.tracing.otel_exporter import SpanExporter

ENDPOINT = "OTEL_EXPORTER_OTLP_ENDPOINT"
_PROTOCOL = "OTEL_EXPORTER_OTLP_PROTOCOL"

_exporter: SpanExporter | None = None


def start_tracing(service: str, instance: str, version: str) -> None:
    """Starts exporting spans if an endpoint is set. Call it once per process. Raises TracingMisconfigured."""
    global _exporter
    if _exporter is not None or not os.environ.get(ENDPOINT):
        return
    if os.environ.get("OTEL_SDK_DISABLED", "").strip().lower() == "true":
        return
    if (protocol := os.environ.get(_PROTOCOL, "http/protobuf")) != "http/protobuf":
        raise TracingMisconfigured(
            f"{_PROTOCOL} is {protocol!r}: traces go out over HTTP only. Leave it out or set it to "
            "http/protobuf, and name the collector's HTTP port (4318) in OTEL_EXPORTER_OTLP_ENDPOINT."
        )
    from shared.tracing.otel_exporter import SpanExporter  # the SDK, which takes memory and time to import

    _exporter = SpanExporter(service, instance, version)


def tracing_enabled() -> bool:
    return _exporter is not None


def record_span(
    name: str,
    own: Trace,
    parent: Trace | None,
    start_ms: int,
    end_ms: int | None = None,
    *,
    kind: Kind = "internal",
    attributes: Attributes = MappingProxyType({}),
) -> None:
    """Records the span `own` as a child of `parent`. `end_ms` defaults to now. Attributes get the prefix
    "garant.", and None values are left out. Never fails or blocks, and costs nothing if tracing is off."""
    if _exporter is not None:
        ends = time.time_ns() // 1_000_000 if end_ms is None else end_ms
        named = {f"garant.{key}": value for key, value in attributes.items() if value is not None}
        _exporter.export(name, own, parent, start_ms, max(ends, start_ms), kind, named)


def record_consumed(
    service: str, cause: Cause, appended_at: int, event: Any, **more: str | int | bool | None
) -> None:
    """Records a span for `service` consuming `event`, from when the record was appended (ms) until now."""
    if _exporter is not None:
        named = event_attributes(event) | more
        name = f"consume {type(event).__name__}"
        record_span(
            name, cause.consumer_span(service), cause.parent, appended_at, kind="consumer", attributes=named
        )


def event_attributes(event: Any) -> dict[str, str | int | bool | None]:
    """The ids in an event, as attributes of its span. Events hold no personal data."""
    return {name: value for name in _ABOUT if (value := getattr(event, name, None)) is not None}


_ABOUT = ("target", "account", "subscription", "credit", "ticket", "state", "month", "revision", "percent")


@contextmanager
def logging_trace(trace: Trace) -> Iterator[None]:
    """Adds the trace id and span id to everything that is logged inside the block, even if tracing is off."""
    with structlog.contextvars.bound_contextvars(trace_id=trace.trace_id, span_id=trace.span_id):
        yield
