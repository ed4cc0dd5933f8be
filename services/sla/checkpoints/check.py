"""Checks the checkpoints of a journal partition against a replay from its beginning."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from msgspec import Struct

from garant.events import DecodedEntry
from services.sla.checkpoints.contents import (
    CreditOffsets,
    SavedInterval,
    Shards,
    TargetEvents,
    credit_state,
    index_credit,
    index_target_event,
    name_values,
    unpack_observed,
    unpack_target_events,
)
from services.sla.checkpoints.credit_revisions import Emitted
from services.sla.checkpoints.deltas import PastValues
from services.sla.checkpoints.event_index import EventIndex
from services.sla.checkpoints.saved_facts import load_facts
from services.sla.checkpoints.segments import Lists, SegmentReader, unpack_all
from services.sla.checkpoints.store import (
    VERSION,
    Catalog,
    CheckpointReader,
    CheckpointUnusable,
    Stored,
    decoding,
)
from services.sla.late_facts.facts import Facts
from services.sla.projections.engine.history import History
from services.sla.runtime.fetching.range_reader import open_range_reader
from shared.kafka.blocking_reader import Record
from shared.kafka.permissions import PERMISSION_ERRORS
from shared.settings import KafkaSettings
from shared.topics import CREDITS


class CheckedCheckpoints(Struct):
    """The number of checkpoints compared, and the errors found. The keys of `wrong` are a checkpoint's
    journal offset, or "catalog", "deltas", "target-events", "facts", "events" or "credits"."""

    compared: int = 0
    wrong: dict[str, str] = {}


class CheckpointCheck:
    """Compares the checkpoints with a running replay, and collects its findings in `result`. To save work, a
    replay may use `facts` as its own, if it adds each record to `facts` before calling `applied`."""

    def __init__(self, reader: CheckpointReader, history: History) -> None:
        """Loads the checkpoints. `history` is the empty history that the replay will fill."""
        self.result = CheckedCheckpoints()
        self._reader = reader
        self._history = history
        self._catalog: Catalog | None = None
        self._waiting: dict[int, list[Stored]] = {}
        self._loaded: dict[Stored, SavedInterval] = {}
        self._deltas: Lists | None = None
        self._past = PastValues()
        self._target_events = TargetEvents()
        self._indexed: TargetEvents | None = None
        self.facts = Facts()
        self._saved_facts: Facts | None = None
        self._events = EventIndex(history)
        self._saved_events: list[Shards] | None = None
        # A missing permission is no error: a user who cannot read checkpoints cannot be misled by them.
        with self._noting("catalog"), suppress(*PERMISSION_ERRORS):
            found = reader.find_catalog(history.partition)
            # Checkpoints of another version are never used, and the service replaces them.
            if found is not None and found[1].version == VERSION:
                reader.check_catalog(history.partition, found[1])
                self._catalog = found[1]
        if self._catalog is not None:
            self._load(self._catalog)
        self._compare_state()

    def _load(self, catalog: Catalog) -> None:
        """Loads the data of `catalog` up front, since a newer catalog may replace it during a long replay."""
        reader, partition = self._reader, self._history.partition
        for listed in catalog.checkpoints:
            self._waiting.setdefault(listed.position, []).append(listed.stored)
        for listed in catalog.checkpoints[-1:]:
            with self._noting(str(listed.position)):
                self._loaded[listed.stored] = reader.load(partition, listed.stored, SavedInterval)
        with self._noting("deltas"):
            self._deltas = SegmentReader(reader, partition, catalog.deltas).load_all()
        with self._noting("target-events"):
            self._indexed = unpack_target_events(reader.load(partition, catalog.target_events, Shards))
        with self._noting("facts"):
            self._saved_facts = load_facts(reader, partition, catalog)
        with self._noting("events"):
            self._saved_events = SegmentReader(reader, partition, catalog.events).load_packed()
        reach, indexed = reader.load_credit_offsets(partition, catalog)
        offsets = CreditOffsets()
        for record in reader.read(CREDITS, partition, 0, 0 if reach is None else reach.offset + 1):
            index_credit(offsets, record)
        if offsets != indexed:
            self.result.wrong["credits"] = f"the index of {CREDITS.name} is not what that topic has"

    def applied(self, record: Record, entry: DecodedEntry | None, emitted: Emitted) -> None:
        """Compares the data saved for the position of `record` with the replay, which has just applied it."""
        if self._catalog is None or record.offset > self._catalog.journal.offset:
            return
        index_target_event(self._target_events, record)
        if record.offset > self.facts.position:
            self.facts.add_record(record, entry)
        self._events.add(record.value or b"", record.headers, entry, emitted)
        self._compare_state()
        if record.offset == self._catalog.journal.offset:
            self.compare_target_events()
            if self._saved_facts not in (None, self.facts):
                self.result.wrong["facts"] = "the events kept to find late facts are not the journal's"
            with self._noting("events"):
                if self._saved_events is not None and unpack_all(self._saved_events) != self._events.recent:
                    raise CheckpointUnusable("the events kept for `garant events` are not the journal's")

    def compare_target_events(self) -> None:
        """Compares the saved index of target events with the events that the replay has seen so far."""
        if self._indexed is not None:
            passed = {
                target: entries
                for target, indexed in self._indexed.items()
                if (entries := [one for one in indexed if one[0] <= self._history.position])
            }
            if passed != self._target_events:
                self.result.wrong["target-events"] = "the events kept for the targets are not the journal's"
            self._indexed = None

    def _compare_state(self) -> None:
        history = self._history
        if self._deltas is None:  # no checkpoint can be used, and that is noted once
            return
        for stored in self._waiting.pop(history.position, ()):
            self.result.compared += 1
            with self._noting(str(history.position)):
                interval = self._loaded.get(stored) or self._reader.load(
                    history.partition, stored, SavedInterval
                )
                state, values = credit_state(history), self._past.at(history.position, self._deltas)
                if (values, unpack_observed(interval)) != (name_values(state), state.observed):
                    raise CheckpointUnusable("its state is not the one that the journal leads to")

    @contextmanager
    def _noting(self, what: str) -> Iterator[None]:
        try:
            with decoding():
                yield
        except CheckpointUnusable as error:
            self.result.wrong[what] = str(error)


@contextmanager
def check_checkpoints(settings: KafkaSettings, history: History) -> Iterator[CheckpointCheck]:
    """Yields a `CheckpointCheck` that compares the saved checkpoints with a replay. `history` is the empty
    history that the replay will fill. Raises the errors of `read_topic`."""
    with open_range_reader(settings) as connection:
        check = CheckpointCheck(CheckpointReader(connection), history)
        yield check
        check.compare_target_events()
