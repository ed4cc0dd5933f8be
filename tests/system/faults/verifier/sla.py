"""Checks that the SLA service has emitted what follows from the journal by the model, and nothing else.

The model is slow. So a journal partition is split into groups of accounts, subscriptions, tickets and targets
that have anything to do with one another, and it runs for each group alone: on the group's own entries, on
the terms, and on the time of those other entries that matter, where something fell due in the group.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import Any

from tests.system.faults.verifier.dump import JOURNAL, Dump
from tests.system.faults.verifier.emitted_events import EmittedEvent, Event, check_digests, event_id
from tests.system.faults.verifier.journal import Entry
from tests.system.faults.verifier.report import Report
from tests.system.oracle.clock import show
from tests.system.oracle.model import Oracle, emitted_events, end_of_history

Id = tuple[str, str]
"""What kind of thing it is, and its id."""
Expected = list[tuple[int, Event]]
"""Events with the offsets of the journal entries that cause them."""


@dataclass
class Group:
    """What has anything to do with one another in one journal partition."""

    ids: set[Id] = field(default_factory=set)
    entries: list[int] = field(default_factory=list)
    """The offsets of its journal entries."""
    emitted: list[EmittedEvent] = field(default_factory=list)


def check_sla(
    dump: Dump,
    journal: dict[int, list[Entry]],
    emitted: dict[int, list[EmittedEvent]],
    accounts: str | None,
    report: Report,
) -> None:
    """Check each group; with `accounts` only those with an id that begins so."""
    for partition in sorted({*journal, *emitted}):
        entries = {entry.offset: entry for entry in journal.get(partition, []) if not entry.is_repeat}
        repeats = {entry.offset for entry in journal.get(partition, []) if entry.is_repeat}
        groups, invalid, terms = _split(entries)
        in_partition = emitted.get(partition, [])
        _assign(in_partition, groups, entries, repeats, partition, report)
        errors_before = len(report.errors)
        for group in groups:
            is_asked_for = accounts is None or any(name.startswith(accounts) for _, name in group.ids)
            if is_asked_for and (group.entries or group.emitted):
                _check_group(group, entries, terms, partition, report)
        _check_rejections([*invalid, *terms], terms, entries, in_partition, partition, report)
        if len(report.errors) == errors_before:
            check_digests(dump, in_partition, partition, report)


def _ids_in(event: Event) -> list[Id]:
    kinds = ("account", "subscription", "ticket", "target")
    ids = [(kind, event[kind]) for kind in kinds if event.get(kind)]
    return ids + [("target", target) for target in event.get("targets") or []]


def _split(entries: dict[int, Entry]) -> tuple[list[Group], list[int], list[int]]:
    """The groups, the offsets of entries that can only be rejected, and those of terms and markers."""
    parent: dict[Id, Id] = {}

    def root(one: Id) -> Id:
        parent.setdefault(one, one)
        while parent[one] != one:
            parent[one] = parent[parent[one]]
            one = parent[one]
        return one

    invalid, terms, grouped = [], [], []
    for offset, entry in entries.items():
        kind = entry.event.get("type")
        if kind == "ClockAdvanced":
            continue
        if kind == "RulesCorrected" and entry.source is None:
            terms.append(offset)  # like terms, the marker concerns every group
        elif not entry.is_event:
            invalid.append(offset)
        elif kind == "TermsPublished":
            terms.append(offset)
        elif kind == "TargetsObserved":
            grouped += [(offset, one) for one in _ids_in(entry.event)]  # they have nothing else in common
        else:
            first, *others = _ids_in(entry.event)
            for other in others:
                parent[root(other)] = root(first)
            grouped.append((offset, first))
    groups: dict[Id, Group] = defaultdict(Group)
    for offset, one in grouped:
        if offset not in groups[root(one)].entries[-1:]:
            groups[root(one)].entries.append(offset)
    for one in list(parent):
        groups[root(one)].ids.add(one)
    return list(groups.values()), invalid, terms


def _assign(
    emitted: list[EmittedEvent],
    groups: list[Group],
    entries: dict[int, Entry],
    repeats: set[int],
    partition: int,
    report: Report,
) -> None:
    """Give each emitted event to the group of its account, or of the entry that was rejected."""
    by_account = {name: group for group in groups for kind, name in group.ids if kind == "account"}
    by_entry = {offset: group for group in groups for offset in group.entries}
    for one in emitted:
        is_rejection = one.event["type"] == "EventRejected"
        if one.offset not in entries:
            text = (
                f"{one.record.position} follows from {JOURNAL}/{partition}/{one.offset}, which has no effect"
            )
            kind = "doubled" if one.offset in repeats else "wrong"
            report.add("sla", kind, event_id(one.event), text)
            continue
        group = by_entry.get(one.offset) if is_rejection else by_account.get(one.event.get("account", ""))
        if group is not None:
            group.emitted.append(one)
        elif not is_rejection:
            text = f"{one.record.position} is about an account that is not in the journal"
            report.add("sla", "wrong", event_id(one.event), text)


def _check_group(
    group: Group, entries: dict[int, Entry], terms: list[int], partition: int, report: Report
) -> None:
    offsets = list(entries)
    before = dict(zip(offsets[1:], offsets, strict=False))
    own = {*group.entries, *terms}
    times = {one.offset for one in group.emitted} - own | {offsets[-1]}
    times |= {before[offset] for offset in times if offset in before}
    caused, late = _run_model(group, entries, own, times)
    if late:  # it should have been emitted at the entry of another group right before
        caused, _ = _run_model(
            group, entries, own, times | {before[offset] for offset in late if offset in before}
        )
    expected = [one for one in caused if one[1]["type"] != "EventRejected" or one[0] not in terms]
    emitted = [(one.offset, _comparable(one.event)) for one in group.emitted]
    report.counts["emitted events compared"] += len(expected)
    if expected != emitted:
        _report_differences(expected, emitted, partition, report)


class _ObservedModel(Oracle):
    """The model; it notes whether something had fallen due before the last entry."""

    was_due_before = False

    def _pass_time(self, until: int, computed_at: int | None) -> list[Event]:
        events = super()._pass_time(until, computed_at)
        self.was_due_before = self.was_due_before or (bool(events) and computed_at is None)
        return events


def _run_model(
    group: Group, entries: dict[int, Entry], own: set[int], times: set[int]
) -> tuple[Expected, list[int]]:
    """What the model emits at a group's own entries, and at the times of others. Also returns the own entries
    before which something had fallen due."""
    offsets = sorted(own | times)
    lines = [
        _replay_line(entries[offset], _event_for(group, entries[offset].event) if offset in own else None)
        for offset in offsets
    ]
    model, emitted, late = _ObservedModel(end_of_history(lines)), [], []
    for offset, line in zip(offsets, lines, strict=True):
        model.was_due_before = False
        emitted += [(offset, event) for event in model.apply(line)]
        if model.was_due_before and offset in own:
            late.append(offset)
    return emitted, late


def _event_for(group: Group, event: Event) -> Event:
    """The event as far as it is about the group: many targets are observed at once."""
    if event["type"] != "TargetsObserved":
        return event
    return {**event, "targets": [one for one in event["targets"] if ("target", one) in group.ids]}


def _replay_line(entry: Entry, event: Event | None) -> dict[str, Any]:
    """The entry as a line of a replay file; without an event only its time counts."""
    source = dict(zip(("topic", "partition", "offset"), entry.source, strict=True)) if entry.source else None
    return {"recorded_at": show(entry.now), "source": source, "event": event or {"type": "ClockAdvanced"}}


def _comparable(event: Event) -> Event:
    """Without what the model does not know."""
    return {name: value for name, value in event.items() if name not in ("journal", "calculation", "reason")}


def _report_differences(expected: Expected, emitted: Expected, partition: int, report: Report) -> None:
    expected_by_id = {(offset, event_id(event)): event for offset, event in expected}
    emitted_by_id = {(offset, event_id(event)): event for offset, event in emitted}
    expected_ids = {event_id(event) for _, event in expected}
    errors_before = len(report.errors)
    for (offset, name), event in expected_by_id.items():
        entry, other = f"{JOURNAL}/{partition}/{offset}", emitted_by_id.get((offset, name))
        if other is None:
            report.add("sla", "lost", name, f"{entry} causes {json.dumps(event)}")
        elif other != event:
            text = f"{entry} causes {json.dumps(event)}, emitted was {json.dumps(other)}"
            report.add("sla", "wrong", name, text)
    for (offset, name), event in emitted_by_id.items():
        if (offset, name) not in expected_by_id:
            kind = "doubled" if name in expected_ids else "wrong"
            text = f"{JOURNAL}/{partition}/{offset} does not cause {json.dumps(event)}"
            report.add("sla", kind, name, text)
    if len(report.errors) > errors_before:
        return
    counts = Counter((offset, event_id(event)) for offset, event in emitted)
    counts.subtract((offset, event_id(event)) for offset, event in expected)
    for (offset, name), surplus in counts.items():
        if surplus:
            kind = "doubled" if surplus > 0 else "lost"
            report.add("sla", kind, name, f"{JOURNAL}/{partition}/{offset}: {abs(surplus)} times")
    if len(report.errors) == errors_before:
        offset, event = next(one for one, other in zip(expected, emitted, strict=True) if one != other)
        report.add("sla", "wrong", event_id(event), f"{JOURNAL}/{partition}/{offset}: in another order")


def _check_rejections(
    offsets: list[int],
    terms: list[int],
    entries: dict[int, Entry],
    emitted: list[EmittedEvent],
    partition: int,
    report: Report,
) -> None:
    """Each entry at `offsets` is rejected once, except those `terms` that the model accepts."""
    order = sorted(terms)
    refused = emitted_events([_replay_line(entries[offset], entries[offset].event) for offset in order])
    accepted = set(terms) - {order[event["journal"]["offset"]] for event in refused}
    rejections: dict[int, list[Event]] = defaultdict(list)
    for one in emitted:
        if one.event["type"] == "EventRejected":
            rejections[one.offset].append(_comparable(one.event))
    for offset in offsets:
        rejection = {"type": "EventRejected", "source": _replay_line(entries[offset], None)["source"]}
        expected = [] if offset in accepted else [rejection]
        if rejections[offset] != expected:
            kind = "lost" if len(rejections[offset]) < len(expected) else "doubled" if expected else "wrong"
            text = f"{JOURNAL}/{partition}/{offset}: {rejections[offset]} instead of {expected}"
            report.add("sla", kind, event_id(rejection), text)
