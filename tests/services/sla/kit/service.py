"""The SLA service for tests on a real Kafka: in this process, or in one of its own that can be killed."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from datetime import date
from pathlib import Path
from typing import Any

from cli.local.ports import free_port
from garant.events import Check, Event, ProbeResult, SubscriptionStarted, TargetDeclared
from garant.money import Amount
from garant.time import HOUR, MINUTE, Instant, parse_instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.consumer_group import RulesAwareBroker
from services.sla.runtime.gauges import GaugeUpdater
from services.sla.runtime.journal_writer import now_ms
from services.sla.runtime.sla_worker import SlaWorker
from services.sla.runtime.uptime_worker import UptimeWorker
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import service_broker
from shared.settings import KafkaSettings
from shared.topics import CREDITS, DEADLINES, JOURNAL, MONTHS, NOTICES, QUOTA, REJECTED, Topic
from tests.kit.ordered_producer import ordered_producer
from tests.kit.waiting import WITHIN_S
from tests.system.faults.garant_processes import GarantProcess, process_starter

ROOT = Path(__file__).parents[4]
OCTOBER = parse_instant("2026-09-30T22:00:00.000Z")
OUTAGE = parse_instant("2026-10-10T00:00:00.000Z")
EXPECTED_CREDITS = {"S-1/outage/2026-10-10T00:00:00.000Z": "6.58"}
"""What `october()` and `subscription()` lead to."""


def subscription(name: str = "S-1", target: str = "shop") -> SubscriptionStarted:
    return SubscriptionStarted(
        "A-1", name, "cloud", (target,), Amount(120_000), "CHF", "year", date(2026, 10, 1), "fr"
    )


def october(target: str = "shop", hours: int = 30) -> Iterator[Event]:
    """An outage of `hours` in a month of results every half hour from two locations."""
    yield TargetDeclared(
        target, target, 1_800, (Check("tcp:443", True),), ("zurich", "geneva"), 2, 2, OCTOBER
    )
    for slot in range(OCTOBER, OCTOBER + 33 * 24 * HOUR, 30 * MINUTE):
        down = OUTAGE <= slot < OUTAGE + hours * HOUR
        for location in ("zurich", "geneva"):
            outcome: Any = "down" if down else "up"
            error = "refused" if down else None
            yield ProbeResult(target, "tcp:443", location, Instant(slot), outcome, None, error)


def values(settings: KafkaSettings, topic: Topic) -> list[bytes]:
    return [record.value or b"" for record in read_topic(settings, topic)]


def credits_by_name(settings: KafkaSettings) -> dict[str, str]:
    """The last total of each credit that is not zero."""
    credits = [json.loads(value) for value in values(settings, CREDITS)]
    totals = {credit["credit"]: credit["total"] for credit in credits}
    return {name: total for name, total in totals.items() if total != "0.00"}


def published(settings: KafkaSettings) -> list[bytes]:
    """The distinct events that the SLA service has published: after a restart it may repeat some."""
    topics = (MONTHS, CREDITS, DEADLINES, QUOTA, NOTICES, REJECTED)
    return sorted({value for topic in topics for value in values(settings, topic)})


def replayed(settings: KafkaSettings) -> list[bytes]:
    """The events to which the journal leads."""
    emitted: list[bytes] = []
    projections: dict[int, SlaProjection] = {}
    for record in read_topic(settings, JOURNAL):
        if record.partition not in projections:
            projections[record.partition] = SlaProjection(History(partition=record.partition))
        events = projections[record.partition].apply(record.offset, record.value or b"")
        emitted += [data for _, data in events]
    return sorted(emitted)


class SlaService:
    """The service in this process. It works while a test awaits `until`."""

    def __init__(self, settings: KafkaSettings, clock: Callable[[], int] = now_ms) -> None:
        settings = settings.model_copy(update={"session_s": 60.0})  # a pause of the machine is no death
        self.broker = service_broker(settings, "sla", RulesAwareBroker)
        self.uptime = UptimeWorker(self.broker, settings, 0.2)
        self.sla = SlaWorker(self.broker, settings, 0.3, clock)
        self.gauges = GaugeUpdater(self.uptime, self.sla, settings)

    async def until(self, check: Callable[[], Any]) -> Any:
        """Returns what `check` returns, once that is true. It may read from Kafka."""
        async with asyncio.timeout(WITHIN_S):
            while True:
                await self.uptime.ownership.run_between_batches()
                await self.sla.ownership.run_between_batches()
                if result := await asyncio.to_thread(check):
                    return result
                await asyncio.sleep(0.05)

    async def stop(self) -> None:
        await self.sla.close()
        await self.uptime.ownership.close()
        await self.broker.stop()


@asynccontextmanager
async def sla_service(
    settings: KafkaSettings, clock: Callable[[], int] = now_ms
) -> AsyncIterator[SlaService]:
    """A service that is ready; it is stopped in good order."""
    service = SlaService(settings, clock)
    await service.broker.start()
    try:
        await service.until(lambda: service.uptime.ownership.assigned and service.sla.ready)
        yield service
    finally:
        await service.stop()


class SlaProcess:
    """`garant run sla` in a process of its own. `instance` is its name; `rules` is a version of the rules."""

    def __init__(self, log: Path, instance: str = "", rules: int | None = None, **environment: str) -> None:
        self.port, self.log = free_port(), log
        arguments = ["run", "sla", "--port", str(self.port)]
        environment = {**os.environ, "GARANT_SLA_INSTANCE": instance, **environment}
        self.process: GarantProcess | subprocess.Popen[bytes]
        if rules is None:
            self.process = process_starter().start(arguments, environment, log)
            return
        command = [sys.executable, "-m", "tests.services.sla.kit.other_rules", str(rules), *arguments]
        with log.open("wb") as out:
            self.process = subprocess.Popen(
                command, env=environment, cwd=ROOT, stdout=out, stderr=subprocess.STDOUT
            )

    def logged(self, event: str) -> list[dict[str, Any]]:
        """The lines of its log about `event`."""
        lines = [line for line in self.log.read_text().splitlines() if line.startswith("{")]
        return [line for line in map(json.loads, lines) if line["event"] == event]

    def get(self, path: str) -> tuple[int, str]:
        """The status and body of a GET; status 0 while nobody answers."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.port}{path}", timeout=60) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, ""
        except OSError:
            return 0, ""

    @property
    def ready(self) -> bool:
        assert self.process.poll() is None, self.log.read_text()
        return self.get("/ready")[0] == 200

    def partitions(self) -> dict[str, list[int]]:
        """The partitions that it was assigned last, by worker."""
        return {line["worker"]: line["partitions"] for line in self.logged("partitions.owned")}

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


StartSla = Callable[..., SlaProcess]


def produce(settings: KafkaSettings, *records: tuple[Topic, bytes, bytes | None]) -> None:
    """Appends records as any program could: a topic, a value, and an origin header."""
    producer = ordered_producer(settings.bootstrap, retries=1_000)
    for topic, value, origin in records:
        headers = [] if origin is None else [("origin", origin)]
        producer.send(settings.topic(topic), key=b"A-1", value=value, headers=headers)
    producer.close()
