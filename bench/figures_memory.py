"""Measures the memory of the status service with its replica of the SLA projection, and its processor time
at rest. Every customer has a server of their own, and a year of closed months."""

from __future__ import annotations

import asyncio
import os
import secrets
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx2 as httpx

from bench.row import Row
from bench.throughput import alone
from bench.workload import GARANT, target_name
from cli.local.ports import HOST, free_port
from garant.events import Event, SubscriptionStarted, TargetsObserved, TargetStateChanged
from garant.events.codec import encode, encode_entry
from garant.money import Amount
from garant.terms import BUILT_IN
from garant.time import DAY, Instant
from services.sla.checkpoints.writer import update_checkpoints
from shared.calendar import local_date
from shared.kafka.cloudevents import event_headers
from shared.kafka.publish import publish_events, send_record, service_broker
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import JOURNAL

_READY_S, _SETTLE_S, _REST_S = 600, 15, 30
_TARGETS_A_RECORD = 1_000
_TOKEN = secrets.token_hex()


def measure(settings: KafkaSettings, customers: int) -> dict[str, Any]:
    """Starts the service on the SLA service's checkpoints; memory in MB."""
    ensure_topics(settings)
    alone(_write_history, settings, customers)
    port = free_port()
    with tempfile.TemporaryDirectory() as home:
        env = os.environ | {
            "GARANT_HOME": home,
            "GARANT_KAFKA_BOOTSTRAP": settings.bootstrap,
            "GARANT_KAFKA_PREFIX": settings.prefix,
            "GARANT_LOG_LEVEL": "error",
            "GARANT_STATUS_PORT": str(free_port()),
            "GARANT_STATUS_API_PORT": str(port),
            "GARANT_STATUS_TOKEN": _TOKEN,
        }
        process = subprocess.Popen([GARANT, "run", "status"], env=env)
        try:
            deadline = time.monotonic() + _READY_S
            while not (_metric(port, "garant_status_figures_available") and _has_report(port)):
                if process.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError("the status service has no figures")
                time.sleep(1)
            time.sleep(_SETTLE_S)
            started_s = _metric(port, "process_cpu_seconds_total")
            time.sleep(_REST_S)
            rest_s = _metric(port, "process_cpu_seconds_total") - started_s
            rest, peak = (_megabytes(process.pid, name) for name in ("VmRSS", "VmHWM"))
        finally:
            process.terminate()
            process.wait()
    cpu = {"start_cpu_s": round(started_s, 1), "rest_cpu_percent": round(rest_s / _REST_S * 100, 1)}
    return {"part": "figures-memory", "customers": customers, "rest_mb": rest, "peak_mb": peak, **cpu}


def _history(customers: int, numbers: range, now: int) -> Iterator[tuple[int, Event]]:
    """All targets, and the subscriptions with these `numbers`; each event with when it is recorded (ms)."""
    began, targets = Instant(now - 366 * DAY), [target_name(number) for number in range(customers)]
    for target in targets:
        yield began, TargetStateChanged(target, began, "up", began, ())
    first = local_date(began + DAY, BUILT_IN.zone)
    for number in numbers:
        ids, price = (f"A-{number}", f"S-{number}"), Amount(120_000 + number)
        yield began, SubscriptionStarted(*ids, "cloud", (targets[number],), price, "CHF", "year", first, "en")
    for at in range(now - 360 * DAY, now + 1, 30 * DAY):
        for start in range(0, customers, _TARGETS_A_RECORD):
            yield at, TargetsObserved(tuple(targets[start : start + _TARGETS_A_RECORD]), Instant(at))


def _write_history(settings: KafkaSettings, customers: int) -> None:
    now, partitions = time.time_ns() // 1_000_000, settings.partitions(JOURNAL)

    async def write() -> None:
        await publish_events(
            settings, (one for _, one in _history(customers, range(0), now)), "/garant/bench"
        )
        broker, journal = service_broker(settings, "bench"), settings.topic(JOURNAL)
        await broker.start()
        for partition in range(partitions):
            sent: list[asyncio.Future[Any]] = []
            for at, event in _history(customers, range(partition, customers, partitions), now):
                data = encode_entry(at, encode(event))
                headers = event_headers(data, type_name="JournalEntry", source="/garant/bench", time_ms=at)
                sent.append(
                    await send_record(broker, journal, data, key=None, headers=headers, partition=partition)
                )
            await asyncio.gather(*sent)
        await broker.stop()

    asyncio.run(write())
    for partition in range(partitions):
        update_checkpoints(settings, partition)


def _metric(port: int, name: str) -> float:
    """0 while the service does not answer."""
    try:
        lines = httpx.get(f"http://{HOST}:{port}/metrics", timeout=60, trust_env=False).text.splitlines()
    except httpx.HTTPError:
        return 0
    return next(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))


def _has_report(port: int) -> bool:
    url, headers = f"http://{HOST}:{port}/report?limit=50", {"Authorization": f"Bearer {_TOKEN}"}
    return httpx.get(url, headers=headers, timeout=60, trust_env=False).is_success


def _megabytes(pid: int, name: str) -> int:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(round(int(line.split()[1]) * 1_024 / 1e6) for line in lines if line.startswith(name))


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "figures-memory":
        return []
    used = f"{line['peak_mb']} MB of memory and {line['rest_cpu_percent']} % of a core"
    return [
        Row(f"The status service with {line['customers']:,} customers", used),
        Row("Processor time for its start", f"{line['start_cpu_s']} s"),
    ]
