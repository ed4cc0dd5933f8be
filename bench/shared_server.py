"""A year of a vendor with all customers on one server: `python -m bench.shared_server [SUBSCRIPTIONS]`.

The server has an outage of 50 minutes each week, so a month with five of them misses the promise. The whole
command `garant replay` is measured, in turn: release 0.1.0, taken from this repository's history and run by
the same interpreter; this checkout; and this checkout with ten times the subscriptions.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Iterator
from datetime import date
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

import msgspec

from bench.baseline import ROOT, unpack_commit
from bench.row import Row
from shared import events
from shared.events.codec import encode
from shared.money import Amount
from shared.time import HOUR, MINUTE, Instant, format_instant, parse_instant

RELEASE = "a31a384c"
_START = parse_instant("2026-01-01T00:00:00.000Z")
_HOURS, _WEEK_HOURS = 8_800, 168
_MIN_SPEEDUP, _MAX_GROWTH = 10, 11

# Linux counts a parent's memory towards the peak of its child, so a small process has to start the command.
_LAUNCHER = """
import resource, subprocess, sys
command = [sys.executable, "-c", "from cli.main import run; run()", "replay", sys.argv[1]]
subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(used.ru_utime + used.ru_stime, used.ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10))
"""


class Cost(NamedTuple):
    """The processor time and the peak memory of a replay, and the digest that it printed."""

    cpu_s: float
    mib: float
    digest: str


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
        empty.touch()
        runs = {"empty": (ROOT, empty), "few": (ROOT, few), "many": (ROOT, many)}
        if unpack_commit(RELEASE, folder / "release"):
            runs["release"] = folder / "release", few
        for checkout, _ in runs.values():
            _replay(checkout, empty, folder)  # neither side is to pay for compiling its source
        costs = [{run: _replay(*runs[run], folder) for run in runs} for _ in range(rounds)]
    digests = {each[run].digest for each in costs for run in ("few", "release") if run in runs}
    assert len(digests) == 1, f"the same year has different digests: {digests}"
    return {
        "part": "shared server",
        "subscriptions": subscriptions,
        "cpu_s": {run: round(median(each[run].cpu_s for each in costs), 3) for run in runs},
        "mib": {run: round(median(each[run].mib for each in costs), 1) for run in runs},
    }


def _write(file: Path, subscriptions: int) -> None:
    with file.open("wb") as lines:
        for at, event in history(subscriptions):
            lines.write(b'{"recorded_at":"%b","event":%b}\n' % (format_instant(at).encode(), encode(event)))


def _replay(checkout: Path, file: Path, folder: Path) -> Cost:
    """`python -c` finds modules in its working directory first, so that decides whose code runs."""
    environment = {"PYTHONPYCACHEPREFIX": str(folder / "compiled")}
    command = [sys.executable, "-c", _LAUNCHER, str(file)]
    done = subprocess.run(command, cwd=checkout, env=environment, capture_output=True, text=True, check=True)
    cpu_s, mib = map(float, done.stdout.split())
    return Cost(cpu_s, mib, done.stderr.partition("digest ")[2].split()[0])


def rows(line: dict[str, Any]) -> list[Row]:
    """The rows for a line of `measure`."""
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


def _growth(what: str, costs: dict[str, float], unit: str) -> Row:
    empty, few, many = costs["empty"], costs["few"], costs["many"]
    reached = f"{many / few:.1f}x ({many:.3g} and {few:.3g} {unit}, of which the start takes {empty:.3g})"
    return Row(
        f"{what} with ten times the subscriptions", f"<= {_MAX_GROWTH}x", reached, many / few <= _MAX_GROWTH
    )


if __name__ == "__main__":
    print(msgspec.json.encode(measure(*map(int, sys.argv[1:]))).decode())
