"""Reads the ticket history that the projection does not keep: moves, and changes of severity."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from msgspec import Struct

from garant.client.status.account_month import SeverityChange, TicketChanges
from garant.client.support.help_desks import NO_SLA
from garant.events import FirstResponseSent, SeverityChanged, TicketOpened, TicketWithdrawn
from garant.time import MINUTE
from services.audit.replay.replica import JournalReplica
from services.sla.late_facts.facts import Fact
from services.sla.late_facts.rule import SLIP, find_details
from services.sla.late_facts.tickets import rebuild_ticket
from services.sla.projections.engine.history import History
from services.sla.projections.engine.tickets import Tickets
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import TicketHistory

_MOVE_MS = 5 * MINUTE
"""The events of one move reach the journal partitions of both accounts within this time."""


class _Ticket(Struct, eq=False):
    """A ticket's journal events. `opened` and `withdrawn` are when those events were recorded (ms). `is_void`
    means that the withdrawal is backdated to the ticket's receipt, as if the ticket had never existed."""

    history: History
    opening: TicketOpened
    facts: list[Fact]
    opened: int
    withdrawn: int = NEVER
    is_void: bool = False
    responses: set[int] = set()


class _Account(Struct):
    """An account's tickets. `named` is keyed by id, and `received` by time of receipt (ms), oldest first."""

    named: dict[str, _Ticket] = {}
    received: dict[int, list[_Ticket]] = {}


class TicketJournal:
    """Reads tickets' moves and severity changes from the replica. Use it within `replica.reading`, and create
    one per request, because it caches each account's events."""

    def __init__(self, replica: JournalReplica) -> None:
        self._replica, self._accounts = replica, dict[str, _Account]()

    def is_request(self, name: str, ticket: TicketHistory) -> bool:
        """Whether the ticket counts as a request of its own: it is not spam, a duplicate, or moved away."""
        return not ticket.void and not (ticket.withdrawn and self.has_moved(ticket.account, name))

    def has_moved(self, account: str, name: str) -> bool:
        """Whether a move has replaced this ticket with another, usually under another customer."""
        return (own := self._read(account).named.get(name)) is not None and self._is_replaced(own)

    def read_changes(self, account: str, name: str) -> TicketChanges | None:
        """Returns the ticket's changes of severity and deadline, or None if it has none. A move gives a
        ticket a new id. Changes under an earlier id are included if that id belonged to the same account."""
        if (own := self._read(account).named.get(name)) is None:
            return None
        its = self._read(account).received[own.opening.received_at]
        earlier = [one for one in its[: its.index(own)] if one.withdrawn <= own.opened + _MOVE_MS]
        earlier = [one for one in earlier if _has_response_of(own, one) and self._is_replaced(one)]
        if not earlier and not any(isinstance(one.event, SeverityChanged) for one in own.facts):
            return None
        first: dict[str, int] = {}
        changes: list[SeverityChange] = []
        for each in (*earlier, own):
            listed = {(one.at, one.severity) for one in changes}  # a move publishes severities again
            for change, deadlines in _replay_severities(each):
                first = deadlines | first
                present = changes[-1].severity if changes else None
                if change and change.severity != present and (change.at, change.severity) not in listed:
                    changes.append(change)
        first = {kind: at for kind, at in first.items() if at != deadlines.get(kind)}
        return TicketChanges(first_deadlines=first, severities=changes) if first or changes else None

    def _is_replaced(self, old: _Ticket) -> bool:
        """Infers whether the ticket `old` was moved. No event records a move as such.

        A move shows as two events: `old` is withdrawn, and a new ticket opens with the same times of receipt
        and response. The withdrawal is backdated to the receipt (up to version 0.3.0, often not). A
        withdrawal alone, or a move to no customer, does not count: it must not hide a missed deadline.
        """
        received_at = old.opening.received_at
        return not old.history.tickets[old.opening.ticket].void and any(
            (old.is_void and not new.is_void and (account != old.opening.account or new.opened > old.opened))
            or (new.opened > old.opened and abs(new.opened - old.withdrawn) <= _MOVE_MS)
            for account in self._replica.accounts_sharing(received_at)
            if account != NO_SLA
            for new in self._read(account).received.get(received_at, ())
            if _has_response_of(new, old)
        )

    def _read(self, account: str) -> _Account:
        if account in self._accounts:
            return self._accounts[account]
        found = self._accounts[account] = _Account()
        for history, ids, facts in self._replica.facts_of(account):
            accepted, tickets = set(ids.tickets), found.named
            for fact in facts:
                if (one := tickets.get(getattr(event := fact.event, "ticket", ""))) is not None:
                    one.facts.append(fact)
                    if isinstance(event, FirstResponseSent) and event.at >= one.opening.received_at:
                        one.responses.add(event.at)
                    elif isinstance(event, TicketWithdrawn) and one.withdrawn == NEVER:
                        one.withdrawn, one.is_void = fact.recorded_at, event.at == one.opening.received_at
                elif isinstance(event, TicketOpened) and event.ticket in accepted:
                    tickets[event.ticket] = _Ticket(history, event, [fact], fact.recorded_at)
                    found.received.setdefault(event.received_at, []).append(tickets[event.ticket])
        return found


def _has_response_of(new: _Ticket, old: _Ticket) -> bool:
    return not old.responses or min(old.responses) in new.responses


def _replay_severities(ticket: _Ticket) -> Iterator[tuple[SeverityChange | None, dict[str, int]]]:
    """Yields (None, promised deadlines) for the opening, then (change, promised deadlines after it) for each
    change of severity, except a slip. The deadlines are in ms, under "response" and "resolution"."""
    history, before = ticket.history, ticket.opening.severity
    state = history.tickets[ticket.opening.ticket]
    terms = Tickets(history).terms_of(state) if state.covered else None

    def read_deadlines(count: int, now: int) -> dict[str, int]:
        if terms is None or not history.terms.is_promised(terms.version):
            return {}
        then = rebuild_ticket(ticket.facts[:count], history, terms, now)
        both = {"response": then, "resolution": then.resolution} if then.covered else {}
        return {kind: one.due_at for kind, one in both.items() if one and one.due_at < NEVER}

    yield None, read_deadlines(1, state.late_cover.recorded_at if state.late_cover else ticket.opened)
    changes = [one for one in find_details(ticket.facts) if isinstance(one[0].event, SeverityChanged)]
    slips = {
        one.offset
        for (first, _), (then, detail) in pairwise(changes)
        if detail == SLIP
        for one in (first, then)
    }
    for count, fact in enumerate(ticket.facts, 1):
        if (
            isinstance(event := fact.event, SeverityChanged)
            and event.severity != before
            and fact.offset not in slips
        ):
            old, new = (read_deadlines(one, fact.recorded_at) for one in (count - 1, count))
            moved = {kind: new.get(kind) for kind in old | new if old.get(kind) != new.get(kind)}
            yield SeverityChange(at=event.at, before=before, severity=event.severity, deadlines=moved), new
            before = event.severity
