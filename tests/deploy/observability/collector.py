"""A collector of spans: receives them over OTLP/HTTP, as a real one does."""

from __future__ import annotations

import gzip
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pytest
from msgspec import Struct
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from shared.tracing import spans


class Span(Struct, frozen=True):
    """A span with its ids in hexadecimal digits; `parent` is empty where it has none."""

    service: str
    name: str
    trace_id: str
    span_id: str
    parent: str
    start_ns: int
    end_ns: int
    attributes: dict[str, Any]


class Collector:
    """Listens on 127.0.0.1. `environment` makes a process export all its spans to it, at once."""

    def __init__(self) -> None:
        self.spans: list[Span] = []
        self._lock = threading.Lock()
        collector = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                data = self.rfile.read(int(self.headers["Content-Length"]))
                if self.headers.get("Content-Encoding") == "gzip":
                    data = gzip.decompress(data)
                collector.receive(self.path, data)
                self.send_response(200)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_: Any) -> None:
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)

    @property
    def environment(self) -> dict[str, str]:
        """The variables for a process that is to be traced."""
        return {
            "OTEL_EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{self.server.server_port}",
            "OTEL_BSP_SCHEDULE_DELAY": "100",
            "OTEL_BSP_MAX_QUEUE_SIZE": "100000",
        }

    def receive(self, path: str, data: bytes) -> None:
        """Stores the spans of a request."""
        assert path == "/v1/traces"
        request = ExportTraceServiceRequest.FromString(data)
        spans = [
            _span(_attributes(group.resource.attributes)["service.name"], one)
            for group in request.resource_spans
            for scope in group.scope_spans
            for one in scope.spans
        ]
        with self._lock:
            self.spans += spans

    def find(self, name: str, **attributes: Any) -> list[Span]:
        """The spans with this name and these attributes; their prefix "garant." is added."""
        wanted = {f"garant.{key}": value for key, value in attributes.items()}
        with self._lock:
            return [
                one for one in self.spans if one.name == name and wanted.items() <= one.attributes.items()
            ]

    def find_complete_trace(self, span: Span) -> list[Span]:
        """The span and its ancestors up to the root; empty while some have not arrived."""
        with self._lock:
            by_id = {(one.trace_id, one.span_id): one for one in self.spans}
        trace = [span]
        while parent := trace[-1].parent:
            if (span.trace_id, parent) not in by_id:
                return []
            trace.append(by_id[span.trace_id, parent])
        return trace


@contextmanager
def run_collector() -> Iterator[Collector]:
    """Runs a collector."""
    collector = Collector()
    serving = threading.Thread(target=collector.server.serve_forever, daemon=True)
    serving.start()
    try:
        yield collector
    finally:
        collector.server.shutdown()
        collector.server.server_close()
        serving.join()


def _span(service: str, one: Any) -> Span:
    ids = (one.trace_id.hex(), one.span_id.hex(), one.parent_span_id.hex())
    times = (one.start_time_unix_nano, one.end_time_unix_nano)
    return Span(service, one.name, *ids, *times, _attributes(one.attributes))


def _attributes(attributes: Any) -> dict[str, Any]:
    return {one.key: getattr(one.value, one.value.WhichOneof("value")) for one in attributes}


@pytest.fixture
def collector(monkeypatch: pytest.MonkeyPatch) -> Iterator[Collector]:
    """Gets the spans of this process."""
    with run_collector() as collector:
        for name, value in collector.environment.items():
            monkeypatch.setenv(name, value)
        monkeypatch.setattr(spans, "_exporter", None)
        spans.start_tracing("garant-test", "", "")
        yield collector
