"""Metrics that every service has: which version runs, what its process uses, how full its disk is, and how
far it is behind Kafka."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from importlib.metadata import version
from shutil import disk_usage
from typing import TYPE_CHECKING, Any

from prometheus_client import (
    REGISTRY,
    CollectorRegistry,
    Counter,
    Gauge,
    Info,
    ProcessCollector,
    disable_created_metrics,
)

from shared.security.certificate_watch import ENDS_AT, EXPIRING
from shared.settings import HomeSettings, KafkaSettings
from shared.topics import Topic

if TYPE_CHECKING:  # an agent that reports over HTTPS runs without aiokafka
    from aiokafka import AIOKafkaConsumer, TopicPartition

_TIMEOUT_S = 2.0
"""The timeout for asking the broker about offsets. It is short because a metrics scrape cannot wait."""
QUEUE_FAILURES: dict[str, Counter] = {}
"""Each service's counter of failed rows, by the service's name. Several services may share a process."""

# The library would add a second series to each counter: when it was created. Nobody needs those.
disable_created_metrics()  # type: ignore[no-untyped-call]


def register_process_metrics(registry: CollectorRegistry, component: str, **labels: str) -> None:
    """Adds `garant_build_info`, `garant_disk_used_ratio`, the certificates' expiry, and the memory, CPU time
    and open files of this process to `registry`."""
    build = Info("garant_build", "Which service this is, and of which version.", registry=registry)
    build.info({"component": component, "version": version("garant"), **labels})
    disk = Gauge(
        "garant_disk_used_ratio", "Used share of the disk that GARANT_HOME is on.", registry=registry
    )
    disk.set_function(_disk_used)
    registry.register(ENDS_AT)
    registry.register(EXPIRING)
    if registry is not REGISTRY:  # the library's own registry has them already
        ProcessCollector(registry=registry)


def register_leavers_gauge(registry: CollectorRegistry) -> Gauge:
    """Adds `garant_leavers_unprotected`, for a service that keeps a list of erased or unsubscribed people."""
    what = "1 while Kafka refuses restore.leavers, so that a restore would bring back people who have left."
    return Gauge("garant_leavers_unprotected", what, registry=registry)


def register_queue_failures(registry: CollectorRegistry, service: str) -> Counter:
    """Adds `garant_queue_failures_total`, for a service that has queues of emails or calls."""
    what = "Times that a queued email or HTTP call failed unexpectedly and was set aside."
    QUEUE_FAILURES[service] = Counter("garant_queue_failures", what, registry=registry)
    return QUEUE_FAILURES[service]


def _disk_used() -> float:
    home = HomeSettings().home.absolute()
    disk = disk_usage(next(folder for folder in (home, *home.parents) if folder.exists()))
    return disk.used / (disk.used + disk.free)


async def end_offsets(consumer: AIOKafkaConsumer | None) -> dict[TopicPartition, int]:
    """Returns the end offset of each partition assigned to `consumer`, or {} if there is no consumer yet.

    Asks the broker, because the high watermark from the last fetch goes stale while a batch is handled. The
    watermark is used if the broker does not answer in time, or if it is higher: it also counts records that
    wait behind an open transaction.
    """
    from aiokafka.errors import KafkaError

    partitions = consumer.assignment() if consumer else ()
    if consumer is None or not partitions:
        return {}
    ends: dict[TopicPartition, int] = {}
    with suppress(KafkaError, TimeoutError):
        async with asyncio.timeout(_TIMEOUT_S):
            ends = dict(await consumer.end_offsets(partitions))
    for partition in consumer.assignment():
        if (last_known := consumer.highwater(partition)) is not None:
            ends[partition] = max(last_known, ends.get(partition, 0))
    return ends


async def update_lag(gauge: Gauge, subscriber: Any, kafka: KafkaSettings, topics: tuple[Topic, ...]) -> None:
    """Sets `gauge` to the number of records that this instance has yet to read in each of `topics`. Counts
    only this instance's partitions, because the other instances report their own."""
    from aiokafka.errors import IllegalStateError

    names = {kafka.topic(topic): topic.name for topic in topics}
    lag = dict.fromkeys(names.values(), 0)
    consumer = subscriber.consumer
    for partition, end in (await end_offsets(consumer)).items():
        try:
            async with asyncio.timeout(_TIMEOUT_S):
                position = await consumer.position(partition)
        except TimeoutError, IllegalStateError:
            continue  # not known yet, or reassigned meanwhile
        lag[names[partition.topic]] += max(0, end - position)
    for name, records in lag.items():
        gauge.labels(name).set(records)
