"""Writes a journal partition's checkpoints, from which credits are recalculated without a full replay.

The writer replays the journal from where it last stopped. After an upgrade or a restore, or if the existing
checkpoints are unusable, it starts again from the first entry. It never uses the service's snapshots.

The journal is divided into intervals, whose length `INTERVAL` sets. Only an interval with a credit gets a
checkpoint, at its beginning. Each checkpoint's state is stored as deltas from the previous checkpoint.
"""

from __future__ import annotations

import zlib
from contextlib import nullcontext, suppress
from hashlib import sha256

import msgspec
import structlog

from garant.events import CreditGranted, DecodedEntry, EmittedEvent
from garant.events.codec import decode_entry_with_event, encode_state, state_decoder
from services.sla.checkpoints import store as stores
from services.sla.checkpoints.commit import commit_round
from services.sla.checkpoints.contents import (
    Shards,
    TargetEvents,
    credit_state,
    index_credit,
    index_target_event,
    name_values,
    pack_index,
    pack_interval,
    unpack_target_events,
)
from services.sla.checkpoints.deltas import find_deltas
from services.sla.checkpoints.event_index import EventIndex
from services.sla.checkpoints.saved_facts import load_history, load_unfiled_facts
from services.sla.checkpoints.segments import Lists, extend_segments
from services.sla.checkpoints.store import (
    Catalog,
    CheckpointReader,
    CheckpointStore,
    CheckpointUnusable,
    Listed,
    Reach,
    Stored,
    decoding,
    open_store,
)
from services.sla.late_facts.facts import Facts
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.fetching.range_reader import open_range_reader
from shared.kafka.blocking_reader import Record
from shared.kafka.permissions import PermissionMissing
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL

log = structlog.get_logger()

_INTERVALS_A_ROUND = 100
"""Progress is saved every `_INTERVALS_A_ROUND * INTERVAL` entries, which limits what a restart loses."""
_history = state_decoder(History)


def update_checkpoints(settings: KafkaSettings, partition: int, rewrite: bool = False) -> None:
    """Writes the missing checkpoints up to the current end of a journal partition. With `rewrite`, replaces
    all existing checkpoints. Raises JournalCorrupted, OperatorError and KafkaError."""
    from_beginning = rewrite
    while True:
        with open_range_reader(settings) as connection:
            reader = CheckpointReader(connection)
            if reader.end(JOURNAL, partition) < stores.INTERVAL:
                return
            try:
                with open_store(settings, partition) as store:
                    catalog = _write_round(reader, store, partition, from_beginning)
            except CheckpointUnusable as error:
                log.warning(
                    "checkpoints.unusable", partition=partition, reason=str(error), what="writing all again"
                )
                from_beginning = True
                continue
        from_beginning = rewrite = rewrite and catalog is None
        if catalog is None:
            log.info("checkpoints.overtaken", partition=partition, what="writing this round again")
            continue
        position, count = catalog.journal.offset, len(catalog.checkpoints)
        log.info("checkpoints.written", partition=partition, position=position, count=count)
        if position + 1 == reader.end(JOURNAL, partition):
            return


class _Intervals:
    """Replays the journal interval by interval, and saves a checkpoint for each interval with a credit."""

    def __init__(
        self, store: CheckpointStore, history: History, listed: list[Listed], values: dict[str, bytes]
    ) -> None:
        self.listed = listed
        self.values = values
        """The state that was saved last, as encoded values by name. The next deltas start from it."""
        self.deltas = Lists()
        self._store = store
        self._projection = SlaProjection(history)
        self._begin()

    def _begin(self) -> None:
        self.position = self._projection.history.position
        self.history = encode_state(self._projection.history)
        """The encoded history at the beginning of the current interval."""
        self._events: list[tuple[int, bytes]] = []
        self._needed = 0
        """How many of `_events` the checkpoint must store: all up to and including the last credit."""

    def apply(self, record: Record, entry: DecodedEntry | None) -> list[tuple[EmittedEvent, bytes]]:
        emitted = self._projection.apply(record.offset, record.value or b"", entry)
        for event, data in emitted:
            self._events.append((record.offset, data))
            if isinstance(event, CreditGranted):
                self._needed = len(self._events)
        if record.offset - self.position + len(self._events) >= stores.INTERVAL:
            if self._needed:
                self.save()
            self._begin()
        return emitted

    def save(self) -> None:
        """Records the deltas since the last saved state. Also stores a checkpoint if there was a credit."""
        state = credit_state(_history.decode(self.history))
        before, self.values = self.values, name_values(state)
        for name, delta in find_deltas(self.position, before, self.values):
            self.deltas.setdefault(name, []).append(delta)
        if events := self._events[: self._needed]:
            stored = self._store.save(pack_interval(state, events))
            self.listed.append(Listed(self.position, events[-1][0], stored))


def _write_round(
    reader: CheckpointReader, store: CheckpointStore, partition: int, rewrite: bool
) -> Catalog | None:
    """Writes the next batch of checkpoints, and returns the new catalog, which lists all checkpoints. Returns
    None if another writer replaced the catalog first. Raises CheckpointUnusable, but never with `rewrite`."""
    old = None
    with suppress(CheckpointUnusable) if rewrite else nullcontext():
        if (found := reader.find_catalog(partition)) is not None:
            old = found[1]
    usable = None if rewrite else old
    history, values, target_events, facts = _resume(reader, partition, usable)
    indexed = -1 if usable is None else usable.journal.offset
    # The last interval was not over. It is replayed again, and its checkpoint replaced.
    kept = [one for one in usable.checkpoints if one.position < history.position] if usable else []
    intervals, events = _Intervals(store, history, kept, values), EventIndex(history, position=indexed)
    end = min(reader.end(JOURNAL, partition), indexed + 1 + _INTERVALS_A_ROUND * stores.INTERVAL)
    for record in reader.read(JOURNAL, partition, history.position + 1, end):
        entry = decode_entry_with_event(record.value or b"")
        events.add(record.value or b"", record.headers, entry, intervals.apply(record, entry))
        if record.offset > indexed:
            index_target_event(target_events, record)
            facts.add_record(record, entry)
    intervals.save()
    (last,) = reader.read(JOURNAL, partition, end - 1, end)
    caught_up = end == reader.end(JOURNAL, partition)
    filed = extend_segments(reader, store, partition, usable.filed_facts if usable else (), facts.filed)
    facts.filed.clear()
    catalog = Catalog(
        stores.VERSION,
        _reach(last),
        tuple(intervals.listed),
        store.save(pack_index(target_events)),
        store.save(zlib.compress(intervals.history, 1)),
        reader.end(CREDITS, partition) if caught_up else -1,
        _save_credit_offsets(reader, store, partition, usable) if caught_up else None,
        store.save(zlib.compress(encode_state(facts), 1)),
        filed,
        extend_segments(reader, store, partition, usable.deltas if usable else (), intervals.deltas),
        _digest(intervals.values),
        usable.swept if usable else 0,
        extend_segments(reader, store, partition, usable.events if usable else (), events.recent),
    )
    return catalog if commit_round(reader, store, partition, old, catalog) else None


def _resume(
    reader: CheckpointReader, partition: int, catalog: Catalog | None
) -> tuple[History, dict[str, bytes], TargetEvents, Facts]:
    if catalog is None:
        return History(partition=partition), {}, TargetEvents(), Facts()
    reader.check_catalog(partition, catalog)
    history = load_history(reader, partition, catalog)
    with decoding():
        target_events = unpack_target_events(reader.load(partition, catalog.target_events, Shards))
    values = name_values(credit_state(history))
    if _digest(values) != catalog.state_sha256:
        raise CheckpointUnusable("the deltas of the checkpoints lead to another state")
    return history, values, target_events, load_unfiled_facts(reader, partition, catalog)


def _digest(values: dict[str, bytes]) -> bytes:
    return sha256(msgspec.msgpack.encode(values)).digest()


def _save_credit_offsets(
    reader: CheckpointReader, store: CheckpointStore, partition: int, catalog: Catalog | None
) -> tuple[Reach, Stored] | None:
    try:
        # A connection of its own, because it is of no more use after a refusal.
        with open_range_reader(reader.settings) as connection:
            credits = CheckpointReader(connection)
            reach, offsets = credits.load_credit_offsets(partition, catalog)
            start = 0 if reach is None else reach.offset + 1
            for record in credits.read(CREDITS, partition, start, reader.end(CREDITS, partition)):
                index_credit(offsets, record)
                reach = _reach(record)
    except PermissionMissing as error:
        log.warning("checkpoints.credits-unindexed", partition=partition, reason=str(error))
        return None
    return None if reach is None else (reach, store.save(pack_index(offsets)))


def _reach(record: Record) -> Reach:
    return Reach(record.offset, sha256(record.value or b"").digest())
