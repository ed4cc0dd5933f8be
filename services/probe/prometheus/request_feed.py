"""Publishes the counts of requests of a Prometheus location, interval after interval.

Counts need no spool, because Prometheus keeps the samples. A file says up to when Kafka has acknowledged
them, and the agent resumes there. A count that is published twice replaces itself.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Container, Sequence
from contextlib import suppress
from pathlib import Path

import structlog

from services.probe.config import Configuration
from services.probe.prometheus.config import PrometheusLocation, RequestQueries
from services.probe.prometheus.credentials import load_server
from services.probe.prometheus.request_counts import fetch_sums, read_counts
from shared.choices import COUNTS_WARNING
from shared.clock import Clock, wall_clock
from shared.errors import OperatorError
from shared.events import RequestsCounted
from shared.security.private_files import write_atomically
from shared.time import SECOND, format_instant, parse_instant

log = structlog.get_logger()

_INTERVALS_AT_ONCE = 60
_MAX_PROBLEMS = 20


class RequestFeed:
    """`problems` are those of the last attempt; None while the location counts no requests."""

    def __init__(
        self,
        path: Path,
        publish: Callable[[Sequence[RequestsCounted]], Awaitable[None]],
        clock: Clock = wall_clock,
    ) -> None:
        self._path, self._publish, self._clock = path, publish, clock
        self._seen = set[str]()
        self.problems: list[str] | None = None

    async def run(
        self, location: str, current: Callable[[], Configuration], has_targets: Callable[[], bool]
    ) -> None:
        """Catches up after each interval and each change of the configuration, until it is cancelled.
        `has_targets` says whether the console's targets were read."""
        tried, task = None, asyncio.current_task()
        while not (task and task.cancelling()):  # the Kafka client can swallow a cancellation
            configuration = current()
            source = configuration.prometheus_at(location)
            if source is None or (queries := source.requests) is None:
                self.problems = tried = None
            else:
                due = queries.last_end(self._clock() - source.delay_ms), configuration, has_targets()
                if due != tried:
                    tried, targets = due, {one.target for one in configuration.targets}
                    await self.catch_up(source, queries, targets if has_targets() else None)
            await asyncio.sleep(1)

    async def catch_up(
        self, source: PrometheusLocation, queries: RequestQueries, targets: Container[str] | None
    ) -> None:
        """Publishes the intervals that have ended, unless the `targets` are not known yet.

        Intervals after the last usable one are read again next time: their samples may be late, or a query
        wrong."""
        last, step = queries.last_end(self._clock() - source.delay_ms), queries.interval_s * SECOND
        problems: dict[str, int] = {}
        position = last - step
        try:
            position = await asyncio.to_thread(self._read_position, position)
            if targets is None:
                self.problems = ["waiting for the targets from Kafka"]
                return
            due = range(queries.last_end(position) + step, last + 1, step)
            for first in range(0, len(due), _INTERVALS_AT_ONCE):
                ends = due[first : first + _INTERVALS_AT_ONCE]
                sums = await fetch_sums(load_server(source), queries, ends, source.timeout_s)
                counts = read_counts(*sums, ends, targets, self._seen)
                problems = counts.problems | problems
                await self._publish(counts.events)
                if counts.read_until:
                    self._seen.update(counts.read_until)
                    position = max(counts.read_until.values())
                    await asyncio.to_thread(self._write_position, position)
        except (OperatorError, OSError) as error:
            problems = {f"counting waits: {error}": position} | problems
        before, self.problems = self.problems or [], list(problems)[:_MAX_PROBLEMS]
        for one in self.problems:
            if one not in before:
                log.warning("requests.problem", problem=one, since=format_instant(problems[one]))

    def _read_position(self, default: int) -> int:
        if not self._path.exists():
            self._write_position(default)
            log.warning("requests.first_count", since=format_instant(default), warning=COUNTS_WARNING)
        with suppress(ValueError):
            if (position := parse_instant(self._path.read_text().strip())) <= self._clock():
                return position
        raise OperatorError(
            f"{self._path} must hold a past time to count from, such as {format_instant(default)}"
        )

    def _write_position(self, position: int) -> None:
        write_atomically(self._path, f"{format_instant(position)}\n".encode())
