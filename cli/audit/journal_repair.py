"""Repairs the journal by appending the input records that the SLA service has skipped. The service may be
running.

No existing entry is changed. The new entries name their source records and the number of this repair, so that
the projection applies each only once, even if two people repair at the same time.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Hashable, Iterable, Iterator
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from cli.audit.missing_entries import MissingEntry, RecordId, compare_inputs, decode_journal_record
from garant import events
from garant.events import Source
from garant.events.codec import Undecodable, decode_event
from services.sla.runtime.journal_entries import NewEntry, encode_record, read_entry
from services.sla.runtime.journal_routing import INPUT_TOPICS
from shared.kafka.blocking_reader import partition_offsets, read_partition, read_ranges
from shared.kafka.dead_letters import send_to_dead_letters
from shared.kafka.ordered_producer import append_records
from shared.kafka.publish import service_broker
from shared.kafka.topic_reader import KafkaRecord
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, Topic

_OPENING = (events.SubscriptionStarted, events.TicketOpened)
"""The events that open a subscription or ticket. Without them, all later events about it are rejected."""


class AddedEntry(Struct, frozen=True):
    """An entry that a repair adds. `problem` says why the record is a dead letter, if it is one.

    `again` means that the journal already has this record. It is repeated because it must come after a
    skipped event, which it depends on or replaces.
    """

    journal_partition: int
    source: Source
    entry: NewEntry
    again: bool
    record: KafkaRecord
    problem: str | None


class RepairPlan(Struct, frozen=True):
    """The entries that a repair adds. The `waiting` records are missing too, but only because the SLA service
    has not reached them yet. The service will record them by itself."""

    added: list[AddedEntry]
    waiting: list[MissingEntry]


class _Recorded(Struct):
    """A summary of a journal partition: the offset of each source record's last entry, the records that a
    repair has added, and the number of repairs."""

    offsets: dict[RecordId, int] = {}
    repaired: set[RecordId] = set()
    repairs: int = 0


def plan_repair(settings: KafkaSettings, now_ms: int) -> RepairPlan:
    """Finds the entries that a repair has to add. Raises JournalCorrupted, and the errors of `read_topic`."""
    ranges = partition_offsets(settings, JOURNAL, *INPUT_TOPICS)
    missing = compare_inputs(partial(read_partition, settings), ranges.__getitem__, now_ms).missing
    added: list[AddedEntry] = []
    for number in ranges[JOURNAL]:
        skipped = {
            (one.topic, one.partition, one.offset)
            for one in missing
            if one.skipped and one.journal_partition == number
        }
        recorded = _read_recorded(settings, number)
        if skipped or recorded.repairs:
            added += _plan_partition(number, _read_in_order(settings), skipped, recorded)
    return RepairPlan(added, [one for one in missing if not one.skipped])


async def apply_repair(settings: KafkaSettings, plan: RepairPlan, now_ms: int) -> None:
    """Writes the entries of `plan` to the journal. If this fails halfway, the next plan has the rest. Raises
    the Kafka client's errors."""
    async with service_broker(settings, "repair") as broker:
        for one in {
            (one.source.topic, one.source.partition, one.source.offset): one for one in plan.added
        }.values():
            if one.problem is not None:
                await send_to_dead_letters(broker, settings, one.record, one.source.topic, one.problem, "sla")
        for number in sorted({one.journal_partition for one in plan.added}):
            recorded_at = max(now_ms, _last_recorded_at(settings, number))
            records = [
                encode_record(replace(one.entry, source=one.source), number, recorded_at, [])
                for one in plan.added
                if one.journal_partition == number
            ]
            await append_records(broker, settings.topic(JOURNAL), number, records)


def _last_recorded_at(settings: KafkaSettings, number: int) -> int:
    _, end = partition_offsets(settings, JOURNAL)[JOURNAL][number]
    last = read_partition(settings, JOURNAL, number, max(0, end - 1))
    return max((decode_journal_record(record).recorded_at for record in last), default=0)


def _read_recorded(settings: KafkaSettings, number: int) -> _Recorded:
    recorded = _Recorded()
    for record in read_partition(settings, JOURNAL, number):
        if (source := decode_journal_record(record).source) is None:
            continue
        place = (source.topic, source.partition, source.offset)
        if source.repair:
            recorded.offsets[place] = record.offset
            recorded.repaired.add(place)
            recorded.repairs = max(recorded.repairs, source.repair)
        else:
            recorded.offsets.setdefault(place, record.offset)
    return recorded


def _read_in_order(settings: KafkaSettings) -> Iterator[tuple[Topic, KafkaRecord]]:
    """Yields all records of the input topics, in the order in which the journal writer records a backlog."""
    for topic, ranges in partition_offsets(settings, *INPUT_TOPICS).items():
        partitions = [read_ranges(settings, topic, {number: found}) for number, found in ranges.items()]
        for record in heapq.merge(*partitions, key=lambda record: record.timestamp or 0):
            yield topic, record


def _plan_partition(
    number: int, records: Iterable[tuple[Topic, KafkaRecord]], skipped: set[RecordId], recorded: _Recorded
) -> Iterator[AddedEntry]:
    """Yields entries for the `skipped` records. Later records about the same subject, such as the same
    ticket, are added again, so that they follow the skipped record in the journal."""
    added_at: dict[Hashable, float] = {}
    opened_at: dict[Hashable, float] = {}
    for topic, record in records:
        place = (topic.name, record.partition, record.offset)
        offset: float | None = recorded.offsets.get(place)
        if offset is None and place not in skipped:
            continue
        entry, problem = read_entry(record, topic)
        event = _decode(entry.data)
        subject = _subject_of(event)
        # An event with its own id is rejected as a duplicate, so add it again only if it was rejected the
        # first time, because its subscription or ticket was missing.
        depends_on = opened_at if isinstance(event, (*_OPENING, events.WorkLogged)) else added_at
        if offset is None or (subject is not None and offset < depends_on.get(subject, -1)):
            source = Source(*place, recorded.repairs + 1)
            yield AddedEntry(number, source, entry, offset is not None, record, problem)
            offset = math.inf
        elif place not in recorded.repaired:
            continue
        added_at[subject] = offset
        if isinstance(event, _OPENING):
            opened_at[subject] = offset


def _decode(data: bytes) -> events.Event | None:
    try:
        return decode_event(data)
    except Undecodable:
        return None


def _subject_of(event: events.Event | None) -> Hashable:
    """Returns a key that is equal for events whose order matters. None if the event depends on no other."""
    if isinstance(event, events.TicketEvent):
        return "ticket", event.ticket
    if isinstance(event, events.SubscriptionEvent | events.UsageCharged):
        return "subscription", event.subscription
    if isinstance(event, events.MaintenanceAnnounced | events.MaintenanceCancelled):
        return "maintenance", event.target, event.maintenance
    if isinstance(event, events.DowntimeExcluded | events.ExclusionWithdrawn):
        return "exclusion", event.target, event.exclusion
    if isinstance(event, events.TargetStateChanged | events.DowntimeCorrected):
        return type(event), event.target, event.at
    if isinstance(event, events.RequestsCounted):
        return "requests", event.target
    if isinstance(event, events.TermsPublished):
        return "terms", event.effective_on
    return None
