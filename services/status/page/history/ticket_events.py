"""Tracks the tickets that were recently opened with the highest severity, or raised to it.

They are read from the journal, which has every producer's tickets, and saved with the page's snapshot, so
that a new process continues where the last one stopped.
"""

from __future__ import annotations

from msgspec import Struct

from garant.events import SeverityChanged, TicketClosed, TicketOpened, TicketWithdrawn
from garant.events.codec import decode_entry_with_event
from garant.time import DAY, HOUR

BACKLOG_MS = 6 * HOUR
"""A ticket that is recorded this late is ignored: it comes from an import or a mailbox's backlog."""
_ENDING = tuple(kind.__name__.encode() for kind in (SeverityChanged, TicketClosed, TicketWithdrawn))


class UrgentTicket(Struct, frozen=True):
    """A ticket that has had the highest severity since `at` (ms). `partition` is its journal partition."""

    partition: int
    account: str
    ticket: str
    at: int
    was_raised: bool


def note_ticket(urgent: dict[str, UrgentTicket], partition: int, data: bytes) -> None:
    """Updates `urgent` from a journal entry. Most entries are skipped without being decoded. Applying an
    entry twice changes nothing."""
    may_begin = b'"down"' in data and b'"severity"' in data
    if not may_begin and not (urgent and any(name in data for name in _ENDING)):
        return
    entry = decode_entry_with_event(data)
    if entry is None or not isinstance(
        entry.event, TicketOpened | SeverityChanged | TicketClosed | TicketWithdrawn
    ):
        return
    event = entry.event
    key = f"{event.account}/{event.ticket}"
    if isinstance(event, TicketClosed | TicketWithdrawn) or event.severity != "down":
        urgent.pop(key, None)
        return
    was_raised = isinstance(event, SeverityChanged)
    at = event.at if isinstance(event, SeverityChanged) else event.received_at
    while urgent and next(iter(urgent.values())).at < entry.recorded_at - STALE_MS:
        del urgent[next(iter(urgent))]
    if at > entry.recorded_at - BACKLOG_MS:
        since = int(min(at, entry.recorded_at))
        urgent.setdefault(key, UrgentTicket(partition, event.account, event.ticket, since, was_raised))


STALE_MS = DAY
"""No alert is sent about something that ended longer ago than this."""
