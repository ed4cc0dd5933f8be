"""The Kafka that tests and measurements use."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rich.console import Console

from cli.local.local_kafka import fetch_kafka, start_local_kafka
from cli.local.ports import free_port
from shared.kafka import wait_for_broker
from shared.settings import KafkaSettings
from tests.containers import KAFKA_IMAGE, choose_image, kafka_container


@contextmanager
def running_broker(data: Path, console: Console, *, use_docker: bool = False) -> Iterator[str]:
    """Yields the address of the Kafka in GARANT_KAFKA_BOOTSTRAP. If there is none, starts a broker and stops
    it at the end: with `use_docker` in a container where Docker has the image, else with its data in `data`.
    Raises BrokerFailed, BrokerUnreachable and ImageMissing."""
    settings = KafkaSettings()
    if "bootstrap" in settings.model_fields_set:
        wait_for_broker(settings, report=console.print)
        yield settings.bootstrap
        return
    if use_docker and (image := choose_image("GARANT_TEST_KAFKA_IMAGE", KAFKA_IMAGE)):
        with kafka_container(image) as address:
            yield address
        return
    kafka = start_local_kafka(data, free_port(), fetch_kafka(console))
    try:
        yield kafka.bootstrap
    finally:
        kafka.stop()
