"""The status page: how soon a change is on the new `Site`, and what history costs in memory.

Components of one target each, with outages all over the last thirteen months, in one process and without a
broker; writing the pages is another matter (bench/status_render.py). *One change*: a target goes down or
comes up; from the record's bytes in hand to the new `Site`. *Memory*: a million changes over twenty years,
one after the other; resident memory after each tenth of them, once the first thirteen months are over.
"""

from __future__ import annotations

import gc
import random
import time
from pathlib import Path
from typing import Any

from bench.row import Row
from garant.events import Evidence, TargetEvent, TargetsObserved, TargetStateChanged
from garant.events.codec import encode, state_decoder
from garant.time import DAY, HOUR, MINUTE, Instant, parse_instant
from services.status.history.projection import PageProjection, ProjectionState
from services.status.history.snapshot import encode_snapshot
from services.status.site.config import ComponentConfig, GroupConfig, PageConfig
from shared.locales.locale import LANGUAGES
from shared.topics import UPTIME_CHANGES

NOW = parse_instant("2026-11-28T09:00:00.000Z")
SILENT_AFTER = 90 * MINUTE
HISTORY = 395 * DAY


def page(components: int) -> PageConfig:
    """A page of so many components with a target each, in groups of ten."""
    name = dict.fromkeys(LANGUAGES, "A component")
    every = [ComponentConfig(id=f"c-{n}", name=name, targets=(f"t-{n}",)) for n in range(components)]
    groups = tuple(
        GroupConfig(id=f"g-{first}", name=name, components=tuple(every[first : first + 10]))
        for first in range(0, components, 10)
    )
    return PageConfig(vendor="Vendor", product=name, groups=groups)


def change(target: str, at: int, state: Any) -> TargetStateChanged:
    """A state, with two votes for it where it is down."""
    because = tuple(Evidence("tcp:443", place, "timeout") for place in ("zurich", "geneva"))
    return TargetStateChanged(
        target, Instant(at), state, Instant(at + MINUTE), because if state == "down" else ()
    )


def history(components: int, outages: int, seed: int = 7) -> list[TargetEvent]:
    """Thirteen months of each target, `outages` of them, each of two hours; observed until now."""
    chance = random.Random(seed)
    found: list[TargetEvent] = []
    for number in range(components):
        target = f"t-{number}"
        found.append(change(target, NOW - HISTORY, "up"))
        for start in sorted(chance.sample(range(NOW - HISTORY + DAY, NOW - DAY, 3 * HOUR), outages)):
            found += [change(target, start, "down"), change(target, start + 2 * HOUR, "up")]
    return [*found, observation(components, NOW - MINUTE)]


def observation(components: int, through: int) -> TargetsObserved:
    """What is published of all targets each hour."""
    return TargetsObserved(tuple(f"t-{number}" for number in range(components)), Instant(through))


def measure(components: int, outages: int, changes: int) -> dict[str, Any]:
    """How long one change takes until its Site, and a start from nothing and from the file."""
    events = [encode(event) for event in history(components, outages)]
    began, worked = time.perf_counter(), time.process_time()
    projection = PageProjection(page(components), NOW, SILENT_AFTER)
    for offset, data in enumerate(events):
        projection.apply(UPTIME_CHANGES, 0, offset, data)
    applied_at = time.perf_counter()
    slices, at = list[float](), time.perf_counter()
    for _ in projection.refresh(NOW):
        slices.append((time.perf_counter() - at) * 1_000)
        at = time.perf_counter()
    projection.site(NOW)
    made, start_cpu = time.perf_counter(), time.process_time() - worked
    slices.append((made - at) * 1_000)

    chance, took, of_cpu, untouched = random.Random(11), list[float](), list[float](), list[float]()
    for number in range(changes):
        target = f"t-{chance.randrange(components)}"
        data = encode(change(target, NOW + number, ("down", "up")[number % 2]))
        at, worked = time.perf_counter(), time.process_time()
        projection.apply(UPTIME_CHANGES, 0, len(events) + number, data)
        projection.site(NOW + number)
        took.append((time.perf_counter() - at) * 1_000)
        of_cpu.append((time.process_time() - worked) * 1_000)
        at = time.perf_counter()
        projection.site(NOW + number)
        untouched.append((time.perf_counter() - at) * 1_000)
    data = encode(observation(components, NOW + changes))
    worked = time.process_time()
    projection.apply(UPTIME_CHANGES, 0, len(events) + changes, data)
    observed_cpu = time.process_time() - worked
    file = encode_snapshot(projection.state)
    at = time.perf_counter()
    state = state_decoder(ProjectionState).decode(file[file.index(b"\n") + 33 :])
    again = PageProjection(page(components), NOW + changes, SILENT_AFTER, state)
    again.site(NOW + changes)
    restarted = time.perf_counter() - at
    return {
        "part": "status",
        "components": components,
        "changes_each": 2 * outages + 1,
        "records_per_second": round(len(events) / (applied_at - began)),
        "first_site_ms": round((made - applied_at) * 1_000),
        "folding_and_first_site_cpu_ms": round(start_cpu * 1_000),
        "of_it_at_a_time_ms": _spread(slices),
        "one_change_ms": _spread(took),
        "one_change_cpu_ms": _spread(of_cpu),
        "nothing_new_ms": _spread(untouched),
        "observation_of_all_cpu_ms": round(observed_cpu * 1_000, 2),
        "restart_from_file_ms": round(restarted * 1_000),
        "file_bytes": len(file),
    }


def _spread(found: list[float]) -> dict[str, float]:
    ordered = sorted(found)
    return {
        name: round(ordered[min(int(len(ordered) * part), len(ordered) - 1)], 2)
        for name, part in (("median", 0.5), ("p99", 0.99), ("worst", 1.0))
    }


def memory(changes: int, components: int, years: int) -> dict[str, Any]:
    """Resident MB after each tenth of `changes`, and how many statements are held then."""
    first = NOW - years * 365 * DAY
    every = (NOW - first) // changes
    projection = PageProjection(page(components), first, SILENT_AFTER)
    found, held = list[float](), list[int]()
    for number in range(changes):
        at = first + number * every
        target = f"t-{number % components}"
        event = change(target, at, ("down", "up")[number // components % 2])
        projection.apply(UPTIME_CHANGES, 0, number, encode(event))
        if number % 10_000 == 0:
            projection.site(at)
        if (number + 1) % (changes // 10) == 0:
            gc.collect()
            found.append(round(_resident() / 1e6, 1))
            held.append(sum(len(one.timeline.changed_at) for one in projection.state.targets.values()))
    return {
        "part": "status memory",
        "changes": changes,
        "components": components,
        "years": years,
        "resident_mb": found,
        "statements_held": held,
    }


def _resident() -> int:
    return int(Path("/proc/self/statm").read_text().split()[1]) * 4_096


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' table for a line of this module."""
    if line["part"] == "status":
        ms = line["one_change_ms"]
        what = f"Applying one change to {line['components']} components, 99th percentile"
        return [Row(what, "", f"{ms['p99']} ms (median {ms['median']} ms)", None)]
    if line["part"] == "status memory":
        first, most = line["resident_mb"][0], max(line["resident_mb"])
        what = f"Memory of the page over {line['changes']:,} changes in {line['years']} years"
        return [Row(what, "flat: within 10 %", f"{first} MB, then at most {most} MB", most <= 1.1 * first)]
    return []
