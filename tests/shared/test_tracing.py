"""The trace of a record is derived from its cause, and spans are exported only where a collector is named."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from types import SimpleNamespace

import pytest
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF, ALWAYS_ON, Decision

from garant.events.origin import Origin
from shared.kafka.cloudevents import event_headers
from shared.tracing import spans
from shared.tracing.context import (
    TRACEPARENT,
    Trace,
    add_trace_header,
    cause_of,
    new_trace,
    trace_from_headers,
)
from shared.tracing.otel_exporter import sampler
from shared.tracing.types import TracingMisconfigured

TRACE = Trace("4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7")


def record(value: bytes = b"{}", offset: int = 7, **headers: bytes | None) -> SimpleNamespace:
    """A record as a consumer gets it."""
    return SimpleNamespace(partition=3, offset=offset, value=value, headers=tuple(headers.items()))


def headers(step: int = 0) -> dict[str, str]:
    """The headers of a record to publish."""
    origin = Origin("probe.results", 3, 7, step)
    return event_headers(b"{}", type_name="X", source="/garant/sla/uptime", time_ms=0, origin=origin)


@pytest.mark.parametrize("value", [TRACE.header, TRACE.header.replace("00-", "01-", 1) + "-later-versions"])
def test_the_trace_is_read_from_the_header(value: str) -> None:
    assert trace_from_headers([("ce_id", b"x"), (TRACEPARENT, value.encode())]) == TRACE


@pytest.mark.parametrize(
    "value",
    [
        *(b"", None, b"\xff", b"hello", b"00-1-2-01", TRACE.header.upper().encode()),
        b"ff" + TRACE.header.encode()[2:],
        b"00-" + b"0" * 32 + b"-00f067aa0ba902b7-01",
        b"00-4bf92f3577b34da6a3ce929d0e0e4736-" + b"0" * 16 + b"-01",
    ],
)
def test_an_invalid_header_is_ignored(value: bytes | None) -> None:
    assert trace_from_headers([(TRACEPARENT, value or b"")]) is None
    assert cause_of(record(traceparent=value), "probe.results") == cause_of(record(), "probe.results")


def test_a_record_belongs_to_the_trace_of_its_cause() -> None:
    cause = cause_of(record(traceparent=TRACE.header.encode()), "probe.results")
    assert (cause.trace, cause.parent) == (TRACE, TRACE)
    published = headers()
    span = add_trace_header(published, cause.trace)
    assert published == headers() | {TRACEPARENT: span.header}
    assert (span.trace_id, span.span_id != TRACE.span_id) == (TRACE.trace_id, True)


def test_derived_ids_never_change() -> None:
    """A record that is published again after a crash, or an upgrade, must have the same bytes."""
    cause = cause_of(record(b'{"type":"ProbeResult"}'), "probe.results")
    assert cause.trace == new_trace("probe.results/3/7/0", b'{"type":"ProbeResult"}')
    published = headers()
    add_trace_header(published, cause.trace)
    assert published[TRACEPARENT] == "00-e44359415dcabe535c4cc5ff772b95aa-5864d4322a3a66a4-01"


def test_each_record_without_a_trace_begins_its_own() -> None:
    causes = [cause_of(record(value, offset), "probe.results") for value in (b"a", b"b") for offset in (1, 2)]
    assert len({cause.trace.trace_id for cause in causes}) == 4
    assert [cause.parent for cause in causes] == [None] * 4


def test_each_step_service_and_partition_has_its_own_span() -> None:
    """An event that concerns all accounts is in every partition of the journal, with the same id."""
    own = [add_trace_header(headers(step), TRACE, partition) for step in (0, 1) for partition in (0, 1, 2)]
    own += [TRACE.child("billing", "consume"), TRACE.child("support", "consume")]
    assert len(set(own)) == len(own) == 8


# Exporting


def run(program: str, **environment: str) -> subprocess.CompletedProcess[str]:
    others = {name: value for name, value in os.environ.items() if not name.startswith("OTEL_")}
    return subprocess.run(
        [sys.executable, "-c", program], env=others | environment, capture_output=True, text=True, timeout=120
    )


SERVICES = """
import sys
import services.sla.app, services.billing.app, services.support.app, services.status.app
from shared.tracing import spans
spans.start_tracing("garant-sla", "0", "1")
assert not spans.tracing_enabled()
print([name for name in sys.modules if name.startswith(("opentelemetry.sdk", "opentelemetry.exporter"))])
"""


@pytest.mark.slow
def test_without_a_collector_the_sdk_is_not_even_imported() -> None:
    done = run(SERVICES, OTEL_EXPORTER_OTLP_ENDPOINT="")
    assert (done.stdout, done.returncode) == ("[]\n", 0), done.stderr


AWAY = """
import time
from shared.tracing import spans
from shared.tracing.context import Trace
spans.start_tracing("garant-sla", "0", "1")
began = time.monotonic()
for _ in range(5_000):
    spans.record_span("publish X", Trace("1" * 32, "2" * 16), None, 0)
assert time.monotonic() - began < 60
print("recorded")
"""


@pytest.mark.slow
def test_a_collector_that_is_away_holds_up_nobody() -> None:
    done = run(AWAY, OTEL_EXPORTER_OTLP_ENDPOINT="http://127.0.0.1:1")
    assert (done.stdout, done.returncode) == ("recorded\n", 0), done.stderr


def test_the_sampler_decides_by_the_trace_alone() -> None:
    assert sampler({}) is ALWAYS_ON
    assert sampler({"OTEL_TRACES_SAMPLER": "parentbased_always_off"}) is ALWAYS_OFF
    half = {"OTEL_TRACES_SAMPLER": "parentbased_traceidratio", "OTEL_TRACES_SAMPLER_ARG": "0.5"}
    ids = [int(new_trace("place", str(number).encode()).trace_id, 16) for number in range(1_000)]

    def sampled() -> list[int]:
        decide = sampler(half).should_sample
        return [one for one in ids if decide(None, one, "x").decision is Decision.RECORD_AND_SAMPLE]

    assert 400 < len(sampled()) < 600
    assert sampled() == sampled()


@pytest.mark.parametrize(
    ("name", "value"),
    [("OTEL_TRACES_SAMPLER", "some"), ("OTEL_TRACES_SAMPLER_ARG", "half"), ("OTEL_TRACES_SAMPLER_ARG", "2")],
)
def test_a_wrong_sampler_is_named_in_one_line(name: str, value: str) -> None:
    with pytest.raises(TracingMisconfigured, match=f"{name} is '{value}'.*set") as error:
        sampler({"OTEL_TRACES_SAMPLER": "traceidratio", name: value})
    assert "\n" not in str(error.value)


def test_another_protocol_than_http_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://collector:4317")
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")
    with pytest.raises(TracingMisconfigured, match="set it to http/protobuf"):
        spans.start_tracing("garant-sla", "0", "1")


# Logs

LOGGED = """
import logging
import structlog
from shared.runtime import logs
from shared.tracing import spans
from shared.tracing.context import Trace
logs.configure()
structlog.get_logger().info("before")
logs.identify("garant-sla", "sla-0", "1")
with spans.logging_trace(Trace("1" * 32, "2" * 16)):
    structlog.get_logger().info("traced", account="A-1")
structlog.get_logger().debug("quiet")
logging.getLogger("a.library").warning("from %s", "a library")
"""


def test_each_log_line_is_json_with_its_service_and_trace() -> None:
    done = run(LOGGED, GARANT_LOG_LEVEL="")
    before, traced, library = (json.loads(line) for line in done.stderr.splitlines())
    assert {"service", "trace_id"}.isdisjoint(before)
    assert (traced["service"], traced["instance"], traced["account"]) == ("garant-sla", "sla-0", "A-1")
    assert (traced["trace_id"], traced["span_id"]) == ("1" * 32, "2" * 16)
    assert (library["event"], library["level"], library["logger"]) == (
        "from a library",
        "warning",
        "a.library",
    )
    assert (library["service"], "trace_id" in library) == ("garant-sla", False)


@pytest.mark.slow
@pytest.mark.parametrize(("level", "lines"), [("debug", 4), ("error", 0)])
def test_the_log_level_comes_from_the_environment(level: str, lines: int) -> None:
    assert len(run(LOGGED, GARANT_LOG_LEVEL=level).stderr.splitlines()) == lines
