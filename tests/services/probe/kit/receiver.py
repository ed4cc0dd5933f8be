"""A receiver in a process of its own, and the locations and targets that staff would add."""

from __future__ import annotations

import asyncio
from pathlib import Path

from cli.local.ports import HOST, free_port
from garant.client import send_request
from garant.events import Check, LocationConfigured, ProbeResults, TargetConfigured
from garant.events.codec import decode_probe_event
from garant.time import Instant, format_instant
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.locations.protocol import PATH_PREFIX, digest_token
from shared.topics import PROBE_RESULTS
from tests.kit.waiting import WITHIN_S, eventually
from tests.system.faults.garant_processes import is_ready, process_starter
from tests.system.faults.service_environment import kafka_environment


def token_of(location):
    return f"{location}_{'0' * 48}"


def location(name, monitor=None, **more):
    return LocationConfigured(name, digest_token(token_of(name)), Instant(0), "anna", monitor, **more)


def target(name, *locations, check="tcp:443", interval_s=1, **more):
    checks = (Check(check, True),)
    return TargetConfigured(name, name.title(), HOST, interval_s, checks, locations, 2, 2, "anna", **more)


def alert_call(starts_at, ends_at=None, names=("shop",)):
    """Alertmanager's call about alerts that are firing, or resolved if they have an end."""
    times = {"startsAt": format_instant(starts_at), "endsAt": format_instant(ends_at or 0)}
    same = {"status": "resolved" if ends_at else "firing", "annotations": {"summary": "x" * 500}, **times}
    return {"alerts": [{"labels": {"target": name}, "fingerprint": name, **same} for name in names]}


class Receiver:
    def __init__(self, kafka, home: Path):
        self.kafka, self.port, self.log = kafka, free_port(), home / "receiver.log"
        self.url = f"http://{HOST}:{self.port}{PATH_PREFIX}"
        self.process = None

    def start(self):
        arguments = ["run", "receiver", "--port", str(self.port)]
        self.process = process_starter().start(arguments, kafka_environment(self.kafka), self.log)
        eventually(lambda: is_ready(self.port) or self.process.poll() is not None)
        assert self.process.poll() is None, self.log.read_text()

    def kill(self):
        if self.process is not None:
            self.process.kill()

    def configure(self, *events):
        asyncio.run(publish_events(self.kafka, events, "/test"))

    def as_agent(self, name, path, body):
        headers = {"Authorization": f"Bearer {token_of(name)}"}
        return send_request("POST", f"{self.url}/agent/{path}", body, headers, timeout_s=WITHIN_S)

    def as_monitor(self, name, body=None):
        url = f"{self.url}/monitor/{token_of(name)}"
        return send_request("GET" if body is None else "POST", url, body, timeout_s=WITHIN_S)

    def published(self):
        return [decode_probe_event(one.value) for one in read_topic(self.kafka, PROBE_RESULTS)]

    def votes(self, name):
        """The last outcome and error of a location, by target."""
        records = (one for one in self.published() if isinstance(one, ProbeResults) and one.location == name)
        return {one.target: (one.outcome, one.error) for record in records for one in record.results}
