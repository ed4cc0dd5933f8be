"""Alerts about tickets of the highest severity. The local replica of the SLA journal says whether the SLA
service has accepted a ticket, and when a response is due."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial

from garant.client.support.staff_alerts import MAX_LISTED, AlertedTicket, UrgentTickets
from services.audit.figures.responses import promised_due_at
from services.audit.replay.replica import JournalReplica
from services.status.page.history.ticket_events import STALE_MS, UrgentTicket
from services.status.page.subscribers.bookmarks import Bookmarks, Finding, Reached, bookmark_of, first_start

_MOST_TICKETS = 2_000  # more might not fit into a request to support


def find_ticket_alerts(
    urgent: Mapping[str, UrgentTicket], replica: JournalReplica, now: int, bookmarks: Bookmarks
) -> Iterator[Finding]:
    """Yields a single alert that covers all recent urgent tickets not yet reported. Raises Unavailable."""
    since = max(first_start(bookmarks), now - STALE_MS)
    found = {
        key: ticket
        for key, one in urgent.items()
        if one.at > max(since, bookmark_of(bookmarks, "ticket", key, Reached(0)).at)
        and (ticket := _look_up(one, replica))
    }
    if found:
        in_order = sorted(found.values(), key=lambda one: (one.is_answered, one.at, one.ticket))
        listed, unlisted = in_order[:MAX_LISTED], in_order[MAX_LISTED:_MOST_TICKETS]
        reached = {("ticket", key): Reached(one.at) for key, one in found.items()}
        describe = partial(UrgentTickets, count=len(found), tickets=listed, unlisted=unlisted)
        yield Finding(reached, "ticket.down", describe)


def _look_up(urgent: UrgentTicket, replica: JournalReplica) -> AlertedTicket | None:
    """The ticket's details for an alert, from the replica. None if the ticket is not urgent there, for
    example because its event was rejected or has not been applied yet."""
    with replica.reading() as histories:
        history = histories.get(urgent.partition)
        ticket = history.tickets.get(urgent.ticket) if history else None
        due_at = promised_due_at(ticket, history.terms) if history and ticket else None
    if ticket is None or (ticket.account, ticket.severity) != (urgent.account, "down") or ticket.withdrawn:
        return None
    return AlertedTicket(
        ticket=urgent.ticket,
        account=urgent.account,
        at=urgent.at,
        was_raised=urgent.was_raised,
        due_at=due_at,
        is_answered=ticket.response_at is not None,
    )
