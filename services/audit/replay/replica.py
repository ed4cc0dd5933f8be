"""A read-only copy of the SLA projection, which applies the journal and publishes nothing.

One thread applies entries while others query, so all reads must happen within `JournalReplica.reading`.
"""

from __future__ import annotations

import threading
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from sys import intern
from time import monotonic
from typing import Literal

import structlog
from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.late_facts import LateFact
from garant.errors import Unavailable
from garant.events import DecodedEntry, EmittedEvent, SubscriptionStarted, TicketOpened
from garant.events.codec import decode_entry_with_event
from garant.time import Instant
from services.sla.checkpoints.event_index import EventIndex
from services.sla.checkpoints.saved_facts import SavedPartition
from services.sla.checkpoints.segments import Lists
from services.sla.late_facts.facts import Fact, Facts
from services.sla.late_facts.finder import find_late_facts
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.kafka.blocking_reader import Record

log = structlog.get_logger()

Listener = Callable[[History, DecodedEntry | None, Sequence[EmittedEvent]], None]
"""A callback for each applied entry: (partition's history, entry or None if undecodable, resulting events). A
correction that had to wait for the rest of its batch of events is passed again when it takes effect."""


class AccountIds(Struct):
    """The subscriptions and tickets that an account has in one journal partition."""

    subscriptions: list[str] = []
    tickets: list[str] = []


class JournalReplica:
    """A read-only copy of the SLA projection. `problem` says why the replica cannot answer; None if it can.
    `generation` rises when the replica restarts or a listener fails. Earlier results are then invalid."""

    def __init__(self) -> None:
        self.problem: str | None = "the journal is still being read"
        self.generation = 0
        self._lock = threading.RLock()
        self._projections: dict[int, SlaProjection] = {}
        self._accounts: dict[str, dict[int, AccountIds]] = defaultdict(dict)
        self._facts: dict[int, Facts] = defaultdict(Facts)
        self._events: dict[int, EventIndex] = {}
        self._first_at: dict[int, str] = {}
        """The account of the first ticket that was received at each instant."""
        self._sharing: dict[int, set[str]] = {}
        self._listeners: list[Listener] = []
        self.changed_at = 0.0  # when the last entry was applied, in seconds of `monotonic`

    def listen(self, listener: Listener) -> None:
        """Calls `listener` for every entry that is applied from now on, including replayed entries. Readers
        are blocked while a listener runs, so the listener must be quick."""
        self._listeners.append(listener)

    def restart(self, saved: Collection[SavedPartition] = ()) -> None:
        """Resets the replica to the `saved` partitions. Other partitions start empty."""
        with self._lock:
            self.generation += 1
            self._projections = {one.history.partition: SlaProjection(one.history) for one in saved}
            self._facts = defaultdict(Facts, {one.history.partition: one.facts for one in saved})
            self._events = {one.history.partition: one.events for one in saved}
            self._accounts.clear()
            self._first_at, self._sharing = {}, {}
            for number, projection in self._projections.items():
                for name, subscription in projection.history.subscriptions.items():
                    self._ids(subscription.account, number).subscriptions.append(name)
                for name, ticket in projection.history.tickets.items():
                    self._add_ticket(ticket.account, number, name, ticket.received_at)

    def apply(self, partition: int, offset: int, data: bytes, record: Record | None = None) -> None:
        """Applies a journal entry, unless it was applied before. Raises JournalCorrupted. The headers of
        `record` tell who reported a target's state. Without `record`, the probes are assumed."""
        entry = decode_entry_with_event(data)
        with self._lock:
            if record is None:
                self._facts[partition].add(offset, entry)
            else:
                self._facts[partition].add_record(record, entry)
            if partition not in self._projections:
                self._projections[partition] = SlaProjection(history := History(partition=partition))
                self._events[partition] = EventIndex(history)
            history = self._projections[partition].history
            if offset <= history.position:
                return
            subscriptions, tickets = len(history.subscriptions), len(history.tickets)
            held = history.held
            caused = self._projections[partition].apply(offset, data, entry)
            self._events[partition].add(data, record.headers if record else {}, entry, caused)
            self._events[partition].compress()
            emitted = [event for event, _ in caused]
            event = entry and entry.event
            if isinstance(event, SubscriptionStarted) and len(history.subscriptions) > subscriptions:
                self._ids(event.account, partition).subscriptions.append(event.subscription)
            elif isinstance(event, TicketOpened) and len(history.tickets) > tickets:
                self._add_ticket(event.account, partition, event.ticket, int(event.received_at))
            if held is not None and history.held is None:
                for correction in held.corrections.values():
                    self._notify(history, DecodedEntry(Instant(history.recorded_at), None, correction), ())
            self._notify(history, entry, emitted)

    def _notify(self, history: History, entry: DecodedEntry | None, emitted: Sequence[EmittedEvent]) -> None:
        self.changed_at = monotonic()
        for listener in self._listeners:
            try:
                listener(history, entry, emitted)
            except Exception as error:  # the history is intact, but the listener's state is not
                self.generation += 1
                log.error(
                    "replica.listener.failed", offset=history.position, error=str(error), exc_info=error
                )

    @contextmanager
    def reading(self, patience_s: float = -1) -> Iterator[Mapping[int, History]]:
        """Locks the replica and yields its histories by partition, which must not be modified. Raises
        Unavailable if the replica has a `problem`, or if the lock is not free within `patience_s`."""
        if self.problem is not None:
            raise Unavailable(f"Customers' figures are not available: {self.problem}. Try again in a minute.")
        if not self._lock.acquire(timeout=patience_s):
            raise Unavailable("Customers' figures are being computed. Try again in a minute.")
        try:
            yield {number: projection.history for number, projection in sorted(self._projections.items())}
        finally:
            self._lock.release()

    def ids_of(self, account: str) -> Mapping[int, AccountIds]:
        """Returns an account's subscription and ticket ids by partition. Call it within `reading`."""
        return self._accounts.get(account, {})

    def find_account(self, kind: Literal["account", "subscription", "ticket"], name: str) -> str | None:
        """Returns the account that has the subscription or ticket `name`, or is called so. Call it within
        `reading`."""
        if kind == "account":
            return name if name in self._accounts else None
        owners = (getattr(one.history, f"{kind}s").get(name) for one in self._projections.values())
        return next((one.account for one in owners if one), None)

    def read_events(self, partition: int, names: Iterable[str]) -> Lists:
        """Returns a partition's events by name, as `EventIndex` files them. Call it within `reading`."""
        return self._events[partition].read(names)

    def accounts_sharing(self, received_at: int) -> Collection[str]:
        """If several tickets were received at exactly `received_at` (ms), returns their accounts. This
        happens when a move replaces a ticket with a new one. Call it within `reading`."""
        return self._sharing.get(received_at, ())

    def facts_of(self, account: str) -> Iterator[tuple[History, AccountIds, list[Fact]]]:
        """Yields (history, the account's ids, its applied events) for each journal partition of an account.
        Call it within `reading`."""
        for number, ids in self.ids_of(account).items():
            history, facts = self._projections[number].history, self._facts[number].of_account(account)
            yield history, ids, [one for one in facts if one.offset <= history.position]

    def facts_of_target(self, history: History, target: str) -> list[Fact]:
        """Returns the events about a target that `history` has applied. Call it within `reading`."""
        facts = self._facts[history.partition].of_target(target)
        return [one for one in facts if one.offset <= history.position and not history.is_held(one.offset)]

    def late_facts(self, account: str) -> list[LateFact]:
        """An account's late facts, under the terms that the vendor has promised. Raises Unavailable."""
        with self.reading() as histories:
            owned = (histories[number] for number in self.ids_of(account))
            promised = (replace(one, terms=one.terms.as_promised()) for one in owned)
            return [
                fact for one in promised for fact in find_late_facts(self._facts[one.partition], one, account)
            ]

    def _add_ticket(self, account: str, partition: int, name: str, received_at: int) -> None:
        self._ids(account, partition).tickets.append(name)
        if received_at in self._first_at:
            self._sharing.setdefault(received_at, {self._first_at[received_at]}).add(account)
        else:
            self._first_at[received_at] = intern(account)

    def _ids(self, account: str, partition: int) -> AccountIds:
        return self._accounts[account].setdefault(partition, AccountIds())
