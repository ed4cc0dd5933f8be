"""Services as processes, from a probed target to an invoice."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from cli.local.ports import HOST, free_port
from garant.client import send_request
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import UPTIME_CHANGES, Topic
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.services.billing.kit.basics import UNTAXED_SELLER
from tests.system.faults.garant_processes import GarantProcess, is_ready, process_starter
from tests.system.faults.service_environment import kafka_environment

TOKEN = "token-of-the-test"  # noqa: S105
PROBES = """
locations: [here]
allow: [loopback]
targets:
  - target: shop
    name: Shop
    host: 127.0.0.1
    interval_s: 1
    confirm_down: 2
    confirm_up: 2
    checks: [{{kind: tcp, port: {tcp}}}, {{kind: http, port: {http}, path: /}}]
"""


class ProbedServices:
    """An application, the agent that probes it, the SLA service and billing, each a process of its own."""

    def __init__(self, kafka: KafkaSettings, home: Path) -> None:
        self.kafka, self.home = kafka, home
        self.ports = {name: free_port() for name in ("http", "tcp", "sla", "billing", "probe")}
        self.processes: dict[str, GarantProcess] = {}
        keep_terms_in_billing(f"sqlite:///{home / 'billing.db'}")
        config = home / "probes.yaml"
        config.write_text(PROBES.format(**self.ports))
        port = {name: str(number) for name, number in self.ports.items()}
        self.commands = {
            "application": ["demo", "serve"],
            "sla": ["run", "sla", "--port", port["sla"]],
            "billing": ["run", "billing", "--port", port["billing"]],
            "probe": ["run", "probe", "--config", str(config), "--location", "here", "--port", port["probe"]],
        }
        self.environment = {
            **kafka_environment(kafka),
            "GARANT_HOME": str(home),
            "GARANT_DEMO_HTTP_PORT": port["http"],
            "GARANT_DEMO_TCP_PORT": port["tcp"],
            "GARANT_BILLING_TOKEN": TOKEN,
            "GARANT_BILLING_ISSUE_EVERY_S": "1",
            "GARANT_BILLING_SELLER_FILE": str(UNTAXED_SELLER),
            "GARANT_SLA_INSTANCE": "sla",
            "GARANT_SLA_SNAPSHOT_EVERY_S": "0.5",
            "GARANT_SLA_UPTIME_SNAPSHOT_EVERY_S": "0.5",
        }

    def start(self, *names: str) -> None:
        for name in names:
            arguments, log = self.commands[name], self.home / f"{name}.log"
            self.processes[name] = process_starter().start(arguments, self.environment, log)

    def kill(self, *names: str) -> None:
        for name in names:
            self.processes[name].kill()

    def is_ready(self, *names: str) -> bool:
        for name in names:
            assert self.processes[name].poll() is None, (self.home / f"{name}.log").read_text()
        return all(is_ready(self.ports[name]) for name in names)

    def billing(self, method: str, path: str, body: Any = None) -> Any:
        """The answer of billing's API."""
        url = f"http://{HOST}:{self.ports['billing']}{path}"
        response = send_request(method, url, body, {"Authorization": f"Bearer {TOKEN}"})
        assert response.status < 400, response.text
        return response.json()

    def events(self, topic: Topic) -> list[dict[str, Any]]:
        return [json.loads(record.value or b"{}") for record in read_topic(self.kafka, topic)]

    def state(self) -> str | None:
        """The last state of the application."""
        changes = [event for event in self.events(UPTIME_CHANGES) if event["type"] == "TargetStateChanged"]
        return max(changes, key=lambda event: str(event["at"]))["state"] if changes else None
