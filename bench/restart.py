"""How soon `garant run sla` is ready again after `kill -9`, with everything it owns.

The topics are filled once, with snapshots that the service's own code saves. Then the service is started and
killed repeatedly, and the time from the start of the process to /ready is measured. The lines of its log show
what took how long.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec
from faststream.kafka import KafkaBroker

from bench.memory import promised, watched
from bench.row import Row
from bench.throughput import alone
from bench.workload import GARANT, INTERVAL
from cli.local.ports import HOST, free_port
from garant.events import ClockAdvanced
from garant.events.codec import encode, encode_entry, encode_state
from services.sla.projections.engine import history
from services.sla.projections.states import state_codec
from services.sla.projections.states.state_codec import encode_states
from services.sla.runtime.sla_snapshots import Snapshot
from services.sla.runtime.state_store import StateStore
from shared.kafka.cloudevents import event_headers
from shared.kafka.publish import send_record, service_broker
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, PROBE_RESULTS, SLA_STATE, UPTIME_STATE, Topic

SLOTS = 3
WITHIN_S = 120.0


def fill(settings: KafkaSettings, targets: int, subscriptions: int) -> dict[str, Any]:
    """Creates the topics and the snapshots of a service with so many `targets` and `subscriptions`, spread
    evenly over the partitions."""
    ensure_topics(settings)
    began = time.monotonic()
    asyncio.run(_fill(settings, targets, subscriptions))
    return {
        "part": "restart filled",
        "targets": targets,
        "subscriptions": subscriptions,
        "took_s": round(time.monotonic() - began, 1),
    }


async def _fill(settings: KafkaSettings, targets: int, subscriptions: int) -> None:
    broker = service_broker(settings, "bench")
    await broker.start()
    try:
        ends = {topic: await _one_record_each(broker, settings, topic) for topic in (PROBE_RESULTS, JOURNAL)}
        now = time.time_ns() // 1_000_000
        for partition, share in enumerate(
            watched(targets, SLOTS, now - INTERVAL, settings.target_partitions)
        ):
            share.position = ends[PROBE_RESULTS]
            states = encode_states(share.states, share.changed_at)
            store = StateStore(settings, UPTIME_STATE, state_codec.STATE_VERSION, partition)
            await store.write_manifest(broker, await store.write_compressed(broker, states), share.position)
        for partition, projection in enumerate(
            promised(targets, subscriptions, settings.account_partitions, now)
        ):
            projection.history.position = ends[JOURNAL]
            snapshot = encode_state(Snapshot(projection.history))
            store = StateStore(settings, SLA_STATE, history.STATE_VERSION, partition)
            await store.write_manifest(broker, await store.write_compressed(broker, snapshot), ends[JOURNAL])
    finally:
        await broker.stop()


async def _one_record_each(broker: KafkaBroker, settings: KafkaSettings, topic: Topic) -> int:
    """Appends a record to each partition, which the snapshots will include; returns its offset."""
    data = encode_entry(0, encode(ClockAdvanced())) if topic is JOURNAL else b"applied"
    named = event_headers(data, type_name="ClockAdvanced", source="/garant/bench", time_ms=0)
    for partition in range(settings.partitions(topic)):
        name = settings.topic(topic)
        await (await send_record(broker, name, data, key=None, headers=named, partition=partition))
    return 0


def measure(
    settings: KafkaSettings, targets: int, subscriptions: int, turns: int = 3
) -> Iterator[dict[str, Any]]:
    """Starts the service `turns` times, kills it each time a while after it was ready; then once without
    data, to compare its memory."""
    yield alone(fill, settings, targets, subscriptions)
    found = [_started(settings) for _ in range(turns)]
    empty = settings.model_copy(update={"prefix": f"{settings.prefix}empty-"})
    ensure_topics(empty)
    nothing = _started(empty)
    for number, turn in enumerate(found, 1):
        yield {"part": "restart turn", "turn": number, **turn}
    yield {
        "part": "restart",
        "targets": targets,
        "subscriptions": subscriptions,
        "ready_s": sorted(each["ready_s"] for each in found)[turns // 2],
        "cpu_s": sorted(each["cpu_s"] for each in found)[turns // 2],
        "ready_with_nothing_s": nothing["ready_s"],
        "mb_above_nothing": round(max(each["rss_mb"] for each in found) - nothing["rss_mb"]),
    }


def _started(settings: KafkaSettings) -> dict[str, Any]:
    with tempfile.TemporaryDirectory() as folder:
        service = Service(settings, Path(folder) / "sla.log")
        try:
            took = service.wait(WITHIN_S)
            found = {"ready_s": round(took, 2), "cpu_s": service.cpu_s(), "rss_mb": service.rss_mb()}
            time.sleep(3)
            return {**found, "log_s": service.log_times()}
        finally:
            service.kill()


class Service:
    """`garant run sla` as a process."""

    def __init__(self, settings: KafkaSettings, log: Path, **environment: str) -> None:
        self.port, self._log = free_port(), log
        self._environment = {
            **os.environ,
            "GARANT_KAFKA_BOOTSTRAP": settings.bootstrap,
            "GARANT_KAFKA_PREFIX": settings.prefix,
            "GARANT_SLA_INSTANCE": "bench",
            **environment,
        }
        self.began = time.time()
        with log.open("wb") as file:
            self.process = subprocess.Popen(
                [GARANT, "run", "sla", "--port", str(self.port)],
                env=self._environment,
                stderr=file,
                stdout=file,
            )

    def wait(self, within_s: float) -> float:
        """Returns the seconds from the start of the process until it was ready."""
        while not self._ready():
            if self.process.poll() is not None or time.time() > self.began + within_s:
                raise RuntimeError(f"garant run sla did not become ready: {self._log.read_text()[-2_000:]}")
            time.sleep(0.05)
        return time.time() - self.began

    def _ready(self) -> bool:
        try:
            with urllib.request.urlopen(f"http://{HOST}:{self.port}/ready", timeout=20) as answer:
                return bool(answer.status == 200)
        except OSError:
            return False

    def log_times(self) -> dict[str, float]:
        """Returns the first and last time of each log event, in seconds after the start of the process."""
        found: dict[str, float] = {}
        for line in self._log.read_bytes().splitlines():
            try:
                entry = msgspec.json.decode(line)
            except msgspec.DecodeError:
                continue
            at = datetime.fromisoformat(entry["timestamp"]).astimezone(UTC).timestamp() - self.began
            name = entry["event"] + (f" {entry['worker']}" if "worker" in entry else "")
            found.setdefault(f"first {name}", round(at, 2))
            found[f"last {name}"] = round(at, 2)
        return found

    def rss_mb(self) -> float:
        """Returns the resident memory of the process."""
        for line in Path(f"/proc/{self.process.pid}/status").read_text().splitlines():
            if line.startswith("VmRSS"):
                return round(int(line.split()[1]) / 1024, 1)
        return 0.0

    def cpu_s(self) -> float:
        """Returns the processor time of the process until now."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return round((int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), 2)

    def kill(self) -> None:
        """`kill -9`."""
        self.process.kill()
        self.process.wait()


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "restart":
        return []
    owned = f"{line['targets']:,} targets and {line['subscriptions']:,} subscriptions"
    return [
        Row(f"Restart with {owned}", f"{line['ready_s']} s ({line['ready_with_nothing_s']} s without data)"),
        Row("Additional memory for that data", f"{line['mb_above_nothing']} MiB"),
    ]
