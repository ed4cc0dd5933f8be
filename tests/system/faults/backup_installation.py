"""An installation to lose and to restore: services with a broker and a PostgreSQL of their own."""

from __future__ import annotations

import asyncio
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from rich.console import Console
from sqlalchemy import NullPool, Table, create_engine, make_url, select, text

from cli.local.local_kafka import fetch_kafka, start_local_kafka
from cli.local.ports import HOST, free_port
from garant.client import send_request
from garant.events import Event
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import JOURNAL
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.kit.postgres_server import PostgresServer, find_programs
from tests.kit.waiting import eventually
from tests.system.faults.garant_processes import GarantProcess, foreign_environment, is_ready, process_starter

DATABASES = ("billing", "support", "status")
"""Each belongs to the service of the same name."""
SERVICES = ("sla", *DATABASES)
_TOKEN = "token-of-the-tests"  # noqa: S105


class BackedUpServices:
    """The SLA service, billing, support and the status page. `settings` are added to the environment of
    the services and commands that start from then on."""

    def __init__(self, home: Path, settings: Mapping[str, str] | None = None) -> None:
        self.home, self.settings = home, dict(settings or {})
        self._running: dict[str, GarantProcess] = {}
        self._ports = {name: free_port() for name in SERVICES} | {"status_public": free_port()}
        self._server = PostgresServer()
        self._admin = create_engine(self._server.url, isolation_level="AUTOCOMMIT")
        for name in DATABASES:
            self._execute(f"CREATE DATABASE {name}")
        keep_terms_in_billing(self._url("billing"))
        self._start_broker()
        ensure_topics(self.kafka)

    @property
    def postgres(self) -> PostgresServer:
        return self._server

    def replace_broker(self) -> None:
        """Stop the broker, delete its disk, and start another one on an empty disk."""
        self._broker.stop()
        shutil.rmtree(self.home / "kafka")
        self._start_broker()

    def _start_broker(self) -> None:
        self._broker = start_local_kafka(self.home / "kafka", free_port(), fetch_kafka(Console(quiet=True)))
        self.kafka = KafkaSettings(
            bootstrap=self._broker.bootstrap, target_partitions=4, account_partitions=3
        )

    def start(self, *names: str, path: str = "/ready") -> None:
        """Start services that do not run, all by default. Return once `path` says that they are ready."""
        starting = [name for name in names or SERVICES if name not in self._running]
        for name in starting:
            self._running[name] = process_starter().start(["run", name], self._environment(), self._log(name))
        for name in starting:  # the status page is not ready without its targets
            eventually(lambda name=name: self.is_ready(name, "/live" if name == "status" else path))

    def kill(self, *names: str) -> None:
        """Kill services, all by default."""
        for name in names or tuple(self._running):
            self._running.pop(name).kill()

    def request(self, service: str, method: str, path: str, body: Any = None) -> Any:
        """What the API of a service answers; it must succeed."""
        headers = {"Authorization": f"Bearer {_TOKEN}", "Garant-Author": "vera"}
        response = send_request(method, self.address(service) + path, body, headers)
        assert response.status < 300, response.text
        return response.json() if response.text else None

    def garant(self, *arguments: str) -> str:
        """What a command prints; it must succeed."""
        status, output = self._run_garant(arguments)
        assert status == 0, output
        return output

    def refusal(self, *arguments: str, expected: int = 1) -> str:
        """The message with which a command fails."""
        status, output = self._run_garant(arguments)
        assert status == expected, output
        return output

    def dump(self, *names: str) -> None:
        """Dump databases, as docs/operations says."""
        for name in names:
            self._run_postgres(
                "pg_dump", "--format=custom", f"--file={self._dump_file(name)}", self._url(name)
            )

    def empty(self, name: str) -> None:
        """Replace a database by one without tables."""
        self._execute(f"DROP DATABASE {name} WITH (FORCE)")
        self._execute(f"CREATE DATABASE {name}")

    def restore(self, *names: str) -> None:
        """Replace databases by their dumps."""
        for name in names:
            self.empty(name)
            self._run_postgres(
                "pg_restore", "--exit-on-error", f"--dbname={self._url(name)}", self._dump_file(name)
            )

    def rows(self, database: str, *tables: Table) -> dict[str, list[dict[str, Any]]]:
        """The rows of these tables, by the table's name and in the order of their keys."""
        engine = create_engine(make_url(self._server.url).set(database=database), poolclass=NullPool)
        with engine.connect() as connection:
            queries = {table.name: select(table).order_by(*table.primary_key) for table in tables}
            return {name: [row._asdict() for row in connection.execute(one)] for name, one in queries.items()}

    def publish(self, *events: Event) -> None:
        asyncio.run(publish_events(self.kafka, events, "/test"))

    def digests(self, ends: Mapping[int, int]) -> dict[int, str]:
        """The running digest of each journal partition before the offset in `ends`, by a replay."""
        digests = {}
        for partition, end in ends.items():
            projection = SlaProjection(History(partition=partition))
            for record in read_topic(self.kafka, JOURNAL, {partition: 0}):
                if record.offset < end:
                    projection.apply(record.offset, record.value or b"")
            digests[partition] = projection.history.digest.hex()
        return digests

    def credits(self, subscription: str) -> list[tuple[str, int, str]]:
        """Every credit booked for a subscription: its id, revision and amount."""
        entries = self.request("billing", "GET", f"/subscriptions/{subscription}/ledger")
        return sorted((one["credit"], one["revision"], one["amount"]) for one in entries if one["revision"])

    def wait_for_credits(self, subscription: str, count: int) -> list[tuple[str, int, str]]:
        """The same, once there are `count`."""
        eventually(lambda: len(self.credits(subscription)) == count)
        return self.credits(subscription)

    def close(self) -> None:
        self.kill()
        self._broker.stop()
        self._admin.dispose()
        self._server.close()

    def _environment(self) -> dict[str, str]:
        environment = {
            **foreign_environment(),
            "GARANT_HOME": str(self.home),
            "GARANT_KAFKA_BOOTSTRAP": self.kafka.bootstrap,
            "GARANT_KAFKA_TARGET_PARTITIONS": str(self.kafka.target_partitions),
            "GARANT_KAFKA_ACCOUNT_PARTITIONS": str(self.kafka.account_partitions),
            "GARANT_SLA_PORT": str(self._ports["sla"]),
            "GARANT_SLA_UPTIME_SNAPSHOT_EVERY_S": "0.5",
            "GARANT_SLA_SNAPSHOT_EVERY_S": "1",
            "GARANT_BILLING_ISSUE_EVERY_S": "3600",
            "GARANT_STATUS_PORT": str(self._ports["status_public"]),
            "GARANT_STATUS_PUBLIC_URL": self.address("status_public"),
        }
        for call in ("STATUS_SUPPORT", "BILLING_SUPPORT", "BILLING_STATUS"):
            environment[f"GARANT_{call}_URL"] = self.address(call.partition("_")[2].lower())
            environment[f"GARANT_{call}_TOKEN"] = _TOKEN
        for name in DATABASES:
            port = "GARANT_STATUS_API_PORT" if name == "status" else f"GARANT_{name.upper()}_PORT"
            environment[port] = str(self._ports[name])
            environment[f"GARANT_{name.upper()}_TOKEN"] = _TOKEN
            environment[f"GARANT_{name.upper()}_DATABASE_URL"] = self._url(name)
        return environment | self.settings

    def address(self, name: str) -> str:
        return f"http://{HOST}:{self._ports[name]}"

    def is_ready(self, name: str, path: str = "/ready") -> bool:
        assert self._running[name].poll() is None, self._log(name).read_text()
        return is_ready(self._ports[name], path)

    def _run_garant(self, arguments: tuple[str, ...]) -> tuple[int, str]:
        log = self._log("command")
        log.unlink(missing_ok=True)
        status = process_starter().start(arguments, self._environment(), log).wait(300)
        return status, log.read_text()

    def _log(self, name: str) -> Path:
        return self.home / f"{name}.log"

    def _dump_file(self, name: str) -> str:
        return str(self.home / f"{name}.dump")

    def _url(self, database: str) -> str:
        url = make_url(self._server.url).set(drivername="postgresql", database=database)
        return url.render_as_string(hide_password=False)

    def _execute(self, statement: str) -> None:
        with self._admin.connect() as connection:
            connection.execute(text(statement))

    def _run_postgres(self, program: str, *arguments: str) -> None:
        result = subprocess.run([find_programs() / program, *arguments], capture_output=True, text=True)
        assert result.returncode == 0, result.stderr


def wait_for_outages(it: BackedUpServices) -> None:
    """Return once each partition of the journal has both outages: a subscription that comes before them gets
    its credits in more steps."""

    def count_changes() -> int:
        return sum(b"TargetStateChanged" in (each.value or b"") for each in read_topic(it.kafka, JOURNAL))

    eventually(lambda: count_changes() == 5 * it.kafka.partitions(JOURNAL))


def start_subscription(it: BackedUpServices, subscription: str) -> None:
    """Start a subscription, and wait for the credits of its outages where the SLA service runs."""
    body = {"account": f"A{subscription}", "subscription": subscription, "deployment": "cloud"}
    terms = {"price": "1200.00", "term": "year", "starts_on": "2026-10-01", "language": "fr"}
    it.request("billing", "POST", "/subscriptions", body | terms | {"targets": ["shop"]})


def open_ticket(it: BackedUpServices) -> str:
    body = {"account": "AS-1", "subscription": "S-1", "severity": "serious"}
    return str(it.request("support", "POST", "/tickets", body)["ticket"])
