"""Reads uptime.changes, and separates the uptime projection's events from those that others published."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from msgspec import Struct

from cli.audit.checks.findings import Difference
from garant.events import (
    DowntimeCorrected,
    DowntimeExcluded,
    Event,
    ExclusionWithdrawn,
    RequestsCounted,
    TargetObserved,
    TargetsObserved,
    TargetStateChanged,
)
from garant.events.codec import Undecodable, decode_event
from garant.events.origin import ORIGIN, Origin, parse_origin
from garant.text import blank_unprintable
from garant.time import format_instant, plausible_instant
from services.sla.projections.states.silence import FIRST_ENDING_STEP
from services.sla.projections.states.uptime_projection import UptimeEvent
from shared.kafka.blocking_reader import Record
from shared.kafka.cloudevents import AUTHOR
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES


class PublishedChange(NamedTuple):
    """An event that names a probe result as its cause, and its offset on uptime.changes."""

    offset: int
    event: UptimeEvent


class PublishedChanges(Struct):
    """The records of one partition of uptime.changes, grouped for the comparison with a replay."""

    by_cause: dict[int, list[PublishedChange]] = {}
    """The events without duplicates, by the offset of the record in probe.results that caused them. That
    record is in the partition with the same number."""
    first_causes: dict[str, int] = {}
    """For each target, the offset of the probe result that caused its first event."""
    stated: list[tuple[int, str]] = []
    """Report lines about what a person or a program entered, such as corrections, each with its time (ms)."""
    differences: list[Difference] = []
    """The records that name a probe result as their cause, although no probe result can have caused them."""
    counts: dict[tuple[str, str], tuple[int, int]] = {}
    """Keeps frequent `RequestsCounted` events to one line of `stated` for each target and producer. Maps
    (target, producer) to the index of that line and the number of such events so far."""
    endings: set[int] = set()
    """The offsets of the events that were published because a target's probe results stopped arriving."""


def read_changes(records: Iterable[Record]) -> PublishedChanges:
    """Groups the records of one partition by whether a probe result caused them or someone entered them."""
    changes = PublishedChanges()
    stated: set[tuple[Origin, bytes | None]] = set()
    target_lists: dict[tuple[str, ...], tuple[str, ...]] = {}
    for record in records:
        try:
            origin = parse_origin(record.headers[ORIGIN]) if ORIGIN in record.headers else None
        except ValueError:
            continue  # a dead letter, which changes no state
        event = None
        with suppress(Undecodable):
            event = decode_event(record.value or b"")
        if isinstance(event, TargetObserved):  # as in a converted history
            event = TargetsObserved((event.target,), event.through)
        if isinstance(event, TargetsObserved):  # the same targets hour after hour: kept once
            event = TargetsObserved(target_lists.setdefault(event.targets, event.targets), event.through)
        if origin is not None and origin.stream == PROBE_RESULTS.name:
            _add_caused(changes, record, origin, event)
        elif origin is None:
            _add_stated(changes, record, event)
        # Skip only exact repeats. An old origin alone proves nothing, since a repair journals such records.
        elif (origin, record.value) not in stated:
            stated.add((origin, record.value))
            _add_stated(changes, record, event)
    return changes


def _add_caused(changes: PublishedChanges, record: Record, origin: Origin, event: Event | None) -> None:
    if not isinstance(event, UptimeEvent) or origin.partition != record.partition:
        about = describe_change(event) if isinstance(event, UptimeEvent) else "not a change of state"
        changes.differences.append(
            unexpected_change(record.partition, record.offset, about, f"its origin {origin} cannot cause it")
        )
        return
    of_cause = changes.by_cause.setdefault(origin.offset, [])
    if all(one.event != event for one in of_cause):
        of_cause.append(PublishedChange(record.offset, event))
        if origin.step >= FIRST_ENDING_STEP:
            changes.endings.add(record.offset)
    for target in targets_of(event):
        changes.first_causes.setdefault(target, origin.offset)


def _add_stated(changes: PublishedChanges, record: Record, event: Event | None) -> None:
    by = record.headers.get(AUTHOR) or record.headers.get("ce_source") or "an unnamed producer"
    index = len(changes.stated)
    if isinstance(event, TargetStateChanged):
        what = f"{event.target} is {event.state} from {format_instant(event.at)}"
    elif isinstance(event, DowntimeCorrected):
        span = f"from {format_instant(event.starts_at)} to {format_instant(event.ends_at)}"
        what, by = f"{event.target} was {event.state} {span}", event.author or by
    elif isinstance(event, DowntimeExcluded):
        span = f"from {format_instant(event.starts_at)} to {format_instant(event.ends_at)}"
        what, by = f"exclusion {event.exclusion} of {event.target} {span}", event.author or by
    elif isinstance(event, ExclusionWithdrawn):
        what, by = f"exclusion {event.exclusion} of {event.target} withdrawn", event.author or by
    elif isinstance(event, RequestsCounted):  # hundreds a day, which must not bury the corrections
        index, earlier = changes.counts.get((event.target, by), (index, 0))
        changes.counts[event.target, by] = index, earlier + 1
        span = f"from {format_instant(event.since)} to {format_instant(event.until)}"
        what = f"{event.failed} of {event.total} requests to {event.target} failed {span}"
        what += f" (the last of {earlier + 1} counts)" if earlier else ""
    else:
        return
    line = f"{UPTIME_CHANGES.name}/{record.partition}/{record.offset}: {what}, by {by}"
    printable = blank_unprintable(line)
    changes.stated[index : index + 1] = [(plausible_instant(record.timestamp_ms), printable)]


def targets_of(event: UptimeEvent) -> tuple[str, ...]:
    return event.targets if isinstance(event, TargetsObserved) else (event.target,)


def describe_change(event: UptimeEvent, target: str | None = None) -> str:
    """Describes an event for `target`, by default for the event's first target."""
    target = target or next(iter(targets_of(event)), "no target")
    if isinstance(event, TargetsObserved):
        return f"TargetsObserved: {target} through {format_instant(event.through)}"
    return f"TargetStateChanged: {target} is {event.state} from {format_instant(event.at)}"


def unexpected_change(partition: int, offset: int, about: str, detail: str = "") -> Difference:
    """Builds the audit finding for a record of uptime.changes that the probe results do not explain."""
    return Difference(
        "unexpected-state", f"unexpected-state:{UPTIME_CHANGES.name}/{partition}/{offset}", about, detail
    )
