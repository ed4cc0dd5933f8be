"""Converts the records of format 1 to today's format, keeping each record's partition and offset.

The SLA service's events carry a digest of the journal's bytes, which the conversion changes. So these events
are computed again, and each must have the same meaning as the old event.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec
from msgspec.structs import replace

from cli.archive.record_files import ArchivedRecord
from cli.format1.events import RENAMED_EVENTS, convert_entry, convert_event
from cli.format1.old_topics import NotConverted, OldTopics
from garant.events import EventRejected
from garant.events.codec import Undecodable, decode_emitted_event, type_of
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import JournalCorrupted, SlaProjection
from shared.topics import CREDITS, DEAD_LETTERS, DEADLINES, JOURNAL, MONTHS, NOTICES, QUOTA, REJECTED, Topic

_OUTPUTS = (REJECTED, CREDITS, MONTHS, DEADLINES, QUOTA, NOTICES)
_TYPE_HEADERS = {f"garant.{old}".encode(): f"garant.{new}".encode() for old, new in RENAMED_EVENTS.items()}
Position = tuple[int, int, int]


class ConvertedHistory:
    """The old topics, converted as they are read. `outputs` has the recomputed SLA events by position."""

    def __init__(self, old: OldTopics, outputs: dict[Position, bytes]) -> None:
        self.old = old
        self._outputs = outputs

    def read(self, topic: Topic, partition: int, start: int = 0) -> Iterator[ArchivedRecord]:
        for record in self.old.read(topic, partition, start):
            if record.value is None or topic is DEAD_LETTERS:
                yield record
            elif topic is JOURNAL:
                yield _with_value(record, convert_entry(record.value))
            elif topic in _OUTPUTS:
                yield _with_value(record, self._convert_output(record.value))
            else:
                yield _with_value(record, convert_event(record.value))

    def _convert_output(self, old: bytes) -> bytes:
        """Returns the recomputed event for an old record of the SLA service. If the replay has no matching
        event, the old record is kept, in today's format, so that `garant verify` can report it."""
        renamed = convert_event(old)
        new = self._outputs.get(position) if (position := _position(renamed)) else None
        return new if new is not None and _meaning(new) == _meaning(renamed) else renamed


def convert_history(old: OldTopics) -> ConvertedHistory:
    """Replays the old journal and returns the converted history. Raises NotConverted if the history is not of
    format 1, is incomplete, or would have a different effect today."""
    for topic, ranges in old.ranges.items():
        for number, (first, _) in ranges.items():
            if first > 0 and topic.kept_ms is None:
                raise NotConverted(
                    f"{topic.name}/{number} begins at offset {first}: records that are kept for ever are "
                    "missing. Convert a backup that has them, with --backup."
                )
    outputs = dict(pair for number in old.ranges[JOURNAL] for pair in _replay(old, number))
    _check_same_meaning(old, outputs)
    return ConvertedHistory(old, outputs)


def _replay(old: OldTopics, partition: int) -> Iterator[tuple[Position, bytes]]:
    projection = SlaProjection(History(partition=partition))
    for record in old.read(JOURNAL, partition):
        entry = convert_entry(record.value or b"")
        try:
            emitted = projection.apply(record.offset, entry)
        except JournalCorrupted as error:
            raise NotConverted(str(error)) from None
        if record.offset == 0 and entry == record.value:
            raise NotConverted(
                "These topics have today's format, and need no conversion. To convert others, set "
                "GARANT_HOME and GARANT_KAFKA_PREFIX as the old services had them. If you restored them from "
                "a backup of format 1, add --backup FOLDER to convert the databases."
            )
        for index, (_, data) in enumerate(emitted):
            yield (partition, record.offset, index), data


def _check_same_meaning(old: OldTopics, outputs: dict[Position, bytes]) -> None:
    """Raises NotConverted if the recomputed `outputs` contradict the old SLA service's events. If several old
    events share a journal position, one match is enough, because billing has not booked the others."""
    confirmed: set[Position] = set()
    differing: dict[Position, bytes] = {}
    for topic in _OUTPUTS:
        for number in old.ranges[topic]:
            for record in old.read(topic, number):
                value = convert_event(record.value or b"")
                if (position := _position(value)) is None:
                    continue
                if _meaning(outputs.get(position, b"{}")) == _meaning(value):
                    confirmed.add(position)
                elif position in outputs or topic is REJECTED:
                    differing[position] = value
    # The old service may have stopped before it published the events of its last entries. But it never
    # skipped a rejection of an earlier entry, so a missing rejection is a difference.
    reached = {partition: offset for partition, offset, _ in sorted(confirmed)}
    for position, data in outputs.items():
        if position[1] < reached.get(position[0], 0) and type_of(data) == EventRejected.__name__:
            differing.setdefault(position, b"nothing")
    if position := min(differing.keys() - confirmed, default=None):
        then, today = differing[position].decode(), outputs.get(position, b"nothing").decode()
        raise NotConverted(
            f"The entry at offset {position[1]} of {JOURNAL.name}/{position[0]} has another effect today, "
            f"which could change credits.\n  then:  {then}\n  today: {today}\nNothing was converted. Run the "
            "old version until it has caught up, and try again. If the difference remains, keep that version "
            "and report these lines."
        )


def _position(value: bytes) -> Position | None:
    try:
        journal = decode_emitted_event(value).journal
    except Undecodable:
        return None
    return journal.partition, journal.offset, journal.index


def _meaning(value: bytes) -> dict[str, Any]:
    """Returns an event's fields for comparison, without `journal` (position and digest) and `reason`."""
    fields = msgspec.json.decode(value, type=dict[str, Any])
    return {name: one for name, one in fields.items() if name not in ("journal", "reason")}


def _with_value(record: ArchivedRecord, value: bytes) -> ArchivedRecord:
    """Returns the record with a new value and type name. The `ce_id` header is kept, so that a consumer that
    has seen the old record recognises the new one."""
    if value == record.value:
        return record
    headers = tuple(
        (name, _TYPE_HEADERS.get(one or b"", one) if name == "ce_type" else one)
        for name, one in record.headers
    )
    return replace(record, value=value, headers=headers)
