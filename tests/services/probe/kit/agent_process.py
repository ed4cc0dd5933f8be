"""An agent as a process, and the results that it publishes."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from garant.events.codec import decode_probe_event
from shared.kafka.blocking_reader import Record, read_topic
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES
from tests.kit.waiting import WITHIN_S
from tests.services.sla.kit.service import values

LISTENER = """
import socket
listening = socket.create_server(("127.0.0.1", 0))
print(listening.getsockname()[1], flush=True)
while True:
    listening.accept()[0].close()
"""
CONFIGURATION = """
locations: [zurich, geneva, lugano]
allow: [loopback]
targets:
  - target: app
    name: {name}
    host: 127.0.0.1
    interval_s: 1
    checks:
      - {{kind: tcp, port: {port}}}
"""


@pytest.fixture
def port() -> Iterator[int]:
    """The port of a target in a process of its own."""
    listener = subprocess.Popen([sys.executable, "-c", LISTENER], stdout=subprocess.PIPE, text=True)
    assert listener.stdout is not None
    yield int(listener.stdout.readline())
    listener.kill()
    listener.wait()


@contextmanager
def agent(config: Path, health: int, bootstrap: str) -> Iterator[subprocess.Popen[bytes]]:
    """A real agent at geneva; killed hard at the end unless it has ended."""
    process = subprocess.Popen(
        [
            sys.executable, "-c", "from cli.run import app; app()",
            "probe", "--config", str(config), "--location", "geneva", "--port", str(health),
        ],
        env={**os.environ, "GARANT_HOME": str(config.parent), "GARANT_KAFKA_BOOTSTRAP": bootstrap},
    )  # fmt: skip
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def ask(health: int, path: str) -> dict[str, object]:
    with urllib.request.urlopen(f"http://127.0.0.1:{health}{path}", timeout=60) as answer:
        found: dict[str, object] = json.load(answer)
        return found


def read_metric(health: int, name: str) -> float:
    with urllib.request.urlopen(f"http://127.0.0.1:{health}/metrics", timeout=60) as answer:
        lines = answer.read().decode().splitlines()
    return next((float(line.split()[-1]) for line in lines if line.startswith(name)), 0)


def wait_for(what: Callable[[], bool], within_s: float = WITHIN_S) -> None:
    deadline = time.monotonic() + within_s
    while True:
        try:
            if what():
                return
        except OSError:
            pass
        assert time.monotonic() < deadline, "did not happen in time"
        time.sleep(0.1)


def published(settings: KafkaSettings) -> list[Record]:
    return list(read_topic(settings, PROBE_RESULTS))


def count(settings: KafkaSettings, kind: type) -> int:
    return sum(isinstance(decode_probe_event(record.value or b""), kind) for record in published(settings))


GOLDEN = (
    b'{"type":"TargetConfigured","target":"shop","name":"Shop","host":"shop.example.ch","interval_s":30,'
    b'"checks":[{"check":"https:/health","required":true}],"locations":["geneva"],"confirm_down":2,'
    b'"confirm_up":2,"author":"anna","page_group":"shops"}'
)


def states(settings):
    events = map(json.loads, values(settings, UPTIME_CHANGES))
    return {event["target"]: event["state"] for event in events if event["type"] == "TargetStateChanged"}
