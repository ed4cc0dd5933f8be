"""How much room a probe result needs on Kafka's disk, headers included.

Agents publish the results of one slot after the other, with their own code. So each batch that the broker
stores has the results of one slot for one partition, as in an installation where all agents work on time.
"""

from __future__ import annotations

import asyncio
import json
import tempfile
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

from rich.console import Console

from bench.row import Row
from cli.local.local_kafka import fetch_kafka, start_local_kafka
from cli.local.ports import free_port
from garant.events import CheckOutcome
from garant.time import MINUTE, Instant, parse_instant
from services.probe.checks.check_result import SlotResults
from services.probe.results.publisher import Publisher
from services.probe.results.records import encode_record
from services.probe.results.spool import Spool
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS

CHECKS = ("https:/", "icmp", "tcp:443")
LOCATIONS = ("zurich", "geneva", "frankfurt")
_FIRST = parse_instant("2026-11-01T00:00:00.000Z")
_LOSS = 0.002
"""The share of checks that fail at one location only."""


def measure(results: int = 250, slots: int = 20) -> dict[str, Any]:
    """Publishes records of about so many `results`, in so many `slots`, to a broker of its own. Returns how
    many bytes the files of probe.results have for each result."""
    with tempfile.TemporaryDirectory() as home:
        kafka = start_local_kafka(Path(home), free_port(), fetch_kafka(Console(stderr=True)))
        try:
            settings = KafkaSettings(bootstrap=kafka.bootstrap)
            ensure_topics(settings)
            targets = results * settings.target_partitions // len(CHECKS)
            asyncio.run(_publish(settings, targets, slots))
        finally:
            kafka.stop()
        files = Path(home).rglob(f"{settings.topic(PROBE_RESULTS)}-*/*.log")
        size = sum(file.stat().st_size for file in files)
    count = targets * len(CHECKS) * len(LOCATIONS) * slots
    return {"results": count, "bytes": size, "bytes_per_result": round(size / count, 2)}


def measure_spool(targets: int = 1_000, slots: int = 20) -> dict[str, Any]:
    """Returns how many bytes a result takes on the disk of an agent with so many `targets` while Kafka is
    away."""
    with tempfile.TemporaryDirectory() as home:
        spool = Spool(Path(home), max_bytes=1 << 30, max_age_s=86_400)
        spool.append(map(encode_record, slot_results(LOCATIONS[0], targets, slots)))
        spool.close()
        assert len(spool) == targets * len(CHECKS) * slots
        return {
            "part": "spool",
            "targets": targets,
            "bytes_per_result": round(spool.bytes_on_disk / len(spool), 1),
        }


async def _publish(settings: KafkaSettings, targets: int, slots: int) -> None:
    for location in LOCATIONS:
        publisher = Publisher(settings, location)
        for record in slot_results(location, targets, slots):
            await publisher.send([encode_record(record)])
        await publisher.stop()


def slot_results(location: str, targets: int, slots: int) -> Iterator[SlotResults]:
    """What the agent at `location` finds, a slot a minute. Each target has a round trip of its own, mostly
    between 1 and 60 ms, that varies by a tenth from slot to slot."""
    chance = Random(location)
    round_trips = [(f"customer-{number:04d}", chance.lognormvariate(9, 1)) for number in range(targets)]
    for number in range(slots):
        found = [_outcome(target, check, usual, chance) for target, usual in round_trips for check in CHECKS]
        yield SlotResults(Instant(_FIRST + number * MINUTE), tuple(found))


def _outcome(target: str, check: str, usual_us: float, chance: Random) -> CheckOutcome:
    if chance.random() < _LOSS:
        return CheckOutcome(target, check, "down", None, "timeout")
    trips = 4 if check == "https:/" else 1
    return CheckOutcome(target, check, "up", round(usual_us * trips * chance.lognormvariate(0, 0.1)), None)


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] == "spool":
        what = f"A probe result in the spool of an agent with {line['targets']:,} targets"
    elif line["part"] == "disk":
        what = "A probe result in Kafka, on each replica"
    else:
        return []
    return [Row(what, f"{line['bytes_per_result']} bytes")]


if __name__ == "__main__":
    print(json.dumps(measure()))
