"""Checks that `uptime.changes` has the states of each probed target that follow from its results.

The timeline of a target is computed from all of its results at once. They must be complete: every location
reports every slot, in order. In how many events the service publishes a timeline does not matter.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any

from tests.system.faults.verifier.dump import Dump, Record, origin_of
from tests.system.faults.verifier.event_format import fate, parse_object
from tests.system.faults.verifier.report import Published, Report
from tests.system.oracle.clock import HOUR, parse, show
from tests.system.oracle.target_states import state_changes

Event = dict[str, Any]
FIRST_ENDING_STEP = 100_000_000


@dataclass
class Timeline:
    """What happened to a target."""

    states: dict[int, str] = field(default_factory=dict)
    """The state from each instant on."""
    hours: set[int] = field(default_factory=set)
    """The full hours up to which it was observed."""
    first_hour: int | None = None
    """That of the first slot, which may be published or not."""
    missing: list[str] = field(default_factory=list)
    """The origins of events that are missing before others of the same result."""
    ends_at: int | None = None
    """The slot after the last. After some silence, the service publishes that it is unmeasured."""

    def state_at(self, instant: int) -> str:
        edges = sorted(self.states)
        number = bisect_right(edges, instant)
        return self.states[edges[number - 1]] if number else "unmeasured"


def check_uptime(dump: Dump, published: Published, report: Report) -> None:
    """Compare the timelines of all targets. Where others publish results as well, theirs are ignored."""
    ours = {key for topic, key, _ in published.acknowledged if topic == "probe.results"}
    timelines = _read_timelines(dump)
    results: dict[tuple[int, str], list[Event]] = defaultdict(list)
    for record in dump.of("probe.results"):
        if fate(record.topic, record.value) == "accepted":
            for event in split_results(parse_object(record.value) or {}):
                results[record.partition, event["target"]].append(event)
    for (partition, target), events in results.items():
        report.counts["probed targets"] += 1
        if not published.is_complete and target not in ours:
            timelines.pop((partition, target), None)
            report.counts["targets of others"] += 1
            continue
        if dump.first_offsets.get(("probe.results", partition), 0) > 0:
            report.notes.append(f"uptime: {target} is not compared, its oldest results have expired")
            continue
        _compare(target, expected_timeline(events), timelines.pop((partition, target), Timeline()), report)
    for (partition, target), timeline in timelines.items():
        if dump.first_offsets.get(("probe.results", partition), 0) == 0 and timeline.states:
            report.add("uptime", "wrong", target, f"{len(timeline.states)} states, but no results")


def split_results(event: Event) -> list[Event]:
    """An event of `probe.results` as events about one target each."""
    if event["type"] != "ProbeResults":
        return [event]
    about = {"type": "ProbeResult", "location": event["location"], "slot": event["slot"]}
    return [{**about, **result} for result in event["results"]]


def _read_timelines(dump: Dump) -> dict[tuple[int, str], Timeline]:
    """What was published of each target, by the partition of its results."""
    timelines: dict[tuple[int, str], Timeline] = defaultdict(Timeline)
    highest: dict[str, tuple[int, int]] = {}
    steps: dict[tuple[str, int], set[int]] = defaultdict(set)
    about: dict[tuple[str, int], Record] = {}
    for record in dump.of("uptime.changes"):
        origin, event = origin_of(record), parse_object(record.value) or {}
        if origin is None or not origin[0].startswith("probe.results/"):
            continue
        stream, (offset, step) = origin
        if step < FIRST_ENDING_STEP:
            steps[stream, offset].add(step)
        about.setdefault((stream, offset), record)
        if (offset, step) <= highest.get(stream, (-1, -1)):
            continue
        highest[stream] = offset, step
        for target in _targets_of(record):
            if event["type"] == "TargetStateChanged":
                timelines[target].states[parse(event["at"])] = event["state"]
            else:
                timelines[target].hours.add(parse(event["through"]))
    for (stream, offset), present in steps.items():
        missing = [f"{stream}/{offset}/{step}" for step in range(max(present)) if step not in present]
        timelines[_targets_of(about[stream, offset])[0]].missing += missing
    return timelines


def _targets_of(record: Record) -> list[tuple[int, str]]:
    """The partition of the results and the targets, of an event that follows from results."""
    stream, _ = origin_of(record) or ("/-1", (0, 0))
    event = parse_object(record.value) or {}
    return [(int(stream.rpartition("/")[2]), target) for target in event.get("targets") or [event["target"]]]


def _compare(target: str, expected: Timeline, published: Timeline, report: Report) -> None:
    differed, errors_before = False, len(report.errors)
    if expected.ends_at is not None and expected.ends_at in published.states:
        expected.states[expected.ends_at] = "unmeasured"
    for at in sorted({*expected.states, *published.states}):
        differs = expected.state_at(at) != published.state_at(at)
        if differs and not differed:
            is_missing = at in expected.states and at not in published.states
            text = f"{expected.state_at(at)} by the results, {published.state_at(at)} on uptime.changes"
            report.add("uptime", "lost" if is_missing else "wrong", f"{target}@{show(at)}", text)
        differed = differs
    for hour in sorted(expected.hours - published.hours):
        report.add("uptime", "lost", f"{target}/observed/{show(hour)}", "there is no TargetsObserved")
    for hour in sorted(published.hours - expected.hours - {expected.first_hour}):
        report.add("uptime", "wrong", f"{target}/observed/{show(hour)}", "no slot reaches that hour")
    if len(report.errors) == errors_before:
        for origin in published.missing:
            report.add("uptime", "lost", origin, f"a later event of the same result of {target} is there")


def expected_timeline(events: Iterable[Event]) -> Timeline:
    """The timeline that follows from a target's declarations and results, in their order on the log."""
    declaration: Event | None = None
    votes: dict[int, dict[tuple[str, str], str]] = defaultdict(dict)
    decided: list[int] = []
    for event in events:
        if event["type"] == "TargetDeclared":
            declaration = event
        elif declaration is not None:
            slot = parse(event["slot"])
            in_slot = votes[slot]
            was_complete = len(in_slot) == _voters(declaration)
            in_slot.setdefault((event["check"], event["location"]), event["outcome"])
            if not was_complete and len(in_slot) == _voters(declaration):
                decided.append(slot)
    if declaration is None:
        return Timeline()
    slots = sorted(decided)
    verdicts = _verdicts(declaration, votes, slots)
    timeline = Timeline({}, set(), slots[0] // HOUR * HOUR if slots else None)
    timeline.states = dict(state_changes(declaration, verdicts))
    timeline.ends_at = slots[-1] + declaration["interval_s"] * 1_000 if slots else None
    for before, slot in pairwise(slots):
        if before < slot // HOUR * HOUR:
            timeline.hours.add(slot // HOUR * HOUR)
    return timeline


def _voters(declaration: Event) -> int:
    return len(declaration["checks"]) * len(declaration["locations"])


def _verdicts(
    declaration: Event, votes: dict[int, dict[tuple[str, str], str]], slots: list[int]
) -> dict[int, str]:
    """Whether the target was down, unmeasured or up in each slot. Where as many locations say up as down, the
    last verdict of the check remains."""
    required = [check["check"] for check in declaration["checks"] if check["required"]]
    last = dict.fromkeys(required, "up")
    verdicts = {}
    for slot in slots:
        of_checks = []
        for check in required:
            outcomes = [votes[slot].get((check, location)) for location in declaration["locations"]]
            down, up = outcomes.count("down"), outcomes.count("up")
            if down != up:
                last[check] = "down" if down > up else "up"
            of_checks.append(last[check] if down + up else "unmeasured")
        verdicts[slot] = next((worst for worst in ("down", "unmeasured") if worst in of_checks), "up")
    return verdicts
