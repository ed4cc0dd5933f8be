"""Find tickets by the filters and search words that staff enter."""

from __future__ import annotations

from sqlalchemy import ColumnElement, Connection, and_, func, or_, select, tuple_

from garant.client.support.tickets import Ticket, TicketCounts
from services.support.tables import messages, ticket_words, tickets
from services.support.tickets.full_text import has_words
from services.support.tickets.reminders import is_set_aside
from services.support.tickets.ticket_events import get_ticket
from services.support.tickets.ticket_queries import ticket_at
from services.support.tickets.undelivered_replies import WAITS_FOR_CUSTOMER
from shared.requests.support.tickets import TicketFilter

_c = tickets.c
_OPEN = _c.status == "open"


def list_tickets(connection: Connection, wanted: TicketFilter, now: int) -> list[Ticket]:
    """The tickets that match all filters at `now` (ms), the most recently received first. A search by words
    lists the most recently opened first. Raises NotFound if the ticket `before` is unknown."""
    query, order = select(tickets), [_c.received_at, _c.ticket]
    if wanted.q.strip():
        order = [ticket_words.c.number]
        query = query.join(ticket_words, ticket_words.c.number == _c.number)
        query = query.where(has_words(wanted.q))
    for column in ("status", "account", "subscription", "severity", "kind", "assignee"):
        if (value := getattr(wanted, column)) is not None:
            query = query.where(_c[column] == value)
    criteria = (
        (wanted.assigned, _c.assignee.is_not(None)),
        (wanted.overdue, _overdue(now)),
        (wanted.waiting_for_customer, _OPEN & WAITS_FOR_CUSTOMER),
        (wanted.moved, _c.moved_to.is_not(None)),
        (wanted.set_aside, is_set_aside(now)),
    )
    for is_wanted, criterion in criteria:
        if is_wanted is not None:
            query = query.where(criterion if is_wanted else ~criterion)
    if wanted.before is not None:
        last = get_ticket(connection, wanted.before)
        query = query.where(tuple_(*order) < tuple_(*(getattr(last, column.key) for column in order)))
    newest_first = (column.desc() for column in order)
    return [
        ticket_at(row, now) for row in connection.execute(query.order_by(*newest_first).limit(wanted.limit))
    ]


def count_tickets(connection: Connection, person: str | None, now: int) -> TicketCounts:
    """Count the tickets that are open at `now` (ms), by category. `mine` are those assigned to the staff id
    `person`. Tickets that are snoozed until a reminder are left out of `open`, `unassigned` and `mine`."""
    aside = is_set_aside(now)
    open_tickets = select(
        func.count().filter(~aside).label("open"),
        func.count().filter(_c.assignee.is_(None), ~aside).label("unassigned"),
        func.count().filter(_c.assignee == (person or ""), ~aside).label("mine"),
        func.count().filter(aside).label("set_aside"),
        func.count().filter(_overdue(now)).label("overdue"),
        func.count().filter(WAITS_FOR_CUSTOMER).label("waiting_for_customer"),
    ).where(_OPEN)
    in_quarantine = select(func.count()).where(messages.c.state == "quarantined")
    return TicketCounts(
        **connection.execute(open_tickets).one()._mapping,
        quarantined=connection.execute(in_quarantine).scalar_one(),
    )


def _overdue(now: int) -> ColumnElement[bool]:
    """An SQL criterion that selects open tickets whose first response or resolution is overdue at `now`."""
    is_late = or_(_c.response == "missed", _c.due_at < now)
    response = and_(_c.responded_at.is_(None), _c.due_at.is_not(None), is_late)
    return _OPEN & (response | (func.coalesce(_c.resolution_due_at, now) < now))
