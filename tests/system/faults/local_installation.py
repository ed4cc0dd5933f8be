"""An installation on this machine that can be broken: a broker, PostgreSQL, and instances of services."""

from __future__ import annotations

import signal
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from rich.console import Console

from cli.local.local_kafka import LocalKafka, fetch_kafka, start_local_kafka
from cli.local.ports import HOST, free_port
from tests.kit.broker import FEW_PARTITIONS
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.kit.postgres_server import PostgresServer
from tests.kit.waiting import WITHIN_S
from tests.system.faults.broker_proxy import BrokerProxy
from tests.system.faults.garant_processes import (
    CLOCK,
    GarantProcess,
    change_clock,
    foreign_environment,
    is_ready,
    process_starter,
)
from tests.system.faults.installation import InstallationFailed, post_until_accepted
from tests.system.faults.small_disk import SmallDisk

TOKEN = "token-of-the-faults"  # noqa: S105
READY_WITHIN_S = 240.0
SLA, BILLING = ("sla-1", "sla-2", "sla-3"), ("billing-1", "billing-2")
SESSION_S = 4.0
"""After so long without a heartbeat, Kafka gives an instance's partitions to others."""


class Instance:
    """One instance of a service."""

    def __init__(self, name: str, home: Path, settings: Mapping[str, str]) -> None:
        self.name, self.service = name, name.partition("-")[0]
        self.port, self.log = free_port(), home / f"{name}.log"
        self.process: GarantProcess | None = None
        self.failpoint = ""
        """Where the process dies that was started last."""
        self._is_paused = False
        self._environment = {**foreign_environment(), **settings, "GARANT_HOME": str(home / name)}

    def start(self, failpoint: str = "") -> None:
        """Start it, or start it again."""
        self.failpoint = failpoint
        environment = {**self._environment, "GARANT_FAILPOINTS": failpoint}
        arguments = ["run", self.service, "--port", str(self.port)]
        self.process = process_starter().start(arguments, environment, self.log)

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def is_ready(self) -> bool:
        return self.is_running() and not self._is_paused and is_ready(self.port)

    def kill(self) -> None:
        """`kill -9`."""
        if self.process is not None:
            self.process.kill()
        self._is_paused = False

    def stop(self) -> None:
        """Stop it in good order."""
        assert self.process is not None
        self.process.send_signal(signal.SIGTERM)
        try:
            self.process.wait(WITHIN_S)
        except TimeoutError:
            raise InstallationFailed(f"{self.name} does not stop; see {self.log}") from None

    def pause(self) -> None:
        assert self.process is not None
        self.process.send_signal(signal.SIGSTOP)
        self._is_paused = True

    def resume(self) -> None:
        assert self.process is not None
        self.process.send_signal(signal.SIGCONT)
        self._is_paused = False


class LocalInstallation:
    """Three instances of the SLA service, the last of them behind `proxy`, and two of billing. The broker's
    data is on `disk`, if one is given."""

    def __init__(self, home: Path, disk: SmallDisk | None = None, *, is_long: bool = True) -> None:
        self.home, self.disk = home, disk
        self._partitions = {} if is_long else FEW_PARTITIONS
        self.instances: dict[str, Instance] = {}
        self._clock = home / "clock"
        self._clock_offset_s = 0.0
        self._ports = {name: free_port() for name in ("broker", "behind_proxy", "controller")}
        self._jars = fetch_kafka(Console(quiet=True))
        self.broker: LocalKafka | None = None

    def start(self) -> None:
        """Start everything, and return once it is ready."""
        self.proxy = BrokerProxy(self._ports["behind_proxy"])
        self.start_broker()
        self.database = PostgresServer()
        keep_terms_in_billing(self.database.url)
        self.run_garant("platform", "topics", "apply")
        for name in (*SLA, *BILLING):
            (self.home / name).mkdir()
            self.instances[name] = Instance(name, self.home, self._settings(name))
            self.instances[name].start()
        self.wait_until_ready()

    def _settings(self, name: str) -> dict[str, str]:
        port = self.proxy.port if name == SLA[-1] else self._ports["broker"]
        return {
            "GARANT_KAFKA_BOOTSTRAP": f"{HOST}:{port}",
            **self._partitions,
            "GARANT_KAFKA_WAIT_S": "600",
            "GARANT_KAFKA_SESSION_S": f"{SESSION_S if name in SLA else SESSION_S / 2:g}",
            "GARANT_SLA_INSTANCE": name if name == SLA[0] else "",  # Kafka has to give up the others first
            "GARANT_SLA_UPTIME_SNAPSHOT_EVERY_S": "0.5",
            "GARANT_SLA_SNAPSHOT_EVERY_S": "1",
            "GARANT_BILLING_TOKEN": TOKEN,
            "GARANT_BILLING_DATABASE_URL": self.database.url,
            "GARANT_BILLING_ISSUE_EVERY_S": "3600",
            "GARANT_BILLING_CREDIT_LIMIT_PER_ACCOUNT_DAY": "none",
            "GARANT_BILLING_CREDIT_LIMIT_PER_DAY": "none",
            CLOCK: str(self._clock),
        }

    @property
    def bootstrap(self) -> str:
        return f"{HOST}:{self._ports['broker']}"

    def start_broker(self) -> None:
        ports = self._ports
        properties = {
            "listeners": f"PLAINTEXT://{HOST}:{ports['broker']},PROXIED://{HOST}:{ports['behind_proxy']},"
            f"CONTROLLER://{HOST}:{ports['controller']}",
            "advertised.listeners": f"PLAINTEXT://{self.bootstrap},PROXIED://{HOST}:{self.proxy.port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "controller.quorum.voters": f"1@{HOST}:{ports['controller']}",
        }
        data = (self.disk.folder if self.disk else self.home) / "kafka"
        self.broker = start_local_kafka(data, ports["broker"], self._jars, properties)

    def kill_broker(self) -> None:
        """`kill -9`."""
        assert self.broker is not None
        self.broker.process.kill()
        self.broker.process.wait()

    def wait_for_end_of_broker(self, within_s: float) -> None:
        """Return once the broker has stopped by itself."""
        assert self.broker is not None
        deadline = time.monotonic() + within_s
        while self.broker.alive():
            if time.monotonic() > deadline:
                raise InstallationFailed(f"the broker still runs after {within_s:g} s")
            self.restart_ended()
            time.sleep(0.2)

    def restart_ended(self) -> None:
        """Start whatever has ended, as a supervisor does."""
        for instance in self.instances.values():
            if not instance.is_running():
                instance.start()

    def wait_until_ready(self) -> None:
        """Start whatever has ended, and return once all are ready."""
        deadline = time.monotonic() + READY_WITHIN_S
        while waiting := [one for one in self.instances.values() if not one.is_ready()]:
            if time.monotonic() > deadline:
                logs = "\n".join(f"{one.name}: {one.log.read_text()[-1500:]}" for one in waiting)
                raise InstallationFailed(f"not ready within {READY_WITHIN_S:g} s: {logs}")
            self.restart_ended()
            time.sleep(0.1)

    @contextmanager
    def only(self, *names: str) -> Iterator[None]:
        """Stop all other instances meanwhile."""
        others = {name: one for name, one in self.instances.items() if name not in names}
        for name, instance in others.items():
            instance.stop()
            del self.instances[name]
        try:
            yield
        finally:
            self.instances |= others

    def set_clock(self, offset_s: float) -> None:
        """Set the wall clocks of all instances off by so many seconds."""
        self._clock_offset_s = offset_s
        change_clock(self._clock, offset_s)

    def advance_clock(self, seconds: float) -> None:
        """Set the wall clocks of all instances further ahead."""
        self.set_clock(self._clock_offset_s + seconds)

    def post_to_billing(self, path: str, body: object, key: str) -> None:
        """POST to any billing instance until one has accepted it: the same `key` counts once."""

        def urls() -> list[str]:
            billing = [one for one in self.instances.values() if one.service == "billing"]
            return [f"http://{HOST}:{one.port}" for one in billing]

        post_until_accepted(urls, TOKEN, path, body, key)

    def run_garant(self, *arguments: str) -> None:
        """Run a command of Garant's, which must succeed."""
        settings, log = self._settings(BILLING[0]), self.home / "command.log"
        status = process_starter().start(arguments, {**foreign_environment(), **settings}, log).wait(600)
        if status != 0:
            raise InstallationFailed(f"garant {' '.join(arguments)} ended with {status}:\n{log.read_text()}")

    def close(self) -> None:
        """Kill everything."""
        for instance in self.instances.values():
            instance.kill()
        if self.broker is not None:
            self.kill_broker()
        self.proxy.shut_down()
        self.database.close()
