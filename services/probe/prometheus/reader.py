"""Reads checks from a Prometheus, slot by slot. All checks with the same query share one request."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

import structlog

from services.probe.checks.check_result import CheckResult
from services.probe.prometheus.client import QueryFailed, run_query
from services.probe.prometheus.credentials import load_server
from services.probe.prometheus.queries import CheckQuery, add_sample_times
from services.probe.prometheus.readings import (
    Reading,
    Samples,
    group_series,
    read_series,
    select_series,
    unknown,
)
from services.probe.prometheus.scrape_votes import ScrapeVotes

log = structlog.get_logger()

_REQUESTS_AT_ONCE = 10
"""The most queries sent at once: half of what Prometheus runs concurrently by default."""

_Fetched = dict[str, list[Samples]] | str
"""A query's series by label value, or the reason why the query failed."""


class PrometheusReader:
    """Runs one agent's Prometheus queries. After each, calls `on_query(has_succeeded, seconds)`."""

    def __init__(self, on_query: Callable[[bool, float], None] = lambda *_: None) -> None:
        self._on_query = on_query
        self._limit = asyncio.Semaphore(_REQUESTS_AT_ONCE)
        self._latest: dict[tuple[str, str], tuple[int, asyncio.Task[_Fetched]]] = {}
        """The latest (slot, request) by location and query, so that checks can share the request."""
        self._requests: set[asyncio.Task[_Fetched]] = set()
        self._failures: dict[str, str | None] = {}
        """For each query, the reason why its last run failed, or None if it succeeded."""
        self._votes: dict[tuple[str, str], ScrapeVotes] = {}

    @property
    def status(self) -> str:
        """For the agent's health: "answers", "not tried yet", or why a query fails."""
        usual = "answers" if self._failures else "not tried yet"
        return next(filter(None, self._failures.values()), usual)

    def keep_only(self, checks: dict[tuple[str, str], CheckQuery]) -> None:
        """Forgets the state of all checks except `checks`, which are keyed by target and check name."""
        queries = {check.query for check in checks.values()}
        self._votes = {key: votes for key, votes in self._votes.items() if key in checks}
        self._failures = {query: one for query, one in self._failures.items() if query in queries}
        self._latest.clear()

    async def vote(
        self, key: tuple[str, str], check: CheckQuery, slot_ms: int, within_s: float
    ) -> CheckResult:
        """Like `read`, but a sample that several slots see counts only once towards a change of state."""
        reading = await self.read(check, slot_ms, within_s)
        return self._votes.setdefault(key, ScrapeVotes()).vote(check, reading)

    async def read(self, check: CheckQuery, slot_ms: int, within_s: float) -> Reading:
        """Returns what Prometheus says about a check in this slot. Any failure is an unknown result."""
        at_ms = slot_ms - check.source.delay_ms
        if not check.is_selector:
            # An expression hides its sample times. One evaluation per scrape interval sees each scrape once.
            at_ms -= at_ms % (check.source.scrape_interval_s * 1_000)
        key = check.source.location, check.query
        if key not in self._latest or self._latest[key][0] != slot_ms:
            request = asyncio.create_task(self._fetch(check, at_ms))
            self._latest[key] = slot_ms, request
            self._requests.add(request)
            request.add_done_callback(self._requests.discard)
        try:
            async with asyncio.timeout(within_s):
                fetched = await asyncio.shield(self._latest[key][1])
        except TimeoutError:
            return unknown("no response in time")
        if isinstance(fetched, str):
            return unknown(fetched)
        return read_series(check, select_series(check, fetched), at_ms)

    async def _fetch(self, check: CheckQuery, at_ms: int) -> _Fetched:
        source, started = check.source, time.monotonic()
        query, times = add_sample_times(check.query, with_durations=True), range(at_ms, at_ms + 1)
        fetched: _Fetched
        try:
            async with asyncio.timeout(source.timeout_s), self._limit:
                server = load_server(source)
                result = await run_query(server, query, times, source.timeout_s, check.lookback_ms)
            fetched = group_series(result, source.label)
        except TimeoutError:
            fetched = "no response in time"
        except QueryFailed as error:
            fetched = str(error)
        failure = fetched if isinstance(fetched, str) else None
        if failure and failure not in self._failures.values():
            log.warning("prometheus.query_failed", location=source.location, reason=failure)
        self._failures[check.query] = failure
        self._on_query(failure is None, time.monotonic() - started)
        return fetched

    def close(self) -> None:
        for request in self._requests:
            request.cancel()
