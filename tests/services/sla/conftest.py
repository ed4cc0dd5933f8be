"""Fixtures for tests of the SLA service on a real Kafka."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from shared.settings import KafkaSettings
from tests.services.sla.kit.service import SlaProcess, StartSla


@pytest.fixture
def start_sla(topics: KafkaSettings, tmp_path: Path) -> Iterator[StartSla]:
    """`start_sla(instance, rules=None, NAME=VALUE)`: an SLA service as a process, killed after the test."""
    del topics
    started: list[SlaProcess] = []

    def start(instance: str = "", rules: int | None = None, **environment: str) -> SlaProcess:
        started.append(SlaProcess(tmp_path / f"sla-{len(started)}.log", instance, rules, **environment))
        return started[-1]

    yield start
    for each in started:
        each.kill()
