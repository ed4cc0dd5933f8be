"""Tickets that come back from Kafka after support's database was restored.

Events hold neither texts nor people. A ticket that only Kafka has therefore gets a provisional origin, until
its email is read again or its help desk reports it again.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace
from sqlalchemy import Connection, select

from garant import events
from garant.client.support.contacts import NO_CUSTOMER
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.time import MINUTE, SECOND
from services.support.settings import SupportSettings
from services.support.tables import EVENT_OUTBOX, counters, ticket_events, tickets
from services.support.tickets.full_text import index_ticket
from services.support.tickets.merge_tickets import join_threads
from services.support.tickets.move_ticket import move_description, repeat_move
from services.support.tickets.requester import Requester, find_requester
from services.support.tickets.ticket_commands import list_work
from services.support.tickets.ticket_events import (
    DESK_KEY,
    NewTicket,
    apply_event,
    insert_ticket,
    is_from_help_desk,
    lock_ticket,
    update_ticket,
)
from shared.database.outbox_check import PublishedEvent
from shared.database.outbox_restore import advance_counter, store_event

RESTORED = "restored"
"""The provisional `origin` of a ticket restored from Kafka. A help desk's ticket gets "DESK/" instead."""
DESK_NAMES = ("zammad", "zendesk")
LAST_RESTORED_AT = "reread.last_event_at"
"""The name of a counter. Its value is the time (ms) at which the last restored event was recorded. The lost
database was in use at least until then."""


def apply_lost_events(connection: Connection, lost: Sequence[PublishedEvent]) -> set[str]:
    """Stores and applies events that only Kafka has, without publishing any. Returns their tickets."""
    settings, changed, newest = SupportSettings(), set[str](), None
    for previous, one in zip([None, *(one.event for one in lost)], lost, strict=False):
        if not isinstance(event := one.event, events.TicketEvent):
            continue
        row = connection.execute(select(tickets).filter_by(ticket=event.ticket)).one_or_none()
        key = None
        if row is not None:
            # After a restore, releases up to 0.5 could repeat events, which the SLA service rejected too.
            with suppress(Conflict, InvalidRequest, NotFound):
                apply_event(connection, row, event)
            # A move or merge logs work on one ticket and then zeroes it on the other. That correction did not
            # come from the help desk.
            if isinstance(previous, events.WorkLogged) and previous.ticket != event.ticket:
                if isinstance(event, events.WorkCorrected) and row.moved_to == previous.ticket:
                    work = list_work(connection, row.ticket)[event.entry]
                    move_description(connection, work, previous.ticket, previous.entry)
            elif is_from_help_desk(row.origin) and one.author is None:
                key = f"{DESK_KEY}{one.sequence}" if isinstance(event, events.WorkCorrected) else None
            # A move opens a ticket with the same time of receipt, and withdraws the old one as of that time.
            is_backdated = isinstance(event, events.TicketWithdrawn) and event.at == row.received_at
            if isinstance(event, events.TicketWithdrawn) and event.merged_into:
                with suppress(NotFound):
                    join_threads(connection, settings, lock_ticket(connection, event.merged_into), row)
            elif (
                is_backdated
                and newest
                and newest.received_at == row.received_at
                and newest.ticket != row.ticket
            ):
                repeat_move(connection, settings, row, newest.ticket)
        elif isinstance(event, events.TicketOpened):
            _insert_ticket(connection, settings, newest := event)
        else:
            continue  # a release up to 0.5 skipped the event that opened this ticket
        store_event(
            connection, EVENT_OUTBOX, one, ticket=event.ticket, author=one.author, idempotency_key=key
        )
        changed.add(event.ticket)
    advance_counter(connection, counters, LAST_RESTORED_AT, (one.recorded_at for one in lost))
    return changed


def _insert_ticket(connection: Connection, settings: SupportSettings, event: events.TicketOpened) -> None:
    who = find_requester(connection, settings, event.account, None, event.received_at, event.subscription)
    who = replace(who, subscription=event.subscription)
    origin = next((f"{one}/" for one in DESK_NAMES if event.ticket.startswith(f"{one}-")), RESTORED)
    new = NewTicket(who, event.severity, event.received_at, origin, event.kind, ticket=event.ticket)
    update_ticket(connection, insert_ticket(connection, new), is_news=False)
    index_ticket(connection, event.ticket)


def find_restored_ticket(
    connection: Connection, account: str, received_at: int, *, is_in_doubt: bool = False
) -> str | None:
    """Finds the restored ticket that an email from `account` opened, by its time of receipt (ms), or None.

    Emails are read again in their original order, so emails from the same second match tickets in that order.
    Pass `is_in_doubt` for an email that would not open a ticket by itself, such as a quarantined one. Staff
    may still have opened a ticket from it, so only their tickets for `account` match.
    """
    t, e = tickets.c, ticket_events.c
    author = select(e.author).where(e.ticket == t.ticket).order_by(e.sequence).limit(1).scalar_subquery()
    is_recent = t.received_at.between(received_at - MINUTE, received_at)
    query = select(t.ticket, t.account, t.received_at, author.label("author")).order_by(t.number)
    found = []
    for row in connection.execute(query.where(t.origin == RESTORED, is_recent)):
        is_exact, is_same, by_staff = row.received_at == received_at, row.account == account, bool(row.author)
        if is_in_doubt:
            fits = is_exact and is_same and by_staff
        elif is_exact:  # the sender may have become a contact since the dump, or ceased to be one
            fits = is_same or NO_CUSTOMER in (account, row.account)
        else:  # if the mail server's clock is ahead, the ticket has our time, which is not in whole seconds
            fits = is_same and not by_staff and row.received_at % SECOND != 0
        if fits:
            found.append(((not is_exact, not is_same and account != NO_CUSTOMER, by_staff), row.ticket))
    return min(found, key=lambda one: one[0])[1] if found else None


def complete_ticket(
    connection: Connection, ticket: str, origin: str, subject: str | None, who: Requester
) -> str:
    """Fills in a restored ticket's origin, subject and contact, which events do not hold. Returns the
    ticket's id, or the id of the ticket that it was moved to."""
    row = first = lock_ticket(connection, ticket)
    while row.moved_to is not None:
        update_ticket(connection, row.ticket, origin=origin)
        row = lock_ticket(connection, row.moved_to)
    if (row.origin, row.received_at) == (first.origin, first.received_at):  # else staff have merged it
        is_theirs = who.contact is not None and who.account == row.account
        person = {"contact": who.contact, "language": who.language} if is_theirs else {}
        update_ticket(connection, row.ticket, origin=origin, subject=subject, **person)
        index_ticket(connection, row.ticket)
    return str(row.ticket)
