"""An agent in the test's process."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from prometheus_client import generate_latest

from garant.events import ProbeResult
from services.probe.agent import Agent
from services.probe.checks.check_result import SlotResults
from services.probe.configuration.agents_file import Configuration
from services.probe.metrics import Metrics
from tests.kit.waiting import until


def configuration(*ports: int, **more: Any) -> Configuration:
    target = {"name": "App", "host": "127.0.0.1", "interval_s": 1}
    target |= more.pop("target", {})
    checks = more.pop("checks", None)
    return Configuration.model_validate(
        {
            "locations": ["geneva"],
            "allow": ["loopback"],
            "targets": [
                {**target, "target": f"app-{n}", "checks": checks or [{"kind": "tcp", "port": port}]}
                for n, port in enumerate(ports)
            ],
            **more,
        }
    )


class Published:
    """What an agent published, and its metrics."""

    def __init__(self) -> None:
        self.records: list[SlotResults] = []
        self.results: list[ProbeResult] = []
        """The same, one by one."""
        self.metrics = Metrics()

    def add(self, record: SlotResults) -> None:
        self.records.append(record)
        self.results += [
            ProbeResult(one.target, one.check, "geneva", record.slot, one.outcome, one.rtt_us, one.error)
            for one in record.results
        ]

    def metric(self, line: str) -> float:
        found = generate_latest(self.metrics.registry).decode().splitlines()
        return next(float(one.removeprefix(line)) for one in found if one.startswith(line + " "))

    async def until(self, count: int) -> None:
        await until(lambda: len(self.results) >= count)


@asynccontextmanager
async def running(
    wanted: Configuration, reached: Path | None = None
) -> AsyncIterator[tuple[Agent, Published]]:
    published = Published()
    agent = Agent(wanted, "geneva", published.add, published.metrics, reached_path=reached)
    task = asyncio.create_task(agent.run())
    yield agent, published
    agent.stop()
    await task
