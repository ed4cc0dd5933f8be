"""Dumps as a correct product would leave them, or one with a mistake: what the verifier is tested with.

A test makes a log, then a journal of it, then the dump that follows by the model of tests/system/oracle. What
it wants to be wrong it changes in between.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from hashlib import sha256
from random import Random
from typing import Any
from zlib import crc32

from tests.system.faults.stories.story import Message, Story, encode_event
from tests.system.faults.verifier import Published
from tests.system.faults.verifier.billing import WARNINGS, hundredths
from tests.system.faults.verifier.dump import DEAD_LETTERS, JOURNAL, REJECTED, SOURCES, Dump, Record, Row
from tests.system.faults.verifier.event_format import fate, is_event, parse_object
from tests.system.faults.verifier.journal import IN_ALL_PARTITIONS, Source, partitions_for
from tests.system.faults.verifier.uptime import split_results
from tests.system.oracle.clock import parse, show
from tests.system.oracle.model import emitted_events
from tests.system.oracle.target_states import uptime_events

START = parse("2026-11-20T09:00:00.000Z")
ACCOUNT_PARTITIONS, TARGET_PARTITIONS = 2, 3
TOPIC_OF = {
    **{"MonthClosed": "sla.months", "CreditGranted": "sla.credits", "CreditAdjusted": "sla.credits"},
    **{"TermsNoticeDue": "sla.notices", "EventRejected": REJECTED},
}

Event = dict[str, Any]
Entry = tuple[str, Source | None, Event]
"""When it was recorded, from which record, and the event."""
Journal = dict[int, list[Entry]]


@dataclass
class Log:
    """Topics that are being written."""

    records: dict[str, list[Record]] = field(default_factory=dict)
    ends: dict[tuple[str, int], int] = field(default_factory=dict)
    """The next offset of each partition."""

    def copy(self) -> Log:
        return Log({topic: list(records) for topic, records in self.records.items()}, dict(self.ends))

    def append(
        self, topic: str, partition: int, key: str | None, value: bytes | None, **headers: str
    ) -> Record:
        offset = self.ends.get((topic, partition), 0)
        self.ends[topic, partition] = offset + 1
        record = Record(topic, partition, offset, None if key is None else key.encode(), value, headers)
        self.records.setdefault(topic, []).append(record)
        return record

    def append_dead_letter(self, record: Record) -> None:
        self.append(DEAD_LETTERS, 0, None, record.value, origin=f"{record.position}/0", reason="poison")


def make_log(stories: Sequence[Story], messages: Iterable[Message] = ()) -> tuple[Log, Published, list[Row]]:
    """The topics after stories and messages were published, what the publisher knows, and billing's rows of
    the declarations."""
    log, rows = Log(), []
    declarations = [event for story in stories for event in story.declarations]
    for sequence, event in enumerate(declarations, start=1):
        value, account = encode_event(event), event["account"]
        rows.append({"sequence": sequence, "subscription": event["subscription"], "event": value.decode()})
        partition = _partition("subscription.events", account)
        log.append("subscription.events", partition, account, value, origin=f"billing.outbox/0/{sequence}/0")
    published = [*(message for story in stories for message in story.messages()), *messages]
    for topic, key, value in published:
        log.append(topic, _partition(topic, key), key, value)
    return log, Published(acknowledged=published, declared=declarations), rows


def _partition(topic: str, key: str) -> int:
    if topic == "terms.events":
        return 0
    count = TARGET_PARTITIONS if topic in ("probe.results", "uptime.changes") else ACCOUNT_PARTITIONS
    return crc32(key.encode()) % count


def append_uptime_changes(log: Log) -> None:
    """Add the states that follow from the probe results on the log, and dead letters."""
    results: dict[tuple[int, str], list[tuple[int, Event]]] = {}
    for record in log.records.get("probe.results", []):
        if fate(record.topic, record.value) == "dead":
            log.append_dead_letter(record)
        else:
            for event in split_results(parse_object(record.value) or {}):
                results.setdefault((record.partition, event["target"]), []).append((record.offset, event))
    changes: dict[tuple[int, int], list[Event]] = {}
    observed: dict[tuple[int, int], dict[str, list[str]]] = {}
    """Both by the record that causes them; the second has the targets that were observed up to an hour."""
    for (partition, target), events in results.items():
        for index, event in uptime_events([{"event": event} for _, event in events]):
            cause = partition, events[index][0]
            if event["type"] == "TargetStateChanged":
                changes.setdefault(cause, []).append({**event, "confirmed_at": event["at"], "because": []})
            else:
                observed.setdefault(cause, {}).setdefault(event["through"], []).append(target)
    for cause in sorted({*changes, *observed}):
        hours = [
            {"type": "TargetsObserved", "targets": targets, "through": hour}
            for hour, targets in observed.get(cause, {}).items()
        ]
        for step, event in enumerate([*changes.get(cause, []), *hours]):
            origin = f"probe.results/{cause[0]}/{cause[1]}/{step}"
            log.append("uptime.changes", cause[0], event.get("target"), encode_event(event), origin=origin)


def make_journal(log: Log, rng: Random, *, accepts_repeats: bool = False, repeats: float = 0) -> Journal:
    """A journal of all records, in a random order. Those that are not usable become dead letters.

    `accepts_repeats` is the mistake of accepting a record that repeats an earlier one's origin. `repeats` is
    how often an earlier entry is written again, which is no mistake.
    """
    journal: Journal = {}
    for partition in range(ACCOUNT_PARTITIONS):
        streams: dict[tuple[str, int], list[Record]] = {}
        for topic in SOURCES[1:]:
            for record in log.records.get(topic, []):
                if partition in partitions_for(record, ACCOUNT_PARTITIONS):
                    streams.setdefault((topic, record.partition), []).append(record)
        now, highest = START, dict[str, int]()
        entries: list[Entry] = [(show(now), None, {"type": "RulesCorrected"})]
        while streams:
            # Most subscriptions come before their tickets.
            first = min((one for one in streams if one[0] == "subscription.events"), default=None)
            stream = first if first is not None and rng.random() < 0.7 else rng.choice(sorted(streams))
            record = streams[stream].pop(0)
            if not streams[stream]:
                del streams[stream]
            source = (record.topic, record.partition, record.offset)
            if fate(record.topic, record.value) == "dead":
                if record.topic not in IN_ALL_PARTITIONS or partition == 0:
                    log.append_dead_letter(record)
                entries.append((show(now), source, {"type": "ClockAdvanced"}))
                continue
            if "origin" in record.headers:
                origin, offset, step = record.headers["origin"].rsplit("/", 2)
                number = int(offset) * 1000 + int(step)
                if number <= highest.get(origin, -1) and not accepts_repeats:
                    continue
                highest[origin] = number
            now += rng.choice((0, 1, 20, 500))
            entries.append((show(now), source, parse_object(record.value) or {}))
            if rng.random() < 0.05:
                entries.append((show(now), None, {"type": "ClockAdvanced"}))
            if rng.random() < repeats:
                entries.append((show(now), *rng.choice(entries)[1:]))
        journal[partition] = entries
    return journal


def make_dump(log: Log, journal: Journal, declared: list[Row], *, applies_repeats: bool = False) -> Dump:
    """The journal, and everything that follows from it. `applies_repeats` is the mistake of projections that
    do not skip an entry with the source of an earlier one."""
    log = log.copy()
    ledger: list[Row] = []
    warnings: list[Row] = []
    for partition, entries in journal.items():
        lines = [
            {"recorded_at": at, "source": _source(source), "event": event} for at, source, event in entries
        ]
        values = [encode_event(line) for line in lines]
        for value in values:
            log.append(JOURNAL, partition, None, value)
        applied = list(range(len(entries))) if applies_repeats else _without_repeats(entries)
        caused: dict[int, list[Event]] = {}
        for event in emitted_events([_for_model(lines[number]) for number in applied]):
            caused.setdefault(applied[event["journal"]["offset"]], []).append(event)
        digest = sha256(b"").digest()
        for offset, value in enumerate(values):
            digest = sha256(digest + value).digest()
            for index, event in enumerate(caused.get(offset, [])):
                position = {"partition": partition, "offset": offset, "index": index}
                event = _complete(event) | {"journal": {**position, "digest": digest.hex()}}
                topic = TOPIC_OF.get(
                    event["type"], "sla.quota" if "Quota" in event["type"] else "sla.deadlines"
                )
                to_partition = 0 if topic == REJECTED else partition
                record = log.append(topic, to_partition, event.get("account"), encode_event(event))
                digest = sha256(digest + (record.value or b"")).digest()
                _store(event, record, ledger, warnings)
    first_offsets = dict.fromkeys(log.ends, 0) | {(JOURNAL, partition): 0 for partition in journal}
    for records in log.records.values():
        records.sort(key=lambda record: (record.partition, record.offset))
    return Dump(log.records, first_offsets, ledger, warnings, [], declared)


def _source(source: Source | None) -> Event | None:
    return source and dict(zip(("topic", "partition", "offset"), source, strict=True))


def _for_model(line: Event) -> Event:
    """The model knows invalid events by their type only."""
    event = line["event"]
    is_known = event.get("type") in ("ClockAdvanced", "RulesCorrected") or is_event(event)
    return line if is_known else {**line, "event": {"type": "Invalid"}}


def _without_repeats(entries: list[Entry]) -> list[int]:
    """The numbers of the entries that are no repeat of an earlier source."""
    numbers: list[int] = []
    highest: dict[tuple[str, int], int] = {}
    for number, (_, source, _) in enumerate(entries):
        if source is not None:
            if source[2] <= highest.get(source[:2], -1):
                continue
            highest[source[:2]] = source[2]
        numbers.append(number)
    return numbers


def _complete(event: Event) -> Event:
    """Add the fields that the model leaves out."""
    if "credit" in event:
        return {**event, "calculation": {"rule": "none", "exact": "0"}}
    if event["type"] == "EventRejected":
        return {"type": event["type"], "reason": "makes no sense", "source": event["source"]}
    return event


def _store(event: Event, record: Record, ledger: list[Row], warnings: list[Row]) -> None:
    """Add the row that billing stores of an event."""
    row = {name: value for name, value in event.items() if name not in ("type", "journal")}
    row |= {f"journal_{name}": event["journal"][name] for name in ("partition", "offset", "index")}
    if "credit" in event:
        amounts = {name: hundredths(event[name]) for name in ("amount", "total")}
        ledger.append({**row, **amounts, "kind": "credit", "record": (record.value or b"").decode()})
    if event["type"] in WARNINGS:
        warnings.append({**row, "kind": WARNINGS[event["type"]]})
