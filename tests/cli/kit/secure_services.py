"""The services as processes on a broker with permissions, each as its own user."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import httpx2 as httpx
from kafka import KafkaAdminClient

from cli.local.ports import HOST, free_port
from tests.cli.kit.secure_kafka import SecureKafka
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.system.faults.garant_processes import GarantProcess, process_starter

TOKEN = "token-of-the-test"  # noqa: S105


class SecuredServices:
    """SLA service, billing and support as processes; their logs are in `directory`."""

    def __init__(self, secure: SecureKafka, prefix: str, directory: Path) -> None:
        self.secure, self.prefix, self.directory = secure, prefix, directory
        self.ports = {name: free_port() for name in ("sla", "billing", "support")}
        self.processes: dict[str, GarantProcess] = {}
        keep_terms_in_billing(f"sqlite:///{directory / 'billing.db'}")

    def start(self, service: str) -> None:
        environment = {
            **os.environ,
            **self.secure.environment(service, self.prefix, CHECK_EVERY_S="0.5", WAIT_S="60"),
            "GARANT_HOME": str(self.directory),
            f"GARANT_{service.upper()}_PORT": str(self.ports[service]),
            f"GARANT_{service.upper()}_TOKEN": TOKEN,
            "GARANT_SLA_UPTIME_SNAPSHOT_EVERY_S": "0.2",
            "GARANT_SLA_SNAPSHOT_EVERY_S": "0.3",
        }
        self.processes[service] = process_starter().start(["run", service], environment, self.log(service))

    def log(self, service: str) -> Path:
        return self.directory / f"{service}.log"

    def is_ready(self, service: str) -> bool:
        assert self.processes[service].poll() is None, self.log(service).read_text()
        try:
            url = f"http://{HOST}:{self.ports[service]}/ready"
            return httpx.get(url, timeout=5, trust_env=False).status_code == 200
        except httpx.HTTPError:
            return False

    def request(self, service: str, method: str, path: str, body: Any = None) -> Any:
        response = httpx.request(
            method,
            f"http://{HOST}:{self.ports[service]}{path}",
            json=body,
            headers={"Authorization": f"Bearer {TOKEN}"},
            timeout=60,
            trust_env=False,
        )
        assert response.status_code < 400, response.text
        return response.json()

    def credits(self) -> set[str]:
        return {row["credit"] for row in self.request("billing", "GET", "/subscriptions/S-1/credits")}

    def consumed_topics(self, group: str) -> set[str]:
        """The topics in which the group has committed an offset."""
        admin = KafkaAdminClient(bootstrap_servers=self.secure.plain)
        try:
            offsets = admin.list_consumer_group_offsets(f"{self.prefix}garant-{group}")
            return {partition.topic.removeprefix(self.prefix) for partition in offsets}
        finally:
            admin.close()

    def stop(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()
