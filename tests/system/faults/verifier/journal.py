"""Checks that each record is in the journal once, in the right partitions and in order."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from kafka.partitioner.default import murmur2

from tests.system.faults.verifier.dump import DEAD_LETTERS, EMITTED, JOURNAL, SOURCES, Dump, Record, origin_of
from tests.system.faults.verifier.event_format import fate, is_event, parse_object
from tests.system.faults.verifier.report import Published, Report, content_of, shorten
from tests.system.oracle.clock import parse

CLOCK_ADVANCED = b'{"type":"ClockAdvanced"}'
"""The event in the place of a dead letter."""
IN_ALL_PARTITIONS = ("uptime.changes", "terms.events")

Source = tuple[str, int, int]
"""Topic, partition and offset of the record from which an entry was written."""


@dataclass(frozen=True)
class Entry:
    """A journal entry."""

    offset: int
    now: int
    """The latest time in the journal so far, in ms."""
    source: Source | None
    event: dict[str, Any]
    is_repeat: bool
    """Whether an earlier entry has the same source: then it must have no effect."""
    value: bytes

    def has_event_of(self, value: bytes | None) -> bool:
        """Whether its event is that of a record, with or without blanks."""
        return self.value.endswith(b'"event":' + (value or b"") + b"}") or self.event == parse_object(value)

    @property
    def is_event(self) -> bool:
        return _has_event(self.value)


@lru_cache(1 << 18)  # a run is verified again and again
def _has_event(entry: bytes) -> bool:
    return is_event((parse_object(entry) or {})["event"])


def read_journal(dump: Dump, report: Report) -> dict[int, list[Entry]]:
    """The entries of each partition. Reports what is wrong with the journal itself."""
    journal: dict[int, list[Entry]] = defaultdict(list)
    highest: dict[tuple[int, str, int], int] = {}
    seen: set[tuple[int, Source]] = set()
    now: dict[int, int] = {}
    for record in dump.of(JOURNAL):
        fields, partition = parse_object(record.value), record.partition
        if fields is None or not {"recorded_at", "source", "event"} <= fields.keys():
            report.add("journal", "wrong", record.position, f"no journal entry: {shorten(record.value)}")
            continue
        source: Source | None = None
        is_repeat = False
        if fields["source"] is not None:
            source = (fields["source"]["topic"], fields["source"]["partition"], fields["source"]["offset"])
            stream = (partition, *source[:2])
            is_repeat = source[2] <= highest.get(stream, -1)
            if not is_repeat:
                highest[stream] = source[2]
            elif (partition, source) in seen:
                report.counts["repeats sla.journal"] += 1
            else:
                text = f"{record.position} comes after a later record: the projections skip it"
                report.add("journal", "lost", "/".join(map(str, source)), text)
            seen.add((partition, source))
        recorded_at = parse(fields["recorded_at"])
        if recorded_at < now.get(partition, recorded_at):
            report.counts["journal time went back"] += 1
        now[partition] = max(recorded_at, now.get(partition, recorded_at))
        journal[partition].append(
            Entry(record.offset, now[partition], source, fields["event"], is_repeat, record.value or b"")
        )
        report.counts["journal entries"] += 1
    return journal


def check_journal(
    dump: Dump, published: Published, journal: dict[int, list[Entry]], partitions: int, report: Report
) -> None:
    """Each record has one entry in each of its partitions; one that is not usable is a dead letter, too."""
    dead_letters: dict[str, list[Record]] = defaultdict(list)
    for record in dump.of(DEAD_LETTERS):
        dead_letters[record.headers.get("origin", "")].append(record)
        report.counts["dead letters"] += 1
    entries = {
        (partition, entry.source): entry
        for partition, in_partition in journal.items()
        for entry in in_partition
        if entry.source is not None and not entry.is_repeat
    }
    for topic in SOURCES:
        for record, is_repeat in _mark_repeats(dump.of(topic), report):
            is_dead = fate(topic, record.value, record.headers.get("origin")) == "dead"
            _check_dead_letter(record, is_dead, dead_letters[f"{record.position}/0"], report)
            if topic != "probe.results":
                source = (record.topic, record.partition, record.offset)
                for partition in partitions_for(record, partitions):
                    entry = entries.pop((partition, source), None)
                    event = CLOCK_ADVANCED if is_dead else record.value
                    _check_entry(record, event, not is_repeat, entry, partition, report)
    dead = {(one.topic, one.key, one.value) for one in published.poison if one.fate == "dead"}
    for topic in EMITTED:
        for record in dump.of(topic):
            if content_of(record) in dead and not dead_letters[f"{record.position}/0"]:
                _report_no_dead_letter(record, report)
    for (partition, source), entry in entries.items():
        text = f"{JOURNAL}/{partition}/{entry.offset} has a source that does not exist"
        report.add("journal", "wrong", "/".join(map(str, source)), text)


def partitions_for(record: Record, partitions: int) -> Iterable[int]:
    """An account's events are in the partition that Kafka's Java client chooses for it."""
    if record.topic in IN_ALL_PARTITIONS:
        return range(partitions)
    account = (parse_object(record.value) or {}).get("account")
    if not isinstance(account, str):
        return (record.partition,)
    return ((murmur2(account.encode()) & 0x7FFF_FFFF) % partitions,)


def _mark_repeats(records: list[Record], report: Report) -> Iterator[tuple[Record, bool]]:
    """Each record of a topic, and whether it repeats one of the same origin."""
    highest: dict[tuple[int, str], tuple[int, int]] = {}
    first_of: dict[tuple[int, str, tuple[int, int]], Record] = {}
    for record in records:
        origin = origin_of(record)
        if origin is None:
            yield record, False
            continue
        stream, number = (record.partition, origin[0]), origin[1]
        first = first_of.setdefault((*stream, number), record)
        is_repeat = number <= highest.get(stream, (-1, -1))
        if first.value != record.value:
            text = f"{first.position} has the same origin, and {shorten(first.value)}"
            report.add("journal", "doubled", record.position, f"it has {shorten(record.value)}; {text}")
        elif first is record and is_repeat:
            text = f"comes after a later one of {origin[0]}: consumers skip it"
            report.add("journal", "lost", record.position, text)
        report.counts[f"repeats {record.topic}"] += is_repeat
        highest[stream] = max(number, highest.get(stream, (-1, -1)))
        yield record, is_repeat


def _check_dead_letter(record: Record, is_dead: bool, dead_letters: list[Record], report: Report) -> None:
    if is_dead:
        if not dead_letters:
            _report_no_dead_letter(record, report)
        for letter in dead_letters:
            if (letter.value or b"") != (record.value or b""):  # nothing is left of a tombstone
                report.add("journal", "wrong", letter.position, f"it differs from {record.position}")
    elif dead_letters:
        text = f"usable, but on {DEAD_LETTERS}: {shorten(record.value)}"
        report.add("journal", "wrong", record.position, text)


def _report_no_dead_letter(record: Record, report: Report) -> None:
    report.add("journal", "lost", record.position, f"not on {DEAD_LETTERS}: {shorten(record.value)}")


def _check_entry(
    record: Record,
    event: bytes | None,
    expected: bool,
    entry: Entry | None,
    partition: int,
    report: Report,
) -> None:
    if entry is None:
        if expected:
            text = f"not in {JOURNAL}/{partition}: {shorten(record.value)}"
            report.add("journal", "lost", record.position, text)
        return
    position = f"{JOURNAL}/{partition}/{entry.offset}"
    if not expected:
        report.add("journal", "doubled", record.position, f"a repeat, but in {position}")
    elif not entry.has_event_of(event):
        found = json.dumps(entry.event, ensure_ascii=False)
        report.add("journal", "wrong", record.position, f"{position} has {found}")
