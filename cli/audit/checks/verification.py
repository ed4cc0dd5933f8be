"""Replays the journal, and compares the result with the published events and the booked credits.

The journal is read last, so it has the entry behind every event and credit that was read. Events that follow
from the latest journal entries may not be published yet, and are not reported as missing. If the replay
resumes from snapshots, only the effects of the later entries are compared.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from hashlib import sha256
from typing import Any

import msgspec
from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import Engine, RowMapping, select

from cli.archive.topic_source import KafkaTopics, TopicSource
from cli.audit.checks.findings import Difference, Findings, differing_fields
from cli.audit.replay_progress import ReplayProgress
from cli.audit.snapshot_proof import (
    EMITTED_TOPICS,
    Starts,
    published_since,
    restore_proved_history,
    saved_positions,
)
from garant.events import CreditGranted, EmittedEvent, JournalPosition
from garant.events.billing import GOODWILL
from garant.events.codec import Undecodable, decode_credit, decode_emitted_event, encode
from garant.events.restatements import encode_without_digest
from garant.money import Amount, format_amount
from services.audit.replay.partition_replay import Replayed, new_history, replay_partitions
from services.billing.tables import conflicting_credits, ledger_entries, positions
from services.sla.checkpoints.check import CheckedCheckpoints
from services.sla.projections.engine.history import History
from services.sla.runtime.journal import Journal
from services.sla.runtime.newer_python import find_divergence, find_restatements
from shared.database import read_transaction
from shared.database.consumer_offsets import partition_name, read_offsets
from shared.locales.plurals import counted
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, REJECTED, TOPIC_OF, Topic

_CREDIT_COLUMNS = ["account", "subscription", "credit", "cause", "period", "revision", "currency"]
"""The columns of a ledger entry that repeat fields of the credit, beside `amount` and `total`."""


_Position = tuple[int, int, int]
"""An emitted event's position in the journal: partition, offset and index."""


def compare_replay(
    source: TopicSource,
    billing: Engine | None,
    settled_ms: int,
    progress: ReplayProgress,
    from_snapshot: bool = False,
    processes: int | None = None,
) -> Findings:
    """Compares a replay of the journal with the SLA service's events in `source`, and with the ledger if
    `billing` is given. Events caused at `settled_ms` or later are not reported as missing. `from_snapshot`
    works only with Kafka."""
    ledger = _Ledger() if billing is None else _read_ledger(billing)
    sizes = source.journal.partition_sizes()
    unsettled = {**sizes, **source.offsets_since(JOURNAL, settled_ms)}
    scope = _Scope(dict.fromkeys(sizes, -1))
    if from_snapshot and isinstance(source, KafkaTopics):
        scope = _since_snapshots(source.settings, sizes)
    unmatched, consumed = _read_fingerprints(source, scope, ledger)
    events = 0
    unpublished: dict[_Position, bytes] = {}
    credits: dict[_Position, bytes] = {}
    unbooked: dict[_Position, bytes] = {}
    ends: list[Replayed] = []
    checkpoints_at = source.settings if isinstance(source, KafkaTopics) and not from_snapshot else None
    for event, data in _replay(source.journal, sizes, scope, progress, processes, checkpoints_at, ends):
        events += 1
        position = _position(event.journal)
        is_settled = event.journal.offset < unsettled[event.journal.partition]
        fingerprint = _fingerprint(TOPIC_OF[type(event)], data)
        if fingerprint in unmatched:
            unmatched.remove(fingerprint)
        elif is_settled:
            unpublished[position] = data
        if isinstance(event, CreditGranted):
            credits[position] = data
            is_resolved = sha256(data).hexdigest() in ledger.resolved_digests
            if is_settled and position not in ledger.entries and not is_resolved:
                unbooked[position] = data
    findings = Findings(
        compared=[f"{counted(events, 'event')} of the SLA service with a replay of the journal"],
        late=[one.late for one in ends if one.late],
    )
    findings.add(_describe_checkpoints({one.partition: one.checkpoints for one in ends if one.checkpoints}))
    if unmatched and any(_compare_events(source, scope, unmatched, {})):
        pending = _Pending(unmatched, unpublished, credits, unbooked)
        for partition in sizes:
            findings.notes += _allow_divergence(source, partition, ledger, pending)
            findings.differences += _allow_restatements(source, partition, ledger, pending)
        findings.differences += _compare_events(source, scope, unmatched, unpublished)
    findings.differences += (_missing("missing-event", *one) for one in unpublished.items())
    if billing is None:
        return findings
    entries = {position: entry for position, entry in ledger.entries.items() if scope.includes(position)}
    if source.archived_at is not None:
        newer = [
            at
            for at, one in entries.items()
            if at[1] >= sizes.get(at[0], 0) and one["booked_at"] >= settled_ms
        ]
        older = [at for at, data in unbooked.items() if _fingerprint(CREDITS, data) not in consumed]
        findings.left_out += _leave_out(entries, newer, "in the ledger: the billing database is newer")
        findings.left_out += _leave_out(unbooked, older, "of the journal: the billing database is older")
    findings.differences += _compare_entries(entries, credits)
    findings.differences += (_missing("missing-entry", *one) for one in unbooked.items())
    findings.compared.append(f"{counted(len(entries), 'credit')} in the ledger with the same replay")
    return findings


class _Pending(Struct):
    """The events that `compare_replay` has not matched yet, and the replayed `credits` to compare with."""

    unmatched: set[bytes]
    unpublished: dict[_Position, bytes]
    credits: dict[_Position, bytes]
    unbooked: dict[_Position, bytes]


def _allow_divergence(source: TopicSource, partition: int, ledger: _Ledger, pending: _Pending) -> list[str]:
    """Removes a known, harmless kind of mismatch from `pending`, and returns a note for the report. Releases
    up to 0.3.0 could publish different events if they ran on a Python newer than 3.11."""
    if (found := find_divergence(source.journal, partition, source.read_topic(REJECTED))) is None:
        return []
    theirs = {_fingerprint(TOPIC_OF[type(event)], data): event for event, data in found.theirs}
    if not (published := pending.unmatched & theirs.keys()):
        return []
    pending.unmatched -= published
    incomplete = {event.journal.offset for one, event in theirs.items() if one not in published}
    booked = set()
    for event, data in found.theirs:
        entry = ledger.entries.get(position := _position(event.journal))
        if isinstance(event, CreditGranted) and entry is not None and entry["record"] == data.decode():
            pending.credits[position] = data
            booked.add(encode_without_digest(event))
    for event, _ in found.ours:
        if event.journal.offset not in incomplete:
            pending.unpublished.pop(_position(event.journal), None)
        if isinstance(event, CreditGranted) and encode_without_digest(event) in booked:
            pending.unbooked.pop(_position(event.journal), None)
    return [
        f"{counted(len(published), 'event')} from {JOURNAL.name}/{partition}/{found.offset} on: they follow "
        "from the journal as that Python read it. Nothing needs doing, unless a restated-credit is listed."
    ]


def _allow_restatements(
    source: TopicSource, partition: int, ledger: _Ledger, pending: _Pending
) -> Iterator[Difference]:
    """Keeps restatements (results recalculated after an upgrade), and what staff booked for them, from
    counting as mismatches. Yields a difference for each restated credit that staff have not resolved yet."""
    records = source.read_topic(CREDITS)
    genuine = (one for one in records if _fingerprint(CREDITS, one.value) not in pending.unmatched)
    for event in find_restatements(source.journal, partition, genuine):
        data = encode(event)
        pending.unmatched.discard(_fingerprint(TOPIC_OF[type(event)], data))
        if not isinstance(event, CreditGranted):
            continue
        if sha256(data).hexdigest() not in ledger.resolved_digests:
            about = f"credit {event.credit}, {format_amount(event.total)} by the present rules"
            yield Difference("restated-credit", f"restated-credit:{event.credit}", about)
        pending.credits[_position(event.journal)] = data
        for position, record in pending.credits.items():
            if (credit := decode_credit(record)).credit != event.credit:
                continue
            if credit.revision and credit.journal.offset <= event.journal.offset:
                pending.unbooked.pop(position, None)
            elif entry := ledger.entries.get(position):  # the ledger has its own numbers and steps
                credit = replace(credit, revision=entry["revision"], amount=Amount(entry["amount"]))
                pending.credits[position] = encode(credit)


def _describe_checkpoints(checked: Mapping[int, CheckedCheckpoints]) -> Findings:
    differences = [
        Difference("changed-checkpoint", f"changed-checkpoint:{JOURNAL.name}/{partition}/{what}", problem)
        for partition, found in sorted(checked.items())
        for what, problem in found.wrong.items()
    ]
    count = sum(found.compared for found in checked.values())
    return Findings(differences, [f"{counted(count, 'checkpoint')} with the same replay"] if count else [])


def _leave_out(credits: dict[_Position, Any], unknown: Sequence[_Position], why: str) -> list[str]:
    """Removes the `unknown` credits from `credits`, and returns a line for the report. These credits cannot
    be compared, because the archive and the database were saved at different times."""
    for position in unknown:
        del credits[position]
    return [f"{counted(len(unknown), 'credit')} {why} than the archive."] if unknown else []


class _Ledger(Struct):
    """What is read from billing's database. `entries` has the credits by journal position. `resolved_digests`
    identifies conflicting credits that staff have resolved. `offsets` says how far billing has read."""

    entries: dict[_Position, RowMapping] = {}
    resolved_digests: set[str] = set()
    offsets: dict[str, int] = {}


def _read_fingerprints(source: TopicSource, scope: _Scope, ledger: _Ledger) -> tuple[set[bytes], set[bytes]]:
    """Returns the fingerprints of the published events, and of the credits that billing has read."""
    published, consumed = set(), set()
    for topic in EMITTED_TOPICS:
        for record in source.read_topic(topic, scope.starts.get(topic)):
            fingerprint = _fingerprint(topic, record.value)
            published.add(fingerprint)
            if topic is CREDITS and record.offset <= ledger.offsets.get(
                partition_name(topic.name, record.partition), -1
            ):
                consumed.add(fingerprint)
    return published, consumed


class _Scope(Struct):
    """What to compare: the effects of the journal entries after each partition's offset in `after`."""

    after: dict[int, int]
    starts: Starts = {}
    """The offsets at which the compared events begin. A topic without an entry is read in full."""
    begin: Callable[[int], History] = new_history

    def includes(self, position: _Position) -> bool:
        partition, offset, _ = position
        return offset > self.after.get(partition, -1)


def _since_snapshots(settings: KafkaSettings, partitions: Iterable[int]) -> _Scope:
    after = saved_positions(settings, partitions)
    return _Scope(after, published_since(settings, after), partial(restore_proved_history, settings))


def _replay(
    journal: Journal,
    sizes: Mapping[int, int],
    scope: _Scope,
    progress: ReplayProgress,
    processes: int | None,
    checkpoints_at: KafkaSettings | None,
    ends: list[Replayed],
) -> Iterator[tuple[EmittedEvent, bytes]]:
    """Replays the journal, and yields the events in `scope`. If the replay resumes from a newer snapshot than
    expected, `scope` is narrowed to match. `ends` collects each partition's checkpoints and late facts."""
    remaining = {partition: size - 1 - scope.after[partition] for partition, size in sizes.items()}
    progress.expect(sum(remaining.values()))
    for partition, replayed in replay_partitions(journal, remaining, scope.begin, processes, checkpoints_at):
        if replayed is None:
            continue
        progress.advance(replayed.entries)
        if replayed.checkpoints or replayed.late:
            ends.append(replayed)
        elif replayed.entries == 0:
            scope.after[partition] = max(scope.after[partition], replayed.position)
        for data in replayed.events:
            event = decode_emitted_event(data)
            if scope.includes(_position(event.journal)):
                yield event, data


def _compare_events(
    source: TopicSource, scope: _Scope, unmatched: set[bytes], unpublished: dict[_Position, bytes]
) -> Iterator[Difference]:
    """Yields a difference for each published record in `scope` whose fingerprint is `unmatched`.

    A record with the journal position of an event in `unpublished` is reported as a changed version of that
    event. The event is removed from `unpublished`, so that it is not also reported as missing.
    """
    for topic in EMITTED_TOPICS:
        for record in source.read_topic(topic, scope.starts.get(topic)):
            if _fingerprint(topic, record.value) not in unmatched:
                continue
            where, data = f"{topic.name}/{record.partition}/{record.offset}", record.value or b""
            try:
                event = decode_emitted_event(data)
            except Undecodable as error:
                yield Difference("unexpected-event", f"unexpected-event:{where}", "not an event", str(error))
                continue
            position = _position(event.journal)
            original = unpublished.pop(position, None)
            if original is not None:
                detail = differing_fields(original, data)
                yield Difference("changed-event", f"changed-event:{where}", _describe(event), detail)
            elif scope.includes(position):
                yield Difference("unexpected-event", f"unexpected-event:{where}", _describe(event))


def _read_ledger(billing: Engine) -> _Ledger:
    table = ledger_entries.c
    with read_transaction(billing) as connection:
        of_journal = table.kind == "credit", table.cause != GOODWILL  # billing_credits.py compares goodwill
        rows = connection.execute(select(ledger_entries).where(*of_journal)).mappings()
        entries = {
            (row["journal_partition"], row["journal_offset"], row["journal_index"]): row for row in rows
        }
        resolved = select(conflicting_credits.c.digest).where(conflicting_credits.c.resolved_at.is_not(None))
        return _Ledger(entries, set(connection.scalars(resolved)), read_offsets(connection, positions))


def _compare_entries(
    entries: Mapping[_Position, RowMapping], credits: Mapping[_Position, bytes]
) -> Iterator[Difference]:
    for position, entry in entries.items():
        where = f"ledger/{entry['sequence']}"
        about = f"credit {entry['credit']}, revision {entry['revision']}"
        if position not in credits:
            yield Difference("unexpected-entry", f"unexpected-entry:{where}", about)
            continue
        booked = msgspec.json.decode(entry["record"])
        booked |= {name: entry[name] for name in _CREDIT_COLUMNS}
        booked |= {name: Amount(entry[name]) for name in ("amount", "total")}
        if detail := differing_fields(credits[position], encode(booked)):
            yield Difference("changed-entry", f"changed-entry:{where}", about, detail)


def _missing(kind: str, position: _Position, data: bytes) -> Difference:
    where = "/".join(map(str, (JOURNAL.name, *position)))
    return Difference(kind, f"{kind}:{where}", _describe(decode_emitted_event(data)))


def _fingerprint(topic: Topic, value: bytes | None) -> bytes:
    return sha256(topic.name.encode() + b" " + (value or b"")).digest()[:16]


def _position(journal: JournalPosition) -> _Position:
    return journal.partition, journal.offset, journal.index


def _describe(event: EmittedEvent) -> str:
    """Describes an event, like "CreditGranted: credit S-1/uptime/2026-11, revision 2"."""
    names = ["credit", "ticket", "month", "year_starts_on", "version", "revision", "percent", "reason"]
    if not hasattr(event, "credit"):
        names.insert(0, "subscription")
    fields = [f"{name} {getattr(event, name)}" for name in names if hasattr(event, name)]
    return f"{type(event).__name__}: {', '.join(fields)}"
