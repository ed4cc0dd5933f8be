"""The Kafka that tests and measurements use."""

from __future__ import annotations

import gc
import shutil
import sys
import uuid
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import psutil
from kafka import KafkaAdminClient
from kafka.errors import UnknownTopicOrPartitionError
from rich.console import Console

from cli.local.local_kafka import fetch_kafka, start_local_kafka
from cli.local.ports import free_port
from shared.kafka.security import blocking_arguments
from shared.kafka.wait import wait_for_broker
from shared.settings import KafkaSettings
from tests.kit.containers import KAFKA_IMAGE, choose_image, kafka_container
from tests.kit.memory_folder import make_memory_folder
from tests.kit.waiting import eventually

WITHOUT_JMX = {"metric.reporters": "", "metrics.jmx.exclude": ".*"}
"""Broker properties. No test reads the metrics that Kafka registers for each partition and connection."""
FEW_PARTITIONS = {"GARANT_KAFKA_TARGET_PARTITIONS": "4", "GARANT_KAFKA_ACCOUNT_PARTITIONS": "3"}
"""Enough for keys to fall apart. Broker and clients spend most of a short test on the partitions."""
OUR_PREFIXES = f"t{uuid.uuid4().hex[:5]}"
"""What each `new_prefix` of this process begins with."""


def new_prefix() -> str:
    """A prefix for the topics and groups of one installation on a shared broker."""
    return f"{OUR_PREFIXES}{uuid.uuid4().hex[:6]}-"


@contextmanager
def broker_for_tests() -> Iterator[str]:
    """A `running_broker` that may be in a container, or else has its data in memory."""
    data = make_memory_folder("garant-kafka-")
    try:
        console = Console(file=sys.__stderr__)
        with running_broker(data, console, use_docker=True, properties=WITHOUT_JMX, nice=-10) as address:
            yield address
    finally:
        shutil.rmtree(data)


@contextmanager
def running_broker(
    data: Path,
    console: Console,
    *,
    use_docker: bool = False,
    properties: Mapping[str, str] | None = None,
    nice: int = 0,
) -> Iterator[str]:
    """Yields the address of the Kafka in GARANT_KAFKA_BOOTSTRAP. If there is none, starts a broker and stops
    it at the end: with `use_docker` in a container where Docker has the image, else with its data in `data`
    and with `properties` and `nice`. Raises BrokerFailed, BrokerUnreachable and ImageMissing."""
    settings = KafkaSettings()
    if "bootstrap" in settings.model_fields_set:
        wait_for_broker(settings, report=console.print)
        yield settings.bootstrap
        return
    if use_docker and (image := choose_image("GARANT_TEST_KAFKA_IMAGE", KAFKA_IMAGE)):
        with kafka_container(image) as address:
            yield address
        return
    kafka = start_local_kafka(data, free_port(), fetch_kafka(console), properties)
    try:
        # Linux shares the processors equally among sessions, and each service has one: twenty that start at
        # once would starve their broker for seconds. Only root may go below 0.
        with suppress(OSError):
            Path(f"/proc/{kafka.process.pid}/autogroup").write_text(str(nice))
        yield kafka.bootstrap
    finally:
        kafka.stop()


@contextmanager
def refuse_open_clients(bootstrap: str) -> Iterator[None]:
    """Fails if the block leaves this process with a new connection to the broker."""
    port = int(bootstrap.rpartition(":")[2])

    def list_connections() -> set[tuple[str, int]]:
        connections = psutil.Process().net_connections("tcp")
        return {one.laddr for one in connections if one.raddr and one.raddr.port == port}

    def are_closed() -> bool:
        if list_connections() - before:
            gc.unfreeze()  # a replay in this process exempts all objects from collection
            gc.collect()  # a producer of librdkafka closes when it is collected
        return not list_connections() - before

    before = list_connections()
    yield
    try:
        eventually(are_closed)
    except AssertionError:
        raise AssertionError("a test of this file has not closed its Kafka client") from None


def delete_topics(settings: KafkaSettings) -> None:
    """Deletes the topics that have the prefix of `settings`. Each new client reads the description of every
    topic, so those that are left behind slow down all later tests."""
    with closing(KafkaAdminClient(**blocking_arguments(settings))) as admin:
        names = [name for name in admin.list_topics() if not name.startswith("__")]
        with suppress(UnknownTopicOrPartitionError):  # a deleted topic is listed for a moment longer
            admin.delete_topics([name for name in names if name.startswith(settings.prefix)])
