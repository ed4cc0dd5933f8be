"""Exports spans with OpenTelemetry's SDK, under Garant's own ids. Imported only if tracing is on."""

from __future__ import annotations

import atexit
import logging
import os
import threading
from collections.abc import Mapping
from contextvars import ContextVar
from typing import Any

from opentelemetry import trace
from opentelemetry.context import Context
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from opentelemetry.sdk.trace.id_generator import IdGenerator
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF, ALWAYS_ON, Sampler, TraceIdRatioBased

from shared.tracing.context import Trace
from shared.tracing.types import Kind, TracingMisconfigured

_KINDS = {
    "internal": trace.SpanKind.INTERNAL,
    "producer": trace.SpanKind.PRODUCER,
    "consumer": trace.SpanKind.CONSUMER,
}
_SAMPLED = trace.TraceFlags(trace.TraceFlags.SAMPLED)
_FLUSH_S = 2.0
"""How long an exiting process waits for the collector. It is short so that a restart is not held up."""
_NS = 1_000_000

_current: ContextVar[Trace] = ContextVar("the span that is being exported")


class _OwnIds(IdGenerator):
    """Makes the SDK use the ids in our records' `traceparent` headers, instead of random ones."""

    def generate_trace_id(self) -> int:
        return int(_current.get().trace_id, 16)

    def generate_span_id(self) -> int:
        return int(_current.get().span_id, 16)


class SpanExporter:
    """Sends this process's spans to the collector in the background. Spans that it rejects are dropped."""

    def __init__(self, service: str, instance: str, version: str) -> None:
        # The library warns of each failed attempt; only that spans were dropped is worth a line.
        logging.getLogger("opentelemetry.exporter").setLevel(logging.ERROR)
        named = {"service.instance.id": instance, "service.version": version}
        if not os.environ.get("OTEL_SERVICE_NAME"):
            named["service.name"] = service
        provider = TracerProvider(
            sampler=sampler(os.environ),
            resource=Resource.create(named),
            id_generator=_OwnIds(),
            shutdown_on_exit=False,
        )
        provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
        self._tracer = provider.get_tracer("garant", version)
        atexit.register(_flush, provider)

    def export(
        self,
        name: str,
        own: Trace,
        parent: Trace | None,
        start_ms: int,
        end_ms: int,
        kind: Kind,
        attributes: Mapping[str, str | int | bool],
    ) -> None:
        """See `shared.tracing.spans.record_span`."""
        context = Context()
        if parent is not None:
            context = trace.set_span_in_context(trace.NonRecordingSpan(_span_context(parent)), context)
        token = _current.set(own)
        try:
            span = self._tracer.start_span(name, context, _KINDS[kind], attributes, start_time=start_ms * _NS)
        finally:
            _current.reset(token)
        span.end(end_ms * _NS)


def _span_context(span: Trace) -> trace.SpanContext:
    return trace.SpanContext(
        int(span.trace_id, 16), int(span.span_id, 16), is_remote=True, trace_flags=_SAMPLED
    )


def sampler(environment: Any) -> Sampler:
    """Returns the sampler set by `OTEL_TRACES_SAMPLER` and `OTEL_TRACES_SAMPLER_ARG`. It decides by trace id
    alone, so all services export the same, complete traces. Raises TracingMisconfigured."""
    name = environment.get("OTEL_TRACES_SAMPLER") or "parentbased_always_on"
    match name.strip().lower().removeprefix("parentbased_"):
        case "always_on":
            return ALWAYS_ON
        case "always_off":
            return ALWAYS_OFF
        case "traceidratio":
            try:
                return TraceIdRatioBased(float(environment.get("OTEL_TRACES_SAMPLER_ARG") or "1"))
            except ValueError:
                raise TracingMisconfigured(
                    f"OTEL_TRACES_SAMPLER_ARG is {environment['OTEL_TRACES_SAMPLER_ARG']!r}: set the share "
                    "of traces to keep, a number from 0 to 1."
                ) from None
    raise TracingMisconfigured(
        f"OTEL_TRACES_SAMPLER is {name!r}: set it to always_on, always_off or traceidratio (then "
        "OTEL_TRACES_SAMPLER_ARG is the share of traces to keep), each also with parentbased_ before it."
    )


def _flush(provider: TracerProvider) -> None:
    ending = threading.Thread(target=provider.shutdown, daemon=True)
    ending.start()
    ending.join(_FLUSH_S)
