"""Publishes the request counts of a Prometheus location, interval after interval.

Counts need no spool, because Prometheus keeps the samples. A file records up to when Kafka has acknowledged
the counts, and the agent resumes there. A count that is published twice replaces itself.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Container, Sequence
from contextlib import suppress
from pathlib import Path

import structlog

from garant.errors import OperatorError
from garant.events import RequestsCounted
from garant.events.count_batches import batch_counts, is_backfill
from garant.time import SECOND, format_instant, parse_instant
from services.probe.configuration.agents_file import Configuration
from services.probe.configuration.prometheus import PrometheusLocation, RequestQueries
from services.probe.prometheus.credentials import load_server
from services.probe.prometheus.request_counts import Counts, fetch_sums, read_counts
from shared.clock import Clock, wall_clock
from shared.security.private_files import write_atomically

log = structlog.get_logger()

_INTERVALS_AT_ONCE = 60
_COUNTS_AT_ONCE = 20_000
"""A catch-up publishes a batch once it has read this many counts, which limits its memory use."""
_MAX_PROBLEMS = 20


class RequestFeed:
    """Publishes a location's request counts. `problems` lists what went wrong in the last attempt. It is None
    while the location counts no requests."""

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
        """Publishes new request counts after each interval and each change of the configuration, until it is
        cancelled. Nothing is published until `has_targets` says that the console's targets were read."""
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
        """Publishes the counts of the intervals that have ended. `targets` is None while the targets are not
        known yet, and then nothing is published. Intervals after the last one with usable counts are read
        again next time, because their samples may be late or a query may be wrong."""
        last, step = queries.last_end(self._clock() - source.delay_ms), queries.interval_s * SECOND
        problems: dict[str, int] = {}
        position = last - step
        try:
            position = await asyncio.to_thread(self._read_position, position)
            if targets is None:
                self.problems = ["waiting for the targets from Kafka"]
                return
            due = range(queries.last_end(position) + step, last + 1, step)
            while due:
                counts, due = await self._fetch_counts(source, queries, targets, due)
                problems, events = counts.problems | problems, counts.events
                await self._publish(batch_counts(events) if is_backfill(events, self._clock()) else events)
                if counts.read_until:
                    position = max(counts.read_until.values())
                    await asyncio.to_thread(self._write_position, position)
        except (OperatorError, OSError) as error:
            problems = {f"counting waits: {error}": position} | problems
        before, self.problems = self.problems or [], list(problems)[:_MAX_PROBLEMS]
        for one in self.problems:
            if one not in before:
                log.warning("requests.problem", problem=one, since=format_instant(problems[one]))

    async def _fetch_counts(
        self, source: PrometheusLocation, queries: RequestQueries, targets: Container[str], due: range
    ) -> tuple[Counts, range]:
        """Reads the `due` intervals in order until a batch is full. Returns the counts and the intervals
        left. If a query fails, the counts read before it are still returned, so that a lasting failure does
        not hold them back. The error is raised only if nothing was read."""
        found, left = Counts(), due
        while left and len(found.events) < _COUNTS_AT_ONCE:
            ends = left[:_INTERVALS_AT_ONCE]
            try:
                sums = await fetch_sums(load_server(source), queries, ends, source.timeout_s)
            except OperatorError:
                if left == due:
                    raise
                break
            counts, left = read_counts(*sums, ends, targets, self._seen), left[_INTERVALS_AT_ONCE:]
            self._seen.update(counts.read_until)
            found.events += counts.events
            found.read_until |= counts.read_until
            found.problems = counts.problems | found.problems
        return found, left

    def _read_position(self, default: int) -> int:
        if not self._path.exists():
            self._write_position(default)
            log.info("requests.first_count", since=format_instant(default))
        with suppress(ValueError):
            if (position := parse_instant(self._path.read_text().strip())) <= self._clock():
                return position
        raise OperatorError(
            f"{self._path} must hold a past time to count from, such as {format_instant(default)}"
        )

    def _write_position(self, position: int) -> None:
        write_atomically(self._path, f"{format_instant(position)}\n".encode())
