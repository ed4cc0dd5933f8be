"""Tries the queries of a Prometheus location, with its credentials."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection, Sequence

from services.probe.check_runner import Probe
from services.probe.configuration.prometheus import PrometheusLocation, RequestQueries
from services.probe.prometheus.client import QueryFailed, run_query
from services.probe.prometheus.credentials import load_server
from services.probe.prometheus.queries import CheckQuery, add_sample_times
from services.probe.prometheus.readings import Samples, group_series, read_series, select_series
from services.probe.prometheus.request_counts import fetch_sums, read_counts
from shared.runtime.diagnosis import Diagnosis

_WITHIN_S = 8.0
_MAX_QUERIES = 10
_MAX_SHOWN = 5
_SILENT = ("unreachable", "no response in time")


async def diagnose_prometheus(
    source: PrometheusLocation, probes: Sequence[Probe], *, is_agent: bool
) -> list[Diagnosis]:
    """Tests a Prometheus with the first ten queries of `probes`, or with `source.selector` if there are none.
    Missing credentials are an error on the agent's own machine (`is_agent`), and a warning elsewhere."""
    where = f"Prometheus of {source.location}"
    try:
        server = load_server(source)
    except QueryFailed as error:
        return [
            Diagnosis("error" if is_agent else "warning", f"{where}: {error}; correct it in `prometheus`")
        ]
    checks = [(probe, probe.prometheus) for probe in probes if probe.prometheus is not None]
    every = {check.query: check for _, check in checks}.values()
    queries = list(every)[:_MAX_QUERIES] or [CheckQuery(source, source.selector, (), 1, 1)]
    at_ms = time.time_ns() // 1_000_000 - source.delay_ms
    series: dict[str, dict[str, list[Samples]]] = {}

    async def fetch(check: CheckQuery) -> Diagnosis | None:
        query, timeout_s = add_sample_times(check.query), min(source.timeout_s, _WITHIN_S)
        try:
            result = await run_query(server, query, range(at_ms, at_ms + 1), timeout_s, check.lookback_ms)
        except QueryFailed as error:
            if str(error) in _SILENT:
                return Diagnosis("warning", f"{where}: {error}; check `url` and the network to it")
            advice = "; check `selector` and `query`" if str(error).startswith("query failed") else ""
            return Diagnosis("error", f"{where}: {error}{advice}")
        series[check.query] = group_series(result, source.label)
        return None

    if failures := list(dict.fromkeys(filter(None, await asyncio.gather(*map(fetch, queries))))):
        return failures
    if not checks and not series[source.selector]:
        return [Diagnosis("warning", f"{where} answers, but has no {source.selector}; check `selector`")]
    results = {
        probe.key: read_series(check, select_series(check, series[check.query]), at_ms).result
        for probe, check in checks
        if check.query in series
    }
    unknown = [
        f"{target} {check} ({(result.error or '').removeprefix('prometheus: ')})"
        for (target, check), result in results.items()
        if result.outcome == "unknown"
    ]
    if unknown:
        text = f"{len(unknown)} of {len(results)} checks are unknown: {', '.join(unknown[:_MAX_SHOWN])}"
        return [Diagnosis("warning", f"{where} answers, but {text}; check `selector`, `label` and `query`")]
    return [Diagnosis("ok", f"{where} answers; checks with a result: {len(results)}")]


async def diagnose_requests(
    source: PrometheusLocation, queries: RequestQueries, in_file: Collection[str]
) -> list[Diagnosis]:
    """Tries the queries that count requests, for the last interval, and publishes nothing. `in_file` has the
    target ids in the agents' file. Counts for any other target cause a warning."""
    where = f"Requests at {source.location}"
    end = queries.last_end(time.time_ns() // 1_000_000 - source.delay_ms)
    ends, timeout_s = range(end, end + 1, queries.interval_s * 1_000), min(source.timeout_s, _WITHIN_S / 2)
    try:
        totals, failures = await fetch_sums(load_server(source), queries, ends, timeout_s)
    except QueryFailed as error:
        return [
            Diagnosis("error" if str(error).startswith("query failed") else "warning", f"{where}: {error}")
        ]
    counts = read_counts(totals, failures, ends, {*totals, *failures} - {""})
    problems = list(counts.problems)[:_MAX_SHOWN]
    if others := [repr(one[:100]) for one in counts.read_until if one not in in_file]:
        problems.append(f"left out unless the console has these targets: {', '.join(others[:_MAX_SHOWN])}")
    summary = f"{where}: targets counted: {len(counts.read_until)}, with failures: {len(counts.events)}"
    return [Diagnosis("warning", f"{where}: {one}") for one in problems] or [Diagnosis("ok", summary)]
