"""A probe agent that is killed, the target that it probes, and what must be on the log afterwards."""

from __future__ import annotations

import json
import signal
import socket
import threading
import time
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from cli.local.ports import HOST, free_port
from garant.client import send_request
from garant.events import CheckOutcome, ProbeEvent, ProbeResults, TargetDeclared
from garant.events.codec import decode_probe_event
from garant.time import SECOND, Instant
from services.probe.checks.check_result import SlotResults
from services.probe.results.records import WaitingEvent, decode_record, encode_record
from services.probe.results.spool import Spool
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS
from tests.kit.waiting import WITHIN_S
from tests.system.faults.broker_proxy import BrokerProxy
from tests.system.faults.garant_processes import GarantProcess, process_starter
from tests.system.faults.service_environment import Storage, kafka_environment, wait_until

WAITING = 1_200
"""Results that wait in the spool from the beginning: more than two groups."""
UNCERTAIN_MS = 3 * SECOND
"""Results younger than this may be lost: an agent that dies may take its last two seconds with it."""


type SlotResult = tuple[int, CheckOutcome]
"""One result, with its slot."""


def split_event(event: WaitingEvent | ProbeEvent) -> list[TargetDeclared | SlotResult]:
    """The results in an event of the spool or the topic; a declaration as it is."""
    if isinstance(event, ProbeResults | SlotResults):
        return [(event.slot, result) for result in event.results]
    return [event] if isinstance(event, TargetDeclared) else []


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class Target:
    """A listener that notes when somebody connected to it, in milliseconds since 1970."""

    def __init__(self) -> None:
        self._listener = socket.create_server((HOST, 0))
        self.port = self._listener.getsockname()[1]
        self.connected_at: list[int] = []
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self.connected_at.append(now_ms())
                client.close()


class Agent:
    """An agent at "geneva" that probes a target called `name`, and others at the same address. Its spool
    holds what an outage of Kafka left."""

    def __init__(self, kafka: KafkaSettings, name: str, storage: Storage, targets: int) -> None:
        self.kafka, self.name, self.storage, self.targets = kafka, name, storage, targets
        self.proxy, self.target = BrokerProxy(int(kafka.bootstrap.rpartition(":")[2])), Target()
        self.process: GarantProcess | None = None
        self.spooled: set[TargetDeclared | SlotResult] = set()
        """What the spool held at the beginning or at some death: none of it may be lost."""
        self.probed_slots: set[int] = set()
        """Slots in which the target was probed long enough before each death: none may be lost."""
        self._log, self._config = storage.home / "probe.log", storage.home / "agent.yaml"
        self._starts, self._started_at, self._port = 0, 0, free_port()
        self._fill_spool()

    def _fill_spool(self) -> None:
        first = (now_ms() // SECOND - WAITING - 60) * SECOND
        check = f"tcp:{self.target.port}"
        slots = [
            SlotResults(
                Instant(first + number * SECOND), (CheckOutcome(self.name, check, "up", number, None),)
            )
            for number in range(WAITING)
        ]
        self.spooled |= {each for slot in slots for each in split_event(slot)}
        spool = Spool(self.storage.folder / "probe" / "geneva" / "spool", max_bytes=1 << 20, max_age_s=1e6)
        spool.append([encode_record(slot) for slot in slots])
        spool.close()

    def start(
        self, failpoint: str = "", reaches_kafka_after_s: float | None = 2, **settings: str
    ) -> GarantProcess:
        """Start the agent. Its target has another name than before, and is to be declared anew. Kafka can be
        reached some seconds after the agent has answered, if at all."""
        self.proxy.close()
        self._starts += 1
        self._config.write_text(
            "locations: [geneva]\nallow: [loopback]\nspool: {max_mb: 1}\ntargets:\n"
            + "".join(
                f"  - {{target: {target}, name: {target} {self._starts}, host: {HOST}, interval_s: 1,\n"
                f"     checks: [{{kind: tcp, port: {self.target.port}}}]}}\n"
                for target in (self.name, *(f"{self.name}-{number}" for number in range(1, self.targets)))
            )
        )
        arguments = ["--config", str(self._config), "--location", "geneva", "--port", str(self._port)]
        environment = {
            **kafka_environment(self.kafka),
            **self.storage.environment("PROBE"),
            "GARANT_KAFKA_BOOTSTRAP": f"{HOST}:{self.proxy.port}",
            "GARANT_FAILPOINTS": failpoint,
            **settings,
        }
        self.process = process_starter().start(["run", "probe", *arguments], environment, self._log)
        self._started_at = now_ms()
        if reaches_kafka_after_s is not None:
            arguments_of_thread = (self.process, reaches_kafka_after_s)
            threading.Thread(target=self._open_proxy, args=arguments_of_thread, daemon=True).start()
        return self.process

    def _open_proxy(self, process: GarantProcess, after_s: float) -> None:
        while process.poll() is None and not self.read_health():
            time.sleep(0.05)
        time.sleep(after_s)
        self.proxy.open()

    def note_death(self) -> int:
        """Note what must not be lost, now that the agent is dead. Return how many records its spool holds."""
        last = max(self.target.connected_at, default=0)
        probed = (at for at in self.target.connected_at if self._started_at <= at <= last - UNCERTAIN_MS)
        self.probed_slots |= {at // SECOND * SECOND for at in probed if at % SECOND < 700}
        lines = [
            line
            for path in sorted(self.storage.folder.glob("probe/geneva/spool/*.spool"))
            for line in path.read_bytes().split(b"\n")
        ]
        records = [line[9:] for line in lines if line[:9] == b"%08x " % zlib.crc32(line[9:])]
        self.spooled |= {each for record in records for each in split_event(decode_record(record))}
        return len(records)

    def stop(self, process: GarantProcess) -> None:
        """Let the agent deliver everything, and stop it in good order."""
        wait_until(self.has_delivered, process, self.read_log)
        self.wait_for_slots(2)  # their results go straight to Kafka
        process.send_signal(signal.SIGTERM)
        assert process.wait(WITHIN_S) == 0, self.read_log()
        assert self.note_death() == 0, "something stayed behind in the spool"

    def wait_for_slots(self, slots: int) -> None:
        """Return once the agent has probed in so many more slots."""
        assert self.process is not None
        count = len(self.target.connected_at) + slots * self.targets
        wait_until(lambda: len(self.target.connected_at) >= count, self.process, self.read_log)

    def has_delivered(self) -> bool:
        """Whether Kafka answers and nothing waits."""
        health = self.read_health()
        return health.get("kafka") == "answers" and health["waiting"] == 0

    def read_health(self) -> dict[str, Any]:
        """What /ready says; nothing while the agent does not answer."""
        try:
            health: dict[str, Any] = send_request("GET", f"http://{HOST}:{self._port}/ready").json()
        except OSError, json.JSONDecodeError:
            return {}
        return health

    def read_log(self) -> str:
        """The end of the log."""
        return self._log.read_text()[-3_000:] if self._log.exists() else ""

    def check_log(self) -> None:
        """Nothing that had to arrive is missing from Kafka. Slots arrive in order, and a repeat has the same
        bytes. The target's last name was declared."""
        slots: dict[int, bytes] = {}
        names = []
        published: set[TargetDeclared | SlotResult] = set()
        for value in [record.value or b"" for record in read_topic(self.kafka, PROBE_RESULTS)]:
            event = decode_probe_event(value)
            published |= set(split_event(event))
            if isinstance(event, TargetDeclared):
                names += [event.name] if event.target == self.name else []
            elif not isinstance(event, ProbeResults) or self.name not in {
                one.target for one in event.results
            }:
                continue
            elif event.slot in slots:
                assert slots[event.slot] == value, f"slot {event.slot} was repeated with other bytes"
            else:
                assert not slots or event.slot > max(slots), f"slot {event.slot} came after {max(slots)}"
                slots[event.slot] = value
        lost = self.spooled - published
        assert not lost, f"{len(lost)} spooled events are lost"
        missing = sorted(self.probed_slots - slots.keys())
        assert not missing, f"slots are lost: {missing}"
        assert f"{self.name} {self._starts}" in names

    def close(self) -> None:
        self.target.close()
        if self.process is not None:
            self.process.kill()
        self.proxy.shut_down()


@contextmanager
def probe_agent(kafka: KafkaSettings, name: str, storage: Storage, targets: int = 1) -> Iterator[Agent]:
    """An agent with new data, killed in the end."""
    storage.home.mkdir(exist_ok=True)
    agent = Agent(kafka, name, storage, targets)
    try:
        yield agent
    finally:
        agent.close()
