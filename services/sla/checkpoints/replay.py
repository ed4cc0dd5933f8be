"""Verifies a credit without a full replay, by recalculating each revision from the checkpoint before it.

Two things are checked. First, the running digest (a hash chain) is continued from the checkpoint, and must
equal the published revision's digest. This proves which journal entries came before the revision. Second, the
projection must emit the published bytes, given the subscription's checkpointed state and these entries.

This does not prove that the checkpoint's state is right. `check.py` proves that with a full replay.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import groupby

from msgspec.structs import replace

from garant import events
from garant.client.status.explanations import JournalledEvent
from garant.events import DecodedEntry, JournalPosition
from garant.events.codec import (
    Undecodable,
    decode_entry,
    decode_entry_with_event,
    decode_event,
    encode,
    state_decoder,
)
from garant.events.origin import ORIGIN
from garant.time import Instant
from services.sla.checkpoints.contents import (
    COMMON,
    SUBSCRIPTION,
    TICKETS,
    TIMELINE,
    SavedInterval,
    Shards,
    decode_subscription,
    decode_timeline,
    uncovered_key,
    unpack_events,
    unpack_target_events,
)
from services.sla.checkpoints.credit_revisions import (
    CreditRevision,
    ReplayedCredit,
    RevisionCause,
    decode_cause,
    revisions_in,
    target_event,
)
from services.sla.checkpoints.deltas import PastValues
from services.sla.checkpoints.saved_facts import load_account_facts, load_history
from services.sla.checkpoints.segments import SegmentReader
from services.sla.checkpoints.store import Catalog, CheckpointReader, CheckpointUnusable, Listed, decoding
from services.sla.projections.engine.history import History, extend_digest
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.promises.deadlines import TicketHistory
from services.sla.runtime.fetching.range_reader import open_range_reader
from shared.kafka.blocking_reader import Record
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL

_history = state_decoder(History)
_tickets = state_decoder(dict[str, TicketHistory])
_ONLY_TIME = events.TargetsObserved((), Instant(0))
"""A no-op event that only lets time pass. Unlike `ClockAdvanced`, it cannot time out an import's batch."""


def replay_from_checkpoints(
    settings: KafkaSettings, name: str, account: str | None = None
) -> tuple[list[CreditRevision], ReplayedCredit]:
    """Returns the published revisions of the credit with the id `name`, and a replay that reproduces them.

    Raises CheckpointUnusable if the checkpoints are missing or do not reproduce the revisions. Only a full
    replay can then tell whether the credit or the checkpoint is wrong. Also raises like `read_topic`.
    """
    with open_range_reader(settings) as connection:
        reader = CheckpointReader(connection)
        catalogs: dict[int, Catalog] = {}
        problems: dict[int, CheckpointUnusable] = {}
        for partition in reader.ends[JOURNAL]:
            try:
                if (found := reader.find_catalog(partition)) is not None:
                    catalogs[partition] = found[1]
            except CheckpointUnusable as error:
                problems[partition] = error
        none_yet = CheckpointUnusable("there is no checkpoint for this credit yet")
        if not catalogs:
            raise next(iter(problems.values()), none_yet)
        revisions = revisions_in(_read_credit(reader, catalogs, name), name, account=account)
        if not revisions:
            raise none_yet
        partition = revisions[-1].credit.journal.partition
        if partition not in catalogs:
            raise problems.get(partition, none_yet)
        reader.check_catalog(partition, catalogs[partition])
        return revisions, _replay_revisions(reader, partition, catalogs[partition], revisions)


def load_latest_state(
    settings: KafkaSettings, credit: events.Credit
) -> tuple[History, dict[str, list[JournalledEvent]]]:
    """Returns the latest checkpointed state of the credit's partition, and the events of the subscription's
    targets up to that state. Raises CheckpointUnusable and the errors of `read_topic`."""
    with open_range_reader(settings) as connection, decoding():
        reader, partition = CheckpointReader(connection), credit.journal.partition
        if (found := reader.find_catalog(partition)) is None:
            raise CheckpointUnusable("the checkpoints are gone")
        reader.check_catalog(partition, catalog := found[1])
        history = load_history(reader, partition, catalog)
        own = history.subscriptions.get(credit.subscription)
        until = replace(credit.journal, offset=history.position)
        return history, _load_target_events(reader, catalog, until, all_targets(own) if own else set())


def _read_credit(reader: CheckpointReader, catalogs: dict[int, Catalog], name: str) -> Iterator[Record]:
    """Yields the credit's indexed records in sla.credits, and all records that are not indexed yet."""
    for partition, end in reader.ends[CREDITS].items():
        reach, offsets = reader.load_credit_offsets(partition, catalogs.get(partition), (name,))
        for offset in offsets.get(name, ()):
            yield from reader.read(CREDITS, partition, max(offset, 0), min(offset + 1, end))
        yield from reader.read(CREDITS, partition, 0 if reach is None else reach.offset + 1, end)


def _replay_revisions(
    reader: CheckpointReader, partition: int, catalog: Catalog, revisions: Sequence[CreditRevision]
) -> ReplayedCredit:
    if [one.credit.revision for one in revisions] != list(range(1, len(revisions) + 1)):
        raise CheckpointUnusable("a revision is missing, or was published in two forms")
    causes: dict[int, RevisionCause] = {}
    starts, entries, history = [], 0, History()
    deltas, past = SegmentReader(reader, partition, catalog.deltas), PastValues()

    def look_up(position: int, kind: str, names: Iterable[str]) -> dict[str, bytes]:
        values = past.at(position, deltas.look_up(kind + name for name in names))
        return {name.removeprefix(kind): value for name, value in values.items()}

    for listed, group in groupby(revisions, key=lambda one: _checkpoint_before(catalog, one)):
        published = list(group)
        offsets = {one.credit.journal.offset for one in published}
        interval = reader.load(partition, listed.stored, SavedInterval)
        records = list(reader.read(JOURNAL, partition, max(listed.position, 0), max(offsets) + 1))
        for previous, record in zip([*records[:1], *records], records, strict=False):
            if record.offset in offsets:
                causes[record.offset] = decode_cause(previous, record)
        records = [record for record in records if record.offset > listed.position]
        with decoding():
            history = _history.decode(look_up(listed.position, "", (COMMON,))[COMMON])
            if (history.partition, history.position) != (partition, listed.position):
                raise CheckpointUnusable(f"the checkpoint at offset {listed.position} is of another place")
            _check_digests(history, unpack_events(interval), records, published)
            _check_calculation(history, interval, partial(look_up, listed.position), records, published)
        starts.append(listed.position + 1)
        entries += len(records)
    last = revisions[-1].credit
    targets = all_targets(history.subscriptions[last.subscription])
    target_events = _load_target_events(reader, catalog, last.journal, targets)
    data = [one.data for one in revisions]
    facts = load_account_facts(reader, partition, catalog, last.account)
    return ReplayedCredit(history, entries, target_events, causes, data, tuple(starts), facts)


def _checkpoint_before(catalog: Catalog, revision: CreditRevision) -> Listed:
    offset = revision.credit.journal.offset
    if offset > catalog.journal.offset:
        raise CheckpointUnusable(f"there is no checkpoint for revision {revision.credit.revision} yet")
    for listed in catalog.checkpoints:
        if listed.position < offset <= listed.until:
            return listed
    raise CheckpointUnusable(f"the checkpoints know of no credit at offset {offset}")


def _check_digests(
    history: History,
    emitted: dict[int, list[bytes]],
    records: Sequence[Record],
    published: Sequence[CreditRevision],
) -> None:
    digest, wanted = history.digest, {one.data for one in published}
    places: list[JournalPosition] = []
    for record in records:
        digest = extend_digest(digest, record.value or b"")
        for index, data in enumerate(emitted.get(record.offset, ())):
            if data in wanted:
                places.append(JournalPosition(history.partition, record.offset, index, digest.hex()))
            digest = extend_digest(digest, data)
    if places != [one.credit.journal for one in published]:
        raise CheckpointUnusable(
            f"the checkpoint at offset {history.position} does not lead to the published bytes and digest"
        )


def _check_calculation(
    history: History,
    interval: SavedInterval,
    look_up: Callable[[str, Iterable[str]], dict[str, bytes]],
    records: Sequence[Record],
    published: Sequence[CreditRevision],
) -> None:
    """Raises CheckpointUnusable unless applying `records` reproduces the `published` revisions. Loads only
    the credit's subscription, targets and tickets into `history`, because nothing else affects a credit."""
    credit, position = published[-1].credit, history.position
    entries = [_decode(record) for record in records]
    targets = _named_targets(entries, credit.subscription)
    for name, data in look_up(SUBSCRIPTION, (credit.subscription,)).items():
        history.subscriptions[name] = decode_subscription(data, history.recorded_at)
        targets |= all_targets(history.subscriptions[name])
    for name, data in look_up(TIMELINE, targets).items():
        history.targets[name] = decode_timeline(data, name, interval)
    for data in look_up(TICKETS, (credit.subscription, uncovered_key(credit.account))).values():
        for name, ticket in _tickets.decode(data).items():
            history.tickets[name] = ticket
    projection = SlaProjection(history)
    calculated: list[events.Credit] = []
    for record, entry in zip(records, entries, strict=True):
        narrowed = replace(entry, event=_narrow(entry.event, credit.subscription, targets))
        for event, _ in projection.apply(record.offset, b"", narrowed):
            if isinstance(event, events.CreditGranted) and event.credit == credit.credit:
                calculated.append(event)
    # Index and digest depend on other subscriptions' events, so `_check_digests` has checked them.
    if len(calculated) != len(published) or any(
        event.journal.offset != one.credit.journal.offset
        or encode(replace(event, journal=one.credit.journal)) != one.data
        for event, one in zip(calculated, published, strict=True)
    ):
        raise CheckpointUnusable(f"the state in the checkpoint at offset {position} leads to other revisions")


def _decode(record: Record) -> DecodedEntry:
    """Decodes a journal entry. An undecodable event, which the projection rejects, becomes a no-op that only
    lets time pass. Raises Undecodable if the record is not a journal entry."""
    if (decoded := decode_entry_with_event(record.value or b"")) is not None:
        return decoded
    entry = decode_entry(record.value or b"")
    with suppress(Undecodable):
        return DecodedEntry(entry.recorded_at, entry.source, decode_event(entry.event))
    return DecodedEntry(entry.recorded_at, entry.source, _ONLY_TIME)


def _named_targets(entries: Sequence[DecodedEntry], subscription: str) -> set[str]:
    """The targets named by the `entries` that start or change the subscription."""
    return {
        target
        for entry in entries
        if isinstance(event := entry.event, events.SubscriptionStarted | events.SubscriptionChanged)
        and event.subscription == subscription
        and isinstance(event.targets, tuple)
        for target in event.targets
    }


def _narrow(event: events.Event, subscription: str, targets: set[str]) -> events.Event:
    """Leaves out what cannot affect the subscription or its `targets`. Returns a no-op if nothing is left."""
    match event:
        case events.TargetsObserved():
            own = tuple(filter(targets.__contains__, event.targets))
            return replace(event, targets=own) if own else _ONLY_TIME
        case events.TermsPublished() | events.ClockAdvanced() | events.RulesCorrected():
            return event
        case events.DowntimeCorrected() | events.RequestsCounted():
            return event  # a batch needs its events of all targets to be complete
        case _ if isinstance(event, events.SubscriptionEvent | events.UsageCharged):
            return event if event.subscription == subscription else _ONLY_TIME
        case events.WorkLogged() | events.WorkCorrected():
            return _ONLY_TIME
        case _ if isinstance(event, events.TicketEvent):
            return event  # harmless: another subscription's ticket is uncovered or unknown here
        case _:
            return event if getattr(event, "target", None) in targets else _ONLY_TIME


def _load_target_events(
    reader: CheckpointReader, catalog: Catalog, until: JournalPosition, targets: set[str]
) -> dict[str, list[JournalledEvent]]:
    shards = reader.load(until.partition, catalog.target_events, Shards)
    found: dict[str, list[JournalledEvent]] = {}
    with decoding():
        for target, entries in unpack_target_events(shards, targets).items():
            records = (
                Record(until.partition, offset, 0, None, data, {} if origin is None else {ORIGIN: origin})
                for offset, origin, data in entries
                if offset <= until.offset
            )
            found[target] = [one[1] for one in map(target_event, records) if one is not None]
    return found
