"""Reads the revisions of a credit from Kafka, and replays the journal partition that caused them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from difflib import get_close_matches

from msgspec import Struct

from garant.client.status.explanations import JournalledEvent
from garant.errors import OperatorError
from garant.events import (
    Credit,
    CreditGranted,
    DecodedEntry,
    DowntimeCorrected,
    EmittedEvent,
    Event,
    MaintenanceAnnounced,
    MaintenanceCancelled,
    RequestsCounted,
    TargetStateChanged,
)
from garant.events.codec import (
    Undecodable,
    decode_credit,
    decode_entry,
    decode_entry_with_event,
    decode_event,
)
from garant.events.origin import ORIGIN
from garant.events.restatements import is_restatement
from garant.time import Instant
from services.sla.late_facts.facts import Facts
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.journal import KafkaJournal
from shared.kafka.blocking_reader import OffsetLookup, Record, read_topic
from shared.settings import KafkaSettings
from shared.topics import CREDITS

_MAX_SUGGESTIONS = 10
_OBSERVED = b'"type":"TargetsObserved"'

type Emitted = Sequence[tuple[EmittedEvent, bytes]]
type Applied = Callable[[Record, DecodedEntry | None, Emitted], None]
"""A callback for each record that a replay has applied, with its entry and the events that it has caused."""


class UnknownCredit(OperatorError):
    """No credit with this id was ever granted. The message lists similar ids."""


class CreditRevision(Struct, frozen=True):
    """One revision of a credit, and its bytes on the topic."""

    credit: Credit
    data: bytes


class RevisionCause(Struct, frozen=True):
    """The journal entry that caused a revision. `event` is None if the entry's event cannot be decoded."""

    previous_at: Instant
    """When the previous journal entry was recorded."""
    recorded_at: Instant
    event: Event | None


class ReplayedCredit(Struct, frozen=True):
    """The state of a journal partition, replayed at least up to the entry that caused a credit's last
    revision."""

    history: History
    entries: int
    """How many journal entries were replayed."""
    target_events: dict[str, list[JournalledEvent]]
    """By target, in journal order: state changes, corrections, maintenance, `ImportBatch` request counts."""
    causes: dict[int, RevisionCause]
    """The cause of each revision, by the offset of its journal entry."""
    revisions: list[bytes] | None
    """Each revision as the replay recomputed it, encoded. None if a snapshot was loaded instead."""
    checkpoints: tuple[int, ...] = ()
    """The offsets at which the replay resumed from a checkpoint, or empty for a full replay. If there are
    any, `history` has only the credit's subscription and its targets."""
    facts: Facts | None = None
    """The events, kept to find those that changed a result after the fact. None if a snapshot was loaded."""


def find_revisions(
    settings: KafkaSettings, name: str, reader: OffsetLookup | None = None, account: str | None = None
) -> list[CreditRevision]:
    """Returns the revisions of the credit with the id `name`, in order and without duplicates. `reader` is a
    connection from `open_reader`. Raises UnknownCredit."""
    names: dict[str, None] = {}
    if revisions := revisions_in(read_topic(settings, CREDITS, reader=reader), name, names, account):
        return revisions
    raise UnknownCredit(f"There is no credit {name!r}. {_suggest(name, list(names))}")


def revisions_in(
    records: Iterable[Record], name: str, names: dict[str, None] | None = None, account: str | None = None
) -> list[CreditRevision]:
    """Returns the distinct revisions of the credit `name` in `records` of sla.credits, in order. Adds the ids
    of all credits to `names`. With `account`, other accounts' credits are ignored, because accounts in
    different journal partitions can have used the same subscription id."""
    revisions: dict[bytes, Credit] = {}
    for record in records:
        data = record.value or b""
        try:
            credit = decode_credit(data)
        except Undecodable:
            continue
        if account not in (None, credit.account) or is_restatement(credit):
            continue
        if names is not None:
            names[credit.credit] = None
        if credit.credit == name:
            revisions[data] = credit
    in_order = sorted(revisions.items(), key=lambda item: item[1].revision)
    return [CreditRevision(credit, data) for data, credit in in_order]


def _suggest(name: str, names: Sequence[str]) -> str:
    if not names:
        return "No credit has been granted yet."
    subscription = name.partition("/")[0]
    own = [other for other in names if other.partition("/")[0] == subscription]
    similar = get_close_matches(name, own or names, _MAX_SUGGESTIONS, cutoff=0)
    return "Did you mean one of these?" + "".join(f"\n  {one}" for one in similar)


def replay_credit(settings: KafkaSettings, revisions: Sequence[CreditRevision]) -> ReplayedCredit:
    """Replays the journal partition that caused `revisions`. Raises RecordsMissing, JournalCorrupted."""
    return replay_records(
        KafkaJournal(settings).read_partition(revisions[-1].credit.journal.partition), revisions
    )


def replay_records(
    records: Iterable[Record],
    revisions: Sequence[CreditRevision],
    history: History | None = None,
    applied: Applied = lambda *_: None,
    facts: Facts | None = None,
) -> ReplayedCredit:
    """Replays a journal partition's `records` from the start to the entry that caused the last of
    `revisions`, using the SLA service's own code. Fills `history` and `facts`, which must be empty, and calls
    `applied` after each record. Raises JournalCorrupted."""
    last = revisions[-1].credit
    projection = SlaProjection(history or History(partition=last.journal.partition))
    found, facts = EventFinder(revisions), facts or Facts()
    replayed: list[bytes] = []
    for record in found.read(records):
        entry = decode_entry_with_event(record.value or b"")
        emitted = projection.apply(record.offset, record.value or b"", entry)
        for event, data in emitted:
            if isinstance(event, CreditGranted) and event.credit == last.credit:
                replayed.append(data)
        facts.add_record(record, entry)
        applied(record, entry, emitted)
    return ReplayedCredit(
        projection.history, found.entries, found.target_events, found.causes, replayed, (), facts
    )


class EventFinder:
    """Collects the events that explain a credit while the journal is read."""

    def __init__(self, revisions: Sequence[CreditRevision]) -> None:
        self._offsets = {revision.credit.journal.offset for revision in revisions}
        self.entries = 0
        self.target_events: dict[str, list[JournalledEvent]] = {}
        self.causes: dict[int, RevisionCause] = {}

    def read(self, records: Iterable[Record]) -> Iterator[Record]:
        """Yields the records up to the one that caused the last revision."""
        last = max(self._offsets)
        previous: Record | None = None
        for record in records:
            if record.offset > last:
                return
            self.entries += 1
            yield record
            if record.offset in self._offsets:
                self.causes[record.offset] = decode_cause(previous or record, record)
            previous = record
            if (found := target_event(record)) is not None:
                self.target_events.setdefault(found[0], []).append(found[1])


def target_event(record: Record) -> tuple[str, JournalledEvent] | None:
    """Returns (target, event) if the journal record has a state change, a correction, a maintenance event, or
    a request count that belongs to a batch. Returns None for any other record."""
    if _OBSERVED in (record.value or b""):
        return None  # most of the journal's records only say that nothing has changed
    journalled = _decode_journalled(record)
    if journalled is not None and isinstance(
        journalled.event, TargetStateChanged | DowntimeCorrected | MaintenanceAnnounced | MaintenanceCancelled
    ):
        return journalled.event.target, journalled
    if journalled is not None and isinstance(journalled.event, RequestsCounted) and journalled.event.batch:
        return journalled.event.target, journalled
    return None


def decode_cause(previous: Record, record: Record) -> RevisionCause:
    """Decodes the journal `record` that caused a revision. `previous` is the record just before it."""
    previous_at, recorded_at = (decode_entry(one.value or b"").recorded_at for one in (previous, record))
    journalled = _decode_journalled(record)
    return RevisionCause(previous_at, recorded_at, journalled.event if journalled else None)


def _decode_journalled(record: Record) -> JournalledEvent | None:
    """Returns a journal record's event, or None if it is undecodable, which made the projection reject it."""
    entry = decode_entry(record.value or b"")
    try:
        event = decode_event(entry.event)
    except Undecodable:
        return None
    return JournalledEvent(record.offset, entry.recorded_at, record.headers.get(ORIGIN), event)
