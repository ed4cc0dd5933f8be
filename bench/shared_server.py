"""A year of a vendor with all customers on one server: `python -m bench.shared_server [SUBSCRIPTIONS]`.

The server has an outage of 50 minutes each week, so a month with five of them misses the promise. The whole
command `garant replay` is measured, in turn: release 0.1.0, taken from this repository's history and run by
the same interpreter; this checkout; and this checkout with ten times the subscriptions.
"""

from __future__ import annotations

import sys
import tempfile
from collections.abc import Iterator
from datetime import date
from pathlib import Path
from statistics import median
from typing import Any

import msgspec

from bench.baseline import BASELINE, NO_BASELINE, ROOT, unpack_commit
from bench.replay_cost import compile_source, measure_cost, replay_together
from bench.row import Row
from garant import events
from garant.events.codec import encode
from garant.money import Amount
from garant.time import HOUR, MINUTE, Instant, format_instant, parse_instant

RELEASE = "a31a384c"
_START = parse_instant("2026-01-01T00:00:00.000Z")
_HOURS, _WEEK_HOURS = 8_800, 168
_MIN_SPEEDUP, _MAX_GROWTH = 10, 11
_MIN_GAIN = 1.5


def history(subscriptions: int) -> Iterator[tuple[int, events.Event]]:
    """The year's events, each with when it is recorded (ms). Prices and first days differ."""
    yield _state(_START, "up")
    for number in range(subscriptions):
        price, starts_on = Amount((1_200 + number) * 100), date(2026, 1, 2 + number % 27)
        ids = f"a{number}", f"s{number}"
        yield (
            _START,
            events.SubscriptionStarted(*ids, "cloud", ("app",), price, "CHF", "year", starts_on, "fr"),
        )
    for hour in range(1, _HOURS):
        at = _START + hour * HOUR
        yield at, events.TargetsObserved(("app",), Instant(at))
        if hour % _WEEK_HOURS == 0:
            yield _state(at + MINUTE, "down")
            yield _state(at + 51 * MINUTE, "up")


def _state(at: int, state: events.State) -> tuple[int, events.Event]:
    return at, events.TargetStateChanged("app", Instant(at), state, Instant(at), ())


def measure(subscriptions: int = 1_000, rounds: int = 3) -> dict[str, Any]:
    """The medians of so many `rounds`. The release is left out where the repository does not have it."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        few, many, empty = folder / "few", folder / "many", folder / "empty"
        _write(few, subscriptions)
        _write(many, 10 * subscriptions)
        runs = {"empty": (ROOT, empty), "few": (ROOT, few), "many": (ROOT, many)}
        if unpack_commit(RELEASE, folder / "release"):
            runs["release"] = folder / "release", few
        for checkout, _ in runs.values():
            compile_source(checkout, folder)
        costs = [{run: measure_cost(*runs[run], folder) for run in runs} for _ in range(rounds)]
    digests = {each[run].digest for each in costs for run in ("few", "release") if run in runs}
    assert len(digests) == 1, f"the same year has different digests: {digests}"
    return {
        "part": "shared server",
        "subscriptions": subscriptions,
        "cpu_s": {run: round(median(each[run].cpu_s for each in costs), 3) for run in runs},
        "mib": {run: round(median(each[run].mib for each in costs), 1) for run in runs},
    }


def measure_beside_baseline(subscriptions: int = 100_000) -> dict[str, Any]:
    """One replay with this checkout, and one with the baseline where the repository has it."""
    with tempfile.TemporaryDirectory() as name:
        folder, checkouts = Path(name), {"now": ROOT}
        _write(folder / "year", subscriptions)
        if unpack_commit(BASELINE, folder / "baseline"):
            checkouts["baseline"] = folder / "baseline"
        for checkout in checkouts.values():
            compile_source(checkout, folder)
        with replay_together([*checkouts.values()], folder / "year", folder) as running:
            costs = {run: each.result() for run, each in zip(checkouts, running, strict=True)}
    assert len({each.digest for each in costs.values()}) == 1, f"the same year has other digests: {costs}"
    return {
        "part": "shared server beside the baseline",
        "subscriptions": subscriptions,
        "cpu_s": {run: round(each.cpu_s, 1) for run, each in costs.items()},
        "mib": {run: round(each.mib) for run, each in costs.items()},
    }


def _write(file: Path, subscriptions: int) -> None:
    with file.open("wb") as lines:
        for at, event in history(subscriptions):
            lines.write(b'{"recorded_at":"%b","event":%b}\n' % (format_instant(at).encode(), encode(event)))


def rows(line: dict[str, Any]) -> list[Row]:
    """The rows for a line of `measure` or `measure_beside_baseline`."""
    if line["part"] == "shared server beside the baseline":
        return [_gain(line["subscriptions"], line["cpu_s"], line["mib"])]
    if line["part"] != "shared server":
        return []
    what = f"Speed of a year of {line['subscriptions']:,} subscriptions on one server, beside release 0.1.0"
    cpu_s = line["cpu_s"]
    if "release" in cpu_s:
        times = cpu_s["release"] / cpu_s["few"]
        reached = f"{times:.1f}x ({cpu_s['few']:.2f} s and {cpu_s['release']:.2f} s)"
        speed = Row(what, f">= {_MIN_SPEEDUP}x", reached, times >= _MIN_SPEEDUP)
    else:
        speed = Row(what, f">= {_MIN_SPEEDUP}x", f"not measured: this clone has no commit {RELEASE}", None)
    return [speed, _growth("Processor time", cpu_s, "s"), _growth("Peak memory", line["mib"], "MiB")]


def _gain(subscriptions: int, cpu_s: dict[str, float], mib: dict[str, int]) -> Row:
    what = f"Speed of a year of {subscriptions:,} subscriptions on one server, beside the baseline"
    if "baseline" not in cpu_s:
        return Row(what, f">= {_MIN_GAIN}x", NO_BASELINE, None)
    times, costs = cpu_s["baseline"] / cpu_s["now"], (f"{cpu_s[run]} s in {mib[run]} MiB" for run in cpu_s)
    return Row(what, f">= {_MIN_GAIN}x", f"{times:.2f}x ({' and '.join(costs)})", times >= _MIN_GAIN)


def _growth(what: str, costs: dict[str, float], unit: str) -> Row:
    empty, few, many = costs["empty"], costs["few"], costs["many"]
    reached = f"{many / few:.1f}x ({many:.3g} and {few:.3g} {unit}, of which the start takes {empty:.3g})"
    return Row(
        f"{what} with ten times the subscriptions", f"<= {_MAX_GROWTH}x", reached, many / few <= _MAX_GROWTH
    )


if __name__ == "__main__":
    print(msgspec.json.encode(measure(*map(int, sys.argv[1:]))).decode())
