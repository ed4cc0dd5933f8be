"""Distinguishes staff's changes to a ticket's work in Garant from changes that a help desk reported."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from uuid import uuid4

from sqlalchemy import Connection, select

from garant import events
from garant.events.codec import decode_event
from services.support.tables import ticket_events
from services.support.tickets.ticket_events import DESK_KEY


def delivery_key(event: events.TicketEvent) -> str | None:
    """Returns an idempotency key for a `WorkCorrected` event, or None for other events. The key's prefix
    shows that the correction came from a help desk. A correction without it counts as made by staff."""
    return f"{DESK_KEY}{uuid4()}" if isinstance(event, events.WorkCorrected) else None


def read_staff_changes(
    connection: Connection, tickets: Iterable[str], prefix: str = "zammad-"
) -> Counter[str]:
    """Returns the minutes that staff added to each work entry whose name begins with `prefix`, negative if
    they removed time. In `tickets`, pass a ticket's id and the ids of all tickets that were moved into it."""
    c = ticket_events.c
    query = select(c.event, c.idempotency_key).where(c.ticket.in_(tickets)).order_by(c.sequence)
    changes = Counter[str]()
    last: dict[str, events.WorkLogged | events.WorkCorrected] = {}
    for text, key in connection.execute(query):
        match event := decode_event(text.encode()):
            case events.WorkLogged() if event.entry.startswith(prefix):
                last[event.entry] = event
            # A move logs an entry on the new ticket, and then corrects it to 0 on the old one.
            case events.WorkCorrected() if event.entry in last and last[event.entry].ticket == event.ticket:
                if not (key or "").startswith(DESK_KEY):
                    changes[event.entry] += event.minutes - last[event.entry].minutes
                last[event.entry] = event
    return changes
