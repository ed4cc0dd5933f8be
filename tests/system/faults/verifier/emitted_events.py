"""Reads the events that the SLA service has emitted, and checks their order and digests."""

from __future__ import annotations

from collections import defaultdict
from hashlib import sha256
from typing import Any, NamedTuple

from tests.system.faults.verifier.dump import EMITTED, JOURNAL, REJECTED, Dump, Record
from tests.system.faults.verifier.event_format import parse_object
from tests.system.faults.verifier.report import Published, Report, content_of

Event = dict[str, Any]


class EmittedEvent(NamedTuple):
    """The `index`-th event that the journal entry at `offset` has caused."""

    offset: int
    index: int
    event: Event
    record: Record


def read_emitted_events(dump: Dump, published: Published, report: Report) -> dict[int, list[EmittedEvent]]:
    """The events of each journal partition in order, without repeats. Reports what is doubled or comes
    late."""
    poison = {(one.topic, one.key, one.value) for one in published.poison}
    events: dict[tuple[int, int, int], EmittedEvent] = {}
    for topic in EMITTED:
        highest: dict[tuple[int, int], tuple[int, int]] = {}
        for record in dump.of(topic):
            if content_of(record) in poison:
                continue
            event = parse_object(record.value) or {}
            journal = event.get("journal")
            if not isinstance(journal, dict):
                report.add("sla", "wrong", record.position, f"no emitted event: {record.value!r:.200}")
                continue
            partition, offset, index = journal["partition"], journal["offset"], journal["index"]
            emitted = EmittedEvent(offset, index, event, record)
            first = events.setdefault((partition, offset, index), emitted)
            if first is not emitted:
                report.counts[f"repeats {topic}"] += 1
                if first.record.value != record.value:
                    text = f"{record.position} and {first.record.position} differ, but have the same cause"
                    report.add("sla", "doubled", event_id(event), text)
                continue
            # Consumers remember the highest position, and skip what comes after it.
            before = highest.get((record.partition, partition), (-1, -1))
            if (offset, index) < before:
                report.add("sla", "lost", event_id(event), f"{record.position} comes after a later event")
            highest[record.partition, partition] = max((offset, index), before)
            if topic != REJECTED and record.partition != partition:
                text = f"{record.position} belongs to partition {partition}"
                report.add("sla", "wrong", event_id(event), text)
    by_partition: dict[int, list[EmittedEvent]] = defaultdict(list)
    for key in sorted(events):
        by_partition[key[0]].append(events[key])
        report.counts[str(events[key].event["type"])] += 1
    report.counts["emitted events"] += len(events)
    return by_partition


def event_id(event: Event) -> str:
    """A readable id of an emitted event, without its position."""
    kind = event["type"]
    about = event.get("subscription") or event.get("account") or ""
    if "credit" in event:
        return f"{event['credit']}#{event['revision']}"
    if kind == "MonthClosed":
        return f"{about}/month/{event['month']}#{event['revision']}"
    if kind == "EventRejected":
        return "/".join(["rejected", *(str(part) for part in (event.get("source") or {}).values())])
    if "year_starts_on" in event:
        detail = event.get("percent", event.get("ticket", ""))
        used = f"{event['used_minutes']}of{event['quota_minutes']}"
        return f"{about}/{kind}/{event['year_starts_on']}/{detail}/{used}"
    parts = (event.get(name) for name in ("ticket", "revision", "due_at", "at", "version"))
    return "/".join([about, kind, *(str(part) for part in parts if part is not None)])


def check_digests(dump: Dump, emitted: list[EmittedEvent], partition: int, report: Report) -> None:
    """No event of an entry is missing before a later one, and the running digest is right
    (docs/reference/replay-file.md). Reports the first error only: everything after it is wrong, too."""
    by_offset: dict[int, list[EmittedEvent]] = defaultdict(list)
    for one in emitted:
        by_offset[one.offset].append(one)
    digest, is_reported = sha256(b"").digest(), False
    for record in dump.of(JOURNAL):
        if record.partition != partition:
            continue
        digest = sha256(digest + (record.value or b"")).digest()
        for index, one in enumerate(sorted(by_offset.get(record.offset, []), key=lambda one: one.index)):
            if one.index != index:
                missing = f"{JOURNAL}/{partition}/{record.offset}/{index}"
                report.add("sla", "lost", missing, f"event {one.index} of this entry is there")
                return
            if one.event["journal"].get("digest") != digest.hex() and not is_reported:
                is_reported = True
                text = f"{one.record.position} has another digest than follows from everything before it"
                report.add("sla", "wrong", event_id(one.event), text)
            digest = sha256(digest + (one.record.value or b"")).digest()
