"""Turns a check's Prometheus series into its result at one time: up, down, or unknown with a reason."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from garant.time import DAY
from services.probe.checks.check_result import CheckResult
from services.probe.prometheus.client import Series
from services.probe.prometheus.queries import PART, CheckQuery

_MAX_ERROR = 200
"""The longest error text that an event can carry, in characters."""
_DOWN = CheckResult("down", error="prometheus: probe failed")

Samples = dict[str, Mapping[int, float]]
"""One series, as `samples[part][evaluation time in ms]`. The parts are "value", "time" (when the sample was
taken) and "duration" (of the probe). The last two are in seconds."""


class Reading(NamedTuple):
    """A result, and when the oldest and the newest of the samples behind it were taken (ms)."""

    result: CheckResult
    oldest_ms: int = 0
    newest_ms: int = 0


def unknown(reason: str) -> Reading:
    """Returns the reading for a check whose state Prometheus cannot tell, with `reason` as its error."""
    return Reading(CheckResult("unknown", error=f"prometheus: {reason}"[:_MAX_ERROR]))


def group_series(result: Iterable[Series], label: str) -> dict[str, list[Samples]]:
    """Merges each series' value, time and duration into one `Samples`, and groups these by their `label`."""
    joined: dict[frozenset[tuple[str, str]], Samples] = {}
    grouped: dict[str, list[Samples]] = {}
    for series in result:
        key = frozenset(one for one in series.labels.items() if one[0] not in (PART, "__name__"))
        if key not in joined:
            grouped.setdefault(series.labels.get(label, ""), []).append(joined.setdefault(key, {}))
        joined[key][series.labels.get(PART, "")] = series.points
    return grouped


def select_series(check: CheckQuery, grouped: Mapping[str, list[Samples]]) -> list[Samples]:
    return [series for instance in check.instances or grouped for series in grouped.get(instance, ())]


def describe_series(check: CheckQuery) -> str:
    """Names the check's series for a message, without a URL's query string, which may contain a secret."""
    if not check.instances:
        return "its query"
    usual, mark, _ = check.instances[0].partition("?")
    return f'{check.source.label}="{usual}{mark and "?..."}"'


def read_series(check: CheckQuery, found: Sequence[Samples], at_ms: int) -> Reading:
    """Returns the check's reading at `at_ms`. Each series with a fresh 1 or 0 votes up or down. The majority
    decides, and a tie is unknown."""
    ups: list[tuple[int, Samples]] = []
    downs: list[tuple[int, Samples]] = []
    reason = None
    for series in found:
        value, sampled_s = series.get("value", {}).get(at_ms), series.get("time", {}).get(at_ms)
        if value is None or sampled_s is None:
            continue
        if not at_ms - sampled_s * 1_000 <= check.source.max_age_ms:
            reason = "stale sample; check the exporter, scrape_interval_s and delay_s"
        elif value in (0, 1):
            (ups if value else downs).append((round(sampled_s * 1_000), series))
        else:
            reason = f"the value is {value:g}, neither 1 nor 0"
    if len(ups) == len(downs):
        if ups:
            return unknown(f"series disagree: {len(ups)} up, {len(downs)} down")
        return unknown(reason or f"no data for {describe_series(check)}")
    is_up = len(ups) > len(downs)
    times = [sampled_ms for sampled_ms, _ in (ups if is_up else downs)]
    result = CheckResult("up", _round_trip_us(ups[0][1], at_ms)) if is_up else _DOWN
    return Reading(result, min(times), max(times))


def _round_trip_us(series: Samples, at_ms: int) -> int | None:
    duration_s = series.get("duration", {}).get(at_ms, 0)
    return max(1, round(duration_s * 1e6)) if 0 < duration_s * 1_000 < DAY else None
