"""Restores a snapshot of the SLA projection and checks its digest, so that a replay can resume from it.

Snapshots and published events each hold a digest of the history so far. The check starts from the digest of
the last event before the snapshot, and adds the journal entries up to the snapshot. A match proves which
history the snapshot belongs to, but not that its state is right.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping

from garant.errors import OperatorError
from garant.events import JournalPosition
from garant.events.codec import decode_emitted_event
from garant.events.restatements import is_restatement
from garant.time import DAY, HOUR
from services.sla.projections.engine.history import EMPTY_DIGEST, History, extend_digest
from services.sla.runtime.journal import KafkaJournal
from services.sla.runtime.newer_python import find_divergence
from services.sla.runtime.sla_snapshots import restore_history
from services.sla.runtime.state_store import StateUnusable, read_manifest
from shared.kafka.blocking_reader import OffsetLookup, offsets_since, open_reader, read_topic
from shared.settings import KafkaSettings
from shared.topics import CREDITS, DEADLINES, MONTHS, NOTICES, QUOTA, REJECTED, SLA_STATE, Topic

EMITTED_TOPICS = (MONTHS, CREDITS, DEADLINES, QUOTA, NOTICES, REJECTED)

_CLOCK_DIFFERENCE = HOUR
"""The largest expected difference between the clocks of the broker and the services (ms)."""
_SEARCHED_SPANS = (HOUR, DAY, 30 * DAY, None)
"""The growing spans (ms) before a snapshot that are searched for the last event. None means no limit."""

Starts = dict[Topic, dict[int, int]]
"""For each topic, the first offset to read in each of its partitions."""


class SnapshotContradicted(OperatorError):
    """A snapshot's digest does not match the journal and the published events."""


def saved_positions(settings: KafkaSettings, partitions: Iterable[int]) -> dict[int, int]:
    """Returns the journal offset of each partition's last snapshot, or -1 if it has no usable snapshot."""
    return {partition: asyncio.run(_saved_position(settings, partition)) for partition in partitions}


async def _saved_position(settings: KafkaSettings, partition: int) -> int:
    try:
        manifest = await read_manifest(settings, SLA_STATE, partition)
    except StateUnusable:
        return -1
    return -1 if manifest is None else manifest.position


def restore_proved_history(settings: KafkaSettings, partition: int) -> History:
    """Returns the history in the last snapshot of `partition`, or an empty one if none is usable. Raises
    SnapshotContradicted."""
    history = restore_history(settings, partition)
    if history.position >= 0:
        _prove(settings, history)
    return history


def _prove(settings: KafkaSettings, history: History) -> None:
    journal = KafkaJournal(settings)
    event = _last_event(settings, history)
    place, digest = (None, EMPTY_DIGEST) if event is None else event
    for record in journal.read_partition(history.partition, 0 if place is None else place.offset + 1):
        if record.offset > history.position:
            break
        digest = extend_digest(digest, record.value or b"")
    if digest != history.digest:
        found = find_divergence(journal, history.partition, read_topic(settings, REJECTED))
        if found and event and event[0] in (one.journal for one, _ in found.theirs):
            raise SnapshotContradicted(
                f"An earlier release wrote journal partition {history.partition} on a Python newer than "
                "3.11, so its last event does not lead to the snapshot. Leave out --from-snapshot until "
                "the SLA service has published a new event."
            )
        since = "the beginning" if place is None else f"the event that entry {place.offset} caused"
        raise SnapshotContradicted(
            f"The snapshot of journal partition {history.partition} at offset {history.position} has the "
            f"digest {history.digest.hex()}, but the journal since {since} leads to {digest.hex()}. Replay "
            "without --from-snapshot to see which of them is right."
        )


def _last_event(settings: KafkaSettings, history: History) -> tuple[JournalPosition, bytes] | None:
    """Returns the journal position of the last event published before a snapshot, and the digest after that
    event. Returns None if there is no such event."""
    with open_reader(settings) as reader:
        for span in _SEARCHED_SPANS:
            since = 0 if span is None else max(history.recorded_at - span, 0)
            positions: dict[tuple[int, int], tuple[JournalPosition, bytes]] = {}
            for topic, starts in find_starts(settings, since, reader).items():
                for record in read_topic(settings, topic, starts, reader):
                    data = record.value or b""
                    try:
                        place = (event := decode_emitted_event(data)).journal
                        digest = extend_digest(bytes.fromhex(place.digest), data)
                    except ValueError:  # not one of our events
                        continue
                    if is_restatement(event):
                        continue
                    if place.partition == history.partition and place.offset <= history.position:
                        positions[place.offset, place.index] = place, digest
            if positions:
                return positions[max(positions)]
    return None


def find_starts(settings: KafkaSettings, since: int, reader: OffsetLookup) -> Starts:
    """Returns the offsets from which to read the SLA service's topics for all events after `since` (ms)."""
    since = max(since - _CLOCK_DIFFERENCE, 0)
    return {topic: offsets_since(settings, topic, since, reader) for topic in EMITTED_TOPICS}


def published_since(settings: KafkaSettings, positions: Mapping[int, int]) -> Starts:
    """Returns offsets in the SLA service's output topics. Reading from there finds every event that was
    caused by a journal entry after `positions` (a journal offset for each partition)."""
    journal = KafkaJournal(settings)
    times = [
        next(journal.read_partition(partition, position)).timestamp_ms if position >= 0 else 0
        for partition, position in positions.items()
    ]
    with open_reader(settings) as reader:
        return find_starts(settings, min(times), reader)
