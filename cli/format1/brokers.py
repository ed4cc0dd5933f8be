"""Opens the old and new Kafka for a conversion: the configured broker, or local ones as in `garant up`."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rich.console import Console

from cli.format1.old_topics import NotConverted, OldKafka
from cli.local.find_broker import connect_kafka
from cli.local.local_kafka import fetch_kafka, start_local_kafka
from cli.local.ports import free_port
from garant.time import DAY
from shared.settings import KafkaSettings

_DELETE_NOTHING = {"log.initial.task.delay.ms": str(365 * DAY)}
"""Broker properties that postpone retention, so that expired probe results are not deleted while read."""


def is_kafka_named() -> bool:
    """Whether the settings name a Kafka broker, instead of leaving `garant up` to start its own."""
    return "bootstrap" in KafkaSettings().model_fields_set


@contextmanager
def open_old_kafka(home: Path, new_home: Path) -> Iterator[OldKafka]:
    """Yields a reader of the format 1 topics. A local broker runs on a copy, so the old data is untouched. A
    broker writes to its files even when it is only read."""
    if is_kafka_named():
        yield OldKafka(connect_kafka())
        return
    if not (home / "kafka" / "log").is_dir():
        raise NotConverted(
            f"{home} has no data of Kafka. Set GARANT_HOME or GARANT_KAFKA_BOOTSTRAP as the old services had "
            "them. If Kafka ran in Docker, write a backup with the old version and add --backup FOLDER; see "
            "docs/operations/upgrade-from-format-1.md."
        )
    copy = new_home / "old-kafka"
    shutil.rmtree(copy, ignore_errors=True)
    try:
        # Skip the indexes, which the broker rebuilds. After a kill, each of them takes 10 MB.
        shutil.copytree(home / "kafka" / "log", copy / "log", ignore=shutil.ignore_patterns("*index"))
        with _run_kafka(copy) as settings:
            yield OldKafka(settings, is_copy=True)
    finally:
        shutil.rmtree(copy, ignore_errors=True)


@contextmanager
def open_new_kafka(new_home: Path) -> Iterator[KafkaSettings]:
    """Yields the settings of the broker for the converted topics. Starts one if none is configured."""
    if is_kafka_named():
        yield connect_kafka()
    else:
        with _run_kafka(new_home / "kafka") as settings:
            yield settings


@contextmanager
def _run_kafka(data: Path) -> Iterator[KafkaSettings]:
    broker = start_local_kafka(data, free_port(), fetch_kafka(Console(stderr=True)), _DELETE_NOTHING)
    try:
        yield KafkaSettings(bootstrap=broker.bootstrap)
    finally:
        broker.stop()
