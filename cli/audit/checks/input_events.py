"""Finds the differences between the input topics and the journal."""

from __future__ import annotations

from cli.archive.topic_source import TopicSource
from cli.audit.checks.findings import Difference, Findings
from cli.audit.missing_entries import MissingEntry, UnexpectedEntry, compare_inputs
from shared.locales.plurals import counted
from shared.topics import JOURNAL, Topic


def compare_input_events(source: TopicSource, settled_ms: int) -> Findings:
    """Compares the input topics with the journal, in both directions. A record dated `settled_ms` or later
    may still be on its way to the journal, so it counts as missing only if the SLA service has skipped it.
    Raises JournalCorrupted and the errors of `source`."""

    def partitions(topic: Topic) -> list[int]:
        """Returns the partitions to read. Unused inputs are skipped, as each would cost a connection."""
        return [number for number, kept in source.ranges(topic).items() if topic is JOURNAL or kept[-1].stop]

    found = compare_inputs(source.read_partition, partitions, settled_ms)
    records, entries = counted(found.compared, "record"), counted(found.entries, "entry", "entries")
    return Findings(
        [*map(_missing, found.missing), *map(_unexpected, found.unexpected)],
        [f"{records} on the input topics with {entries} of the journal"],
    )


def _missing(entry: MissingEntry) -> Difference:
    where = f"{entry.topic}/{entry.partition}/{entry.offset}/{entry.journal_partition}"
    about = f"{_name(entry.type_name)}, for {JOURNAL.name}/{entry.journal_partition}"
    detail = "the SLA service has skipped it" if entry.skipped else "the SLA service has not come so far"
    return Difference("missing-input", f"missing-input:{where}", about, detail)


def _unexpected(entry: UnexpectedEntry) -> Difference:
    where = f"{JOURNAL.name}/{entry.journal_partition}/{entry.journal_offset}"
    problem = "has another event" if entry.is_changed else "does not exist, or its transaction was aborted"
    detail = f"its source {entry.topic}/{entry.partition}/{entry.offset} {problem}"
    return Difference("unexpected-input", f"unexpected-input:{where}", _name(entry.type_name), detail)


def _name(type_name: str) -> str:
    """Returns `type_name`, or "not an event" if it is no identifier: a producer may write any text there."""
    return type_name if type_name.isidentifier() else "not an event"
