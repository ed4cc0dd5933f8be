"""Tests the connection to the trace collector by sending it an empty export."""

from __future__ import annotations

import os

import requests
from opentelemetry.util.re import parse_env_headers

from shared.runtime.diagnosis import Diagnosis
from shared.tracing.spans import ENDPOINT

_TIMEOUT_S = 10


def diagnose() -> list[Diagnosis]:
    url = (
        os.environ.get("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
        or f"{os.environ[ENDPOINT].rstrip('/')}/v1/traces"
    )
    headers = {
        "content-type": "application/x-protobuf",
        **parse_env_headers(_setting("HEADERS"), liberal=True),
    }
    certificate = _setting("CLIENT_CERTIFICATE")
    try:
        status = requests.post(
            url,
            headers=headers,
            timeout=_TIMEOUT_S,
            verify=_setting("CERTIFICATE") or True,
            cert=(certificate, _setting("CLIENT_KEY") or certificate) if certificate else None,
        ).status_code
    except OSError as error:
        advice = f"set {ENDPOINT} to its HTTP port (4318, not 4317), and check network and certificate"
        return [Diagnosis("warning", f"no answer ({type(error).__name__}): {advice}.")]
    if status in (401, 403):
        return [Diagnosis("error", f"it answers {status}: put its key into OTEL_EXPORTER_OTLP_HEADERS.")]
    if status in (404, 405, 415):
        return [Diagnosis("error", f"it answers {status}: set {ENDPOINT} to the address before /v1/traces.")]
    if status >= 300:
        return [Diagnosis("warning", f"it answers {status} to an empty export: look at its log.")]
    return [Diagnosis("ok", "it accepts traces")]


def _setting(name: str) -> str:
    return os.environ.get(f"OTEL_EXPORTER_OTLP_TRACES_{name}") or os.environ.get(
        f"OTEL_EXPORTER_OTLP_{name}", ""
    )
