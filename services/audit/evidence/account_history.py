"""Replays a journal partition with all its customers, and collects the part that belongs to one account."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from garant import events
from garant.events.codec import decode_entry_with_event
from garant.time import Instant
from services.audit.evidence.results import Results, apply_entry
from services.sla.projections.engine.held_corrections import HeldEvent
from services.sla.projections.engine.history import History
from services.sla.projections.engine.marker import effective_event
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from services.sla.projections.measures.timeline import NEVER
from services.sla.runtime.journal import Journal
from services.sla.runtime.journal_entries import RULES
from services.sla.runtime.journal_routing import JournalRoutes
from shared.topics import SUBSCRIPTION_EVENTS


class Line(NamedTuple):
    """An event for an evidence file, with the time and the offset at which the journal recorded it."""

    recorded_at: int
    offset: int
    event: events.Event


class StatedLine(Line):
    """A state change or observation that came from a person or another program, not from the probes."""


class AccountHistory(Struct):
    """An account's part of a journal partition."""

    history: History
    """The history of the whole partition, including other accounts."""
    subscriptions: list[SubscriptionHistory] = []
    lines: list[Line] = []
    """The accepted events of the account's subscriptions and tickets."""
    terms: list[Line] = []
    """The accepted `TermsPublished` events."""
    marker: Line | None = None
    """The partition's first `RulesCorrected`. None if only release 0.6.0 or earlier wrote the journal."""
    ignored: set[int] = set()
    """The offsets of rejected entries, duplicates, and entries that waited for their batch. Evidence must
    leave these out, because a replay without the other customers would accept some of them."""
    conclusions: set[int] = set()
    """The journal offsets where the account's uptime was evaluated, or a month or credit was published."""
    released: dict[int, list[HeldEvent]] = {}
    """Corrections and request counts that waited for their batch, by the offset where they took effect."""


def partitions_of(journal: Journal, account: str) -> list[int]:
    """Returns the account's journal partitions: one, unless version 1 of the SLA rules wrote the journal."""
    partitions = journal.partition_sizes()
    if len(partitions) == 1:
        return list(partitions)
    routes = JournalRoutes(len(partitions))
    for partition in partitions:
        for entry in journal.read_partition(partition):
            if RULES in entry.headers:  # version 1 of the rules wrote no such header
                break
            routes.note_entry(entry)
    return sorted({routes.partitions_for(SUBSCRIPTION_EVENTS, one, account)[0] for one in partitions})


def replay_account(journal: Journal, partition: int, account: str, results: Results) -> AccountHistory:
    """Replays a partition, and adds the events emitted for the account to `results`. Raises JournalCorrupted,
    and the errors of `journal`."""
    history = History(partition=partition)
    projection, own, due = SlaProjection(history), AccountHistory(history), NEVER
    for record in journal.read_partition(partition):
        data = record.value or b""
        entry = decode_entry_with_event(data)
        held = history.held
        emitted, is_accepted = apply_entry(projection, record.offset, data, entry)
        if held is not None and history.held is None:
            own.released[record.offset] = list(held.corrections.values())
        for event in emitted:
            if not isinstance(event, events.EventRejected) and event.account == account:
                results.add(event)
                if isinstance(event, events.MonthClosed | events.CreditGranted):
                    own.conclusions.add(record.offset)
        if may_be_rescheduled := due <= history.recorded_at:
            own.conclusions.add(record.offset)
        if entry is None or not is_accepted or history.is_held(record.offset):
            own.ignored.add(record.offset)
        elif isinstance(entry.event, events.TermsPublished):
            own.terms.append(Line(history.recorded_at, record.offset, entry.event))
            may_be_rescheduled = True
        elif isinstance(entry.event, events.RulesCorrected):
            own.marker = own.marker or Line(history.recorded_at, record.offset, entry.event)
        elif getattr(entry.event, "account", None) == account:
            # An ignored field is left out, as in the files that release 0.6.0 made of the same entry.
            applied = effective_event(history, entry.event, entry.source)
            own.lines.append(Line(history.recorded_at, record.offset, applied))
            if isinstance(entry.event, events.SubscriptionStarted):
                own.subscriptions.append(history.subscriptions[entry.event.subscription])
            may_be_rescheduled = True
        if may_be_rescheduled:
            due = min((one.uptime_due or NEVER for one in own.subscriptions), default=NEVER)
    return own


def join_parts(parts: Sequence[AccountHistory]) -> AccountHistory:
    """Merges an account's histories from several partitions. Terms, the marker and target events are taken
    from the first history alone, because each partition records them at different times."""
    first, *others = parts
    if not others:
        return first
    return replace(
        first,
        subscriptions=[one for own in parts for one in own.subscriptions],
        lines=sorted((line for own in parts for line in own.lines), key=lambda line: line[:2]),
        conclusions=set(range(first.history.position + 1)),  # other parts may conclude at any offset
    )


def replay_contracts(own: AccountHistory) -> Iterator[tuple[Line, AccountHistory]]:
    """Yields each event that changes a subscription or the terms, with the account's history right after it.

    That history is always the same object, which is updated at each step.
    """
    then = AccountHistory(History())
    projection = SlaProjection(then.history)
    for offset, line in enumerate(sorted([*own.terms, *own.lines], key=lambda line: line[:2])):
        if not isinstance(line.event, events.TicketEvent | events.UsageCharged):
            projection.apply(offset, b"", events.DecodedEntry(Instant(line.recorded_at), None, line.event))
            then.subscriptions = list(then.history.subscriptions.values())
            then.lines.append(line)
            yield line, then
