"""Compares the uptime worker of the service with a bare consumer, in probe results a second.

Both read the same records with the same decoding and the same projection, in turn, each in a process of its
own. The records were appended before: those of agents, which hold the results of many targets, and then the
same results in a record each, as other monitoring systems may publish them. The worker also publishes changes
of state and saves snapshots; the time of the last snapshot counts, too.
"""

from __future__ import annotations

import asyncio
import logging
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from typing import Any, TypeAlias, TypeVar

import structlog
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

from bench.row import Row
from bench.workload import CHECKS, INTERVAL, LOCATIONS, fleet, record
from services.sla.projections.states.probe_records import apply_probe_records
from services.sla.projections.states.uptime_projection import TargetState
from services.sla.runtime.uptime_worker import UptimeWorker
from shared.kafka.publish import service_broker
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import MAX_RECORD_BYTES, PROBE_RESULTS, Topic

T = TypeVar("T")
Line: TypeAlias = dict[str, Any]
"""One raw line: what was measured, ready for JSON."""

RECORD_SIZES = (250, 1)
"""Results of a record, at most."""
IDLE_EVERY_S = 0.05
"""How often the service calls `run_between_batches`."""
_BARE_RECORDS = 250
"""Records of a bare consumer's batch. With more, the garbage collector slows it down."""


class Round(KafkaSettings):
    """Settings of one round: topics of its own, except for the records, which all rounds read."""

    records_prefix: str = ""

    def topic(self, topic: Topic) -> str:
        """The topic's name on this broker."""
        return self.records_prefix + topic.name if topic is PROBE_RESULTS else super().topic(topic)


def alone(function: Callable[..., T], *arguments: Any) -> T:
    """Calls `function` in a fresh process, warnings only in its log, and returns what it returns."""
    with ProcessPoolExecutor(1, get_context("spawn"), initializer=_quiet) as pool:
        return pool.submit(function, *arguments).result()


def _quiet() -> None:
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING))


def measure(settings: KafkaSettings, targets: int, results: int, rounds: int) -> Iterator[Line]:
    """For each size of records, appends some `results` results of `targets` targets, then lets both process
    all of them, in turn, `rounds` times. The last line of each size has the ratio of the medians."""
    slots = max(1, results // (targets * len(LOCATIONS) * len(CHECKS)))
    for size in RECORD_SIZES:
        own = settings.model_copy(update={"prefix": f"{settings.prefix}of-{size}-"})
        ensure_topics(own)
        appended = alone(append, own, targets, slots, size)
        yield {"part": "appended", "record_size": size, **appended}
        found: dict[str, list[Line]] = {"bare": [], "worker": []}
        for number in range(rounds):
            for name in found:
                if name == "bare":
                    line = alone(bare, own, appended["results"])
                else:
                    line = alone(worker, _round(own, f"{number}-"), appended["results"])
                found[name].append(line)
                yield {"part": name, "record_size": size, "round": number + 1, **line}
        yield {
            "part": "throughput",
            "record_size": size,
            **{name: _spread([line["per_second"] for line in lines]) for name, lines in found.items()},
            "ratio": round(_median(found["worker"], "per_second") / _median(found["bare"], "per_second"), 2),
            "cpu_us_per_result": _median(found["worker"], "cpu_us_per_result"),
        }


def rows(line: Line) -> list[Row]:
    """The row of a line that compares the worker with a bare consumer."""
    if line["part"] != "throughput":
        return []
    what = f"Probe results applied and saved, {in_records(line['record_size'])}, beside a bare consumer"
    speeds = f"{line['worker']['median']:,}/s beside {line['bare']['median']:,}/s"
    return [Row(what, ">= 67 %", f"{line['ratio']:.0%} ({speeds})", line["ratio"] >= 0.67)]


def in_records(size: int) -> str:
    """Says how many results a record has."""
    return "a record each" if size == 1 else f"{size} in a record"


def _round(settings: KafkaSettings, name: str) -> Round:
    own = Round(bootstrap=settings.bootstrap, prefix=settings.prefix + name, records_prefix=settings.prefix)
    ensure_topics(own)
    return own


def _median(lines: list[Line], figure: str) -> float:
    return float(statistics.median(line[figure] for line in lines))


def _spread(found: list[int]) -> dict[str, int]:
    return {"min": min(found), "median": round(statistics.median(found)), "max": max(found)}


def append(settings: KafkaSettings, targets: int, slots: int, size: int) -> Line:
    """Appends the fleet's records, the last slot being now."""
    return asyncio.run(_append(settings, targets, slots, size))


async def _append(settings: KafkaSettings, targets: int, slots: int, size: int) -> Line:
    topic, last_slot = settings.topic(PROBE_RESULTS), time.time_ns() // 1_000_000 // INTERVAL * INTERVAL
    began, records, bytes_ = time.perf_counter(), 0, 0
    async with AIOKafkaProducer(
        bootstrap_servers=settings.bootstrap,
        acks=1,
        compression_type="gzip",
        max_batch_size=MAX_RECORD_BYTES,
        max_request_size=MAX_RECORD_BYTES,
    ) as producer:
        waiting: list[asyncio.Future[Any]] = []
        for partition, events in fleet(targets, slots, last_slot, settings.target_partitions, size):
            # A batch has what one agent found in one slot: the consumers pay for each of them.
            batch = producer.create_batch()
            for key, data, headers in map(record, events):
                batch.append(timestamp=None, key=key, value=data, headers=headers)
                records, bytes_ = records + 1, bytes_ + len(data)
            waiting.append(await producer.send_batch(batch, topic, partition=partition))
            if len(waiting) > 100:
                await asyncio.gather(*waiting)
                waiting.clear()
        await asyncio.gather(*waiting)
    return {
        "results": targets * slots * len(LOCATIONS) * len(CHECKS),
        "records": records,
        "targets": targets,
        "bytes_of_a_value": bytes_ // records,
        "took_s": round(time.perf_counter() - began, 1),
    }


def bare(settings: KafkaSettings, results: int) -> Line:
    """aiokafka alone: the same decoding and projection in batches, without publishing or saving anything."""
    return asyncio.run(_bare(settings, results))


async def _bare(settings: KafkaSettings, results: int) -> Line:
    topic = settings.topic(PROBE_RESULTS)
    places = [TopicPartition(topic, number) for number in range(settings.target_partitions)]
    consumer = AIOKafkaConsumer(
        bootstrap_servers=settings.bootstrap,
        enable_auto_commit=False,
        auto_offset_reset="earliest",
        max_partition_fetch_bytes=MAX_RECORD_BYTES,
    )
    consumer.assign(places)
    await consumer.start()
    try:
        total = sum((await consumer.end_offsets(places)).values())
        states: dict[str, TargetState] = {}
        count, began, cpu = 0, time.perf_counter(), time.process_time()
        while count < total:
            for batch in (await consumer.getmany(timeout_ms=1_000, max_records=_BARE_RECORDS)).values():
                apply_probe_records(states, [one.value for one in batch], [one.timestamp for one in batch])
                count += len(batch)
        return _figures(results, began, cpu)
    finally:
        await consumer.stop()


def worker(settings: KafkaSettings, results: int) -> Line:
    """The service's own worker under FastStream, saving its state every two seconds and at the end."""
    return asyncio.run(_worker(settings, results))


async def _worker(settings: KafkaSettings, results: int) -> Line:
    broker = service_broker(settings, "sla")
    uptime = UptimeWorker(broker, settings, save_every_s=2)
    await broker.start()
    try:
        while not uptime.ownership.assigned:  # noqa: ASYNC110  (the worker has no event to wait for)
            await asyncio.sleep(0.001)
        began, cpu, looked = time.perf_counter(), time.process_time(), 0.0
        consumer = uptime.ownership.subscriber.consumer
        total = sum((await consumer.end_offsets(consumer.assignment())).values())
        while sum(partition.position + 1 for partition in uptime.partitions.values()) < total:
            await asyncio.sleep(0.005)
            if time.monotonic() - looked >= IDLE_EVERY_S:
                await uptime.ownership.run_between_batches()
                looked = time.monotonic()
        await uptime.ownership.close()
        return _figures(results, began, cpu)
    finally:
        await broker.stop()


def _figures(results: int, began: float, cpu: float) -> Line:
    took, used = time.perf_counter() - began, time.process_time() - cpu
    return {
        "per_second": round(results / took),
        "took_s": round(took, 3),
        "cpu_us_per_result": round(used / results * 1e6, 3),
    }
