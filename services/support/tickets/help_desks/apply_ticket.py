"""Applies a help desk's report of a ticket. Each event is recorded once, even if reports are repeated or come
out of order. The help desk writes to the customer, so Garant sends no email."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Row, select

from garant import events
from garant.client.support.contacts import NO_CUSTOMER
from garant.errors import InvalidRequest
from garant.events.codec import decode_event
from garant.time import Instant
from services.support.people.contacts.tagged_addresses import find_by_sender
from services.support.settings import SupportSettings
from services.support.tables import counters, desk_tickets, ticket_events, tickets
from services.support.tickets.full_text import index_ticket
from services.support.tickets.help_desks.desk_ticket import DeskTicket
from services.support.tickets.help_desks.logged_time import reconcile_work
from services.support.tickets.help_desks.organizations import (
    find_ticket_id,
    move_to_account,
    store_organization,
)
from services.support.tickets.help_desks.staff_changes import delivery_key
from services.support.tickets.move_ticket import keep_raises
from services.support.tickets.requester import find_requester
from services.support.tickets.restored_tickets import LAST_RESTORED_AT, complete_ticket
from services.support.tickets.ticket_events import (
    NewTicket,
    follow_move,
    lock_current_ticket,
    note_customer_message,
    open_ticket,
    record_event,
)
from shared.database import Clock, lock_name, upsert
from shared.database.outbox_restore import read_counter


def apply_ticket(
    connection: Connection, settings: SupportSettings, ticket: DeskTicket, clock: Clock
) -> tuple[str | None, list[str]]:
    """Records the events that follow from a help desk's report. Returns the ticket's id in Garant (None until
    a customer has written) and the names of the new events. Raises InvalidRequest, Conflict."""
    organization = ticket.organization
    matched = store_organization(connection, organization) if organization else None
    contact = find_by_sender(connection, ticket.email) if ticket.email else None
    account = contact.account if contact else matched
    own_id, origin = _lock_id(connection, ticket)
    link = {"ticket": own_id, "updated_at": ticket.updated_at}
    recorded: list[str] = []
    if origin is None:
        if (at := ticket.received_at) is None:
            return None, []
        ticket = _start_history(ticket, at, settings.default_severity)
        who = find_requester(connection, settings, account or NO_CUSTOMER, contact, at)
        severity, kind = ticket.severities[0][1], ticket.kinds[0][1]
        new = NewTicket(who, severity, at, ticket.origin, kind, ticket.subject[:300], own_id)
        open_ticket(connection, new, clock)
        index_ticket(connection, own_id)
        recorded.append("TicketOpened")
    elif origin != ticket.origin:
        who = find_requester(connection, settings, account or NO_CUSTOMER, contact, ticket.updated_at)
        complete_ticket(connection, own_id, ticket.origin, ticket.subject[:300], who)
    if origin != ticket.origin:
        link["matched_account"] = None if contact else matched
    seen_at = connection.scalar(select(desk_tickets.c.updated_at).filter_by(ticket=own_id)) or 0
    seen_at = max(seen_at, _find_restored_report(connection, own_id))
    is_latest = ticket.updated_at >= seen_at
    if is_latest and not ticket.is_deleted:
        upsert(connection, desk_tickets, link | {"organization": organization and organization.id})
        if account and move_to_account(connection, settings, own_id, account, contact, clock):
            recorded += ["TicketOpened", "TicketWithdrawn"]
    row = lock_current_ticket(connection, own_id)
    changes = _response_events(row, ticket, seen_at)
    work = reconcile_work(connection, row, ticket, is_latest)
    if is_latest and row.origin == ticket.origin:
        # In the order of time: a severity moves the deadline only if it is recorded before the response.
        timed = sorted([*changes, *_classification_events(row, ticket, seen_at)], key=lambda one: one.at)
        news = [*timed, *work, *_state_events(row, ticket, seen_at)]
    else:  # an old report, or one about a ticket that staff have merged into another in Garant
        news = [*changes, *work]
        if is_latest and row.status == "closed" and (wrote_at := ticket.unanswered_at or 0) > row.closed_at:
            news.append(events.TicketReopened(row.account, row.ticket, Instant(wrote_at)))
    for event in news:
        if record_event(connection, event, clock, delivery_key(event)):
            recorded.append(type(event).__name__)
    if is_latest and ticket.unanswered_at:
        note_customer_message(connection, row.ticket)
    return row.ticket, recorded


def _lock_id(connection: Connection, ticket: DeskTicket) -> tuple[str, str | None]:
    """Finds and locks Garant's id for a help desk ticket. Returns it with its stored origin (None if new).
    The id is "DESK-NUMBER". It gets a suffix if it is taken, say by a ticket from the desk's sandbox."""
    name, origin = f"{ticket.desk}-{ticket.number}", select(tickets.c.origin)
    lock_name(connection, name)
    if (owner := connection.scalar(origin.filter_by(ticket=name))) and not owner.startswith(
        f"{ticket.desk}/"
    ):
        raise InvalidRequest(
            f"ticket {name} was opened by somebody else; ids that begin with {ticket.desk}- are reserved"
        )
    own_id = find_ticket_id(connection, name, ticket.origin)
    return own_id, connection.scalar(origin.filter_by(ticket=own_id))


def _find_restored_report(connection: Connection, own_id: str) -> int:
    """After a database restore, tells how far the help desk's reports were already applied: the time of the
    ticket's last restored event from the desk, or 0. The desk's events are those without an author."""
    c, until = ticket_events.c, read_counter(connection, counters, LAST_RESTORED_AT)
    query = select(c.event).filter_by(ticket=follow_move(connection, own_id), author=None)
    restored = (
        decode_event(text.encode()) for text in connection.scalars(query.where(c.recorded_at <= until))
    )
    return max((getattr(one, "at", 0) for one in restored), default=0)


def _start_history(ticket: DeskTicket, received_at: int, default: events.Severity) -> DeskTicket:
    """Prepares a ticket that is new to Garant: its histories of severity and kind begin at `received_at`.

    A change of severity cannot move a deadline that has passed, so the history is simplified. Before the
    first response, a severity that was later lowered is replaced by the lower severity. An answered ticket
    starts with the severity that it had at its first response.
    """
    responded_at = min((at for at in ticket.responses if at >= received_at), default=None)
    first, *later = _begin_at(received_at, ticket.severities or [(0, default)])
    before = [one for one in later if responded_at is None or one[0] < responded_at]
    raises = keep_raises([first, *before])
    if responded_at is not None:
        raises = [(received_at, raises[-1][1])]
    kinds: list[tuple[int, events.TicketKind]] = ticket.kinds or [(0, "unclassified")]
    return replace(ticket, severities=raises + later[len(before) :], kinds=_begin_at(received_at, kinds))


def _begin_at[Value](start: int, history: list[tuple[int, Value]]) -> list[tuple[int, Value]]:
    """Cuts a history to begin at `start`, with the value at that time or else the earliest known value."""
    first = sum(at <= start for at, _ in history[1:])
    return [(start, history[first][1]), *history[first + 1 :]]


def _unseen[Value](
    row: Row[Any], history: list[tuple[int, Value]], seen_at: int
) -> list[tuple[Instant, Value]]:
    """The changes in `history` after `seen_at`, the time of the last applied report. The help desk's current
    value is always included, so it overrides a value that staff have set in Garant."""
    changes = [one for one in history[:-1] if one[0] > max(seen_at, row.received_at)] + history[-1:]
    return [(Instant(max(at, row.received_at)), value) for at, value in changes]


def _response_events(row: Row[Any], ticket: DeskTicket, seen_at: int) -> list[events.FirstResponseSent]:
    """A FirstResponseSent event for the earliest new response, if any. If the ticket has an earlier response
    already, the event only marks the ticket as waiting for the customer."""
    new = [
        at
        for at in ticket.responses
        if at >= row.received_at and (row.responded_at is None or at < row.responded_at or at >= seen_at)
    ]
    return [events.FirstResponseSent(row.account, row.ticket, Instant(min(new)))] if new else []


def _classification_events(
    row: Row[Any], ticket: DeskTicket, seen_at: int
) -> list[events.SeverityChanged | events.TicketClassified]:
    ids = row.account, row.ticket
    return [
        *(events.SeverityChanged(*ids, value, at) for at, value in _unseen(row, ticket.severities, seen_at)),
        *(events.TicketClassified(*ids, value, at) for at, value in _unseen(row, ticket.kinds, seen_at)),
    ]


def _state_events(row: Row[Any], ticket: DeskTicket, seen_at: int) -> list[events.TicketEvent]:
    """The events that close or reopen the ticket. A ticket deleted unanswered is withdrawn, like spam."""
    if row.status == "withdrawn":
        return []
    if ticket.is_deleted:
        end = events.TicketWithdrawn if row.responded_at is None else events.TicketClosed
        return [end(row.account, row.ticket, Instant(ticket.updated_at))]
    return [
        (events.TicketClosed if is_closed else events.TicketReopened)(row.account, row.ticket, at)
        for at, is_closed in _unseen(row, ticket.closings, seen_at)
    ]
