"""Move a ticket to the account that it belongs to, or merge it into another ticket about the same matter.

An event's ticket and account can never change. So the emails, notes and work move to another ticket, and the
old ticket is withdrawn. References to the old ticket lead to the other one.
"""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, select, update

from garant import events
from garant.client.support.contacts import NO_CUSTOMER
from garant.errors import Conflict, InvalidRequest
from garant.events.codec import decode_event
from garant.time import Instant
from services.support.contacts.contacts import list_contacts
from services.support.email.reading.severity import SEVERITIES
from services.support.settings import SupportSettings
from services.support.subscriptions.accepted_terms import local_zone
from services.support.subscriptions.plans import closing_time_matters
from services.support.subscriptions.successors import are_joined
from services.support.tables import (
    messages,
    notes,
    outgoing_emails,
    ticket_events,
    ticket_message_ids,
    work_entries,
)
from services.support.tickets.full_text import index_ticket
from services.support.tickets.people.participant_choices import copy_choices, include_people, remove_people
from services.support.tickets.people.participants import Participants, read_participants
from services.support.tickets.people.recipient import find_recipient
from services.support.tickets.people.reply_recipients import address_reply
from services.support.tickets.people.thread_emails import read_thread_emails
from services.support.tickets.requester import Requester, contact_of_account, find_requester
from services.support.tickets.ticket_commands import describe_work, list_work, next_entry
from services.support.tickets.ticket_events import (
    NewTicket,
    get_ticket,
    is_from_help_desk,
    lock_ticket,
    open_ticket,
    opening_email,
    record_event,
    update_ticket,
)
from shared.calendar import local_date
from shared.clock import Clock

_LAST_REPLY = ("last_reply", "reply_problem")
_ASSIGNMENT = ("assignee", "assigned_at", "assigned_by")


def reassign_ticket(
    connection: Connection,
    settings: SupportSettings,
    ticket: str,
    account: str,
    subscription: str | None,
    contact: str | None,
    clock: Clock,
    new_id: str | None = None,
) -> tuple[str, bool]:
    """Move a ticket to the right account. Returns the new ticket's id, and False if it was moved before.

    An event's account can never change. So a new ticket with the same time of receipt is opened for the right
    account, and the old one is withdrawn. Severity, response, work and emails move to the new ticket. Raises
    Conflict if the ticket was already moved to a different account.
    """
    old = lock_ticket(connection, ticket)
    if old.moved_to is not None:
        if get_ticket(connection, old.moved_to).account != account:
            raise Conflict(f"ticket {ticket} was assigned before; it is {old.moved_to} now: assign that one")
        return old.moved_to, False
    if old.status == "withdrawn":
        raise InvalidRequest(f"ticket {ticket} was withdrawn; open a new one")
    if contact is None and old.account == account:
        contact = old.contact
    person = contact_of_account(connection, account, contact)
    found = find_requester(connection, settings, account, person, old.received_at)
    language = found.language if person or account != old.account else old.language
    if are_joined(connection, subscription, found.subscription):
        subscription = None  # among successors, only the subscription of the day of receipt covers the ticket
    requester = Requester(account, contact, language, subscription or found.subscription)
    if (requester.account, requester.subscription) == (old.account, old.subscription):
        covered_by = requester.subscription or "no subscription"
        raise InvalidRequest(f"ticket {ticket} already belongs to account {account} and {covered_by}")
    in_help_desk = is_from_help_desk(old.origin)
    (_, severity), *raises = _read_severities(connection, old)
    opening = NewTicket(
        requester,
        severity,
        old.received_at,
        old.origin,
        old.kind,
        old.subject,
        new_id,
        acknowledge=old.responded_at is None and not in_help_desk and not _is_from_machine(connection, old),
        severity_is_assumed=old.severity_is_assumed and old.status == "open",
    )
    new, _ = open_ticket(connection, opening, clock)
    for at, severity in raises:
        record_event(connection, events.SeverityChanged(account, new, severity, Instant(at)), clock)
    people = read_participants(connection, settings, old)
    _move_history(connection, old, new, requester.contact, clock)
    if account != old.account:
        _leave_people_behind(connection, settings, old, people, get_ticket(connection, new))
    if person is not None and contact != old.contact:
        include_people(connection, new, person.addresses)
    now = clock()
    if not opening.severity_is_assumed:  # otherwise the new customer's outage may have made it `down`
        record_event(connection, events.SeverityChanged(account, new, old.severity, now), clock)
    # Backdate the withdrawal to the receipt. That revokes a credit for a late response, and shows statements
    # and reports that the ticket has moved.
    record_event(connection, events.TicketWithdrawn(old.account, ticket, Instant(old.received_at)), clock)
    if old.status == "closed":
        closed_at = Instant(old.closed_at) if in_help_desk or closing_time_matters(connection) else now
        record_event(connection, events.TicketClosed(account, new, closed_at), clock)
    kept = ("waiting_for_customer", *_LAST_REPLY, *_ASSIGNMENT)
    update_ticket(connection, new, **{column: getattr(old, column) for column in kept})
    return new, True


def repeat_move(connection: Connection, settings: SupportSettings, old: Row[Any], new: str) -> None:
    """Redo the parts of a ticket's move that events do not record, after a restore from Kafka."""
    kept = ["origin", "subject", *_ASSIGNMENT]
    if is_same_account := get_ticket(connection, new).account == old.account:
        kept += ["contact", "language"]
    update_ticket(connection, new, **{column: getattr(old, column) for column in kept})
    people = read_participants(connection, settings, old)
    _move_texts(connection, old, new, None)
    if not is_same_account:
        _leave_people_behind(connection, settings, old, people, get_ticket(connection, new))


def merge_tickets(
    connection: Connection, settings: SupportSettings, ticket: str, other: str, clock: Clock
) -> tuple[str, bool]:
    """Merge two tickets of one customer. Returns the id of the ticket that stays, and False if already
    merged.

    The ticket whose first response is due first stays, so that the customer loses no promise. If no response
    is due, the earlier resolution deadline decides, and then the earlier receipt. Raises InvalidRequest if
    the tickets cannot be merged, and Conflict if a deadline has not been calculated yet.
    """
    rows = {one: lock_ticket(connection, one) for one in sorted({ticket, other})}
    for old, new in ((ticket, other), (other, ticket)):
        if rows[old].moved_to == new:
            return new, False
    if len(rows) == 1:
        raise InvalidRequest(f"ticket {ticket} cannot be merged with itself")
    for row in rows.values():
        if row.status == "withdrawn":
            raise InvalidRequest(f"ticket {row.ticket} was withdrawn")
        if _waits(row) and row.due_at is None:
            raise Conflict(
                f"the deadline of ticket {row.ticket} has not been calculated yet: try again in a moment"
            )
    stays, goes = sorted(rows.values(), key=_urgency)
    if stays.account != goes.account:
        raise InvalidRequest(
            f"ticket {goes.ticket} belongs to account {goes.account}, not to {stays.account}: move it there "
            "first"
        )
    if stays.account == NO_CUSTOMER:
        raise InvalidRequest(
            f"tickets {stays.ticket} and {goes.ticket} may belong to different customers: assign "
            "them to one first"
        )
    kind, now = _find_common_kind(connection, stays, goes), clock()
    zone, both = local_zone(connection, settings), (goes.subscription, stays.subscription)
    days = [local_date(one.at, zone) for one in list_work(connection, goes.ticket).values() if one.minutes]
    if days and are_joined(connection, *both) and not are_joined(connection, *both, min(days)):
        raise InvalidRequest(
            f"ticket {goes.ticket} has work from before a change of subscription, which cannot count in "
            f"ticket {stays.ticket}: respond to {stays.ticket} first, or keep both tickets"
        )
    # Classify first, so that the work never stops counting towards the quota and no warning is repeated.
    record_event(connection, events.TicketClassified(stays.account, stays.ticket, kind, now), clock)
    has_recipient = find_recipient(connection, stays) is not None
    waiting: list[str] = []
    for row in rows.values():  # the people of both requests wait for the next reply
        people = address_reply(connection, row, read_participants(connection, settings, row))
        first = [people.recipient.address] if people.recipient else []
        waiting += [*first, *people.copies]
    c = messages.c
    its_own = (c.ticket == goes.ticket) & c.state.in_(("opened", "released"))
    # The opening email becomes a reply, so that it can be split off again. Staff have already heard of it.
    connection.execute(update(messages).where(its_own).values(state="joined", is_news=False))
    _move_history(connection, goes, stays.ticket, None, clock)
    include_people(connection, stays.ticket, waiting)
    if goes.status == "open":
        record_event(connection, events.TicketReopened(stays.account, stays.ticket, now), clock)
    record_event(connection, events.TicketWithdrawn(goes.account, goes.ticket, now), clock)
    waits_for_us = any(one.status == "open" and not one.waiting_for_customer for one in rows.values())
    values: dict[str, Any] = {"waiting_for_customer": not waits_for_us, "remind_at": None}
    followed = goes if goes.reply_problem or not stays.last_reply else stays
    values |= {column: getattr(followed, column) for column in _LAST_REPLY}
    if not has_recipient:
        values["contact"] = goes.contact
    if stays.assignee is None:
        values |= {column: getattr(goes, column) for column in _ASSIGNMENT}
    update_ticket(connection, stays.ticket, **values)
    return stays.ticket, True


def _leave_people_behind(
    connection: Connection, settings: SupportSettings, old: Row[Any], before: Participants, new: Row[Any]
) -> None:
    """Remove the old customer's people from a moved ticket, so that they do not get the new customer's
    replies. Everybody stays if the old ticket had no customer and the recipient is unchanged."""
    now = read_participants(connection, settings, new)
    was, stays = ({one.recipient.address.lower()} if one.recipient else set() for one in (before, now))
    if old.account == NO_CUSTOMER and was == stays:
        return
    emails = read_thread_emails(connection, settings, new.ticket)
    named = {one for email in emails for one in (email.sender, *email.reply_to, *email.recipients)}
    stays = stays.union(*(contact.addresses for contact in list_contacts(connection, new.account)))
    remove_people(connection, new.ticket, named.union(now.members, now.others) - stays)


def _read_severities(connection: Connection, ticket: Row[Any]) -> list[tuple[int, events.Severity]]:
    """The severities to replay on a moved ticket: the initial one and each raise, with start times (ms).

    A severity that was later lowered is left out, because its deadline could make the new ticket overdue at
    once. An answered ticket gets only the severity that it had at the response. Replaying its raises would
    not work: a raise cannot move a deadline that has passed by now, so a late response could be judged
    against the initial, longer deadline.
    """
    c = ticket_events.c
    its_events = select(c.event).where(c.ticket == ticket.ticket).order_by(c.sequence)
    severities: list[tuple[int, events.Severity]] = []
    last_counted = ticket.responded_at
    for text in connection.execute(its_events).scalars():
        match decode_event(text.encode()):
            case events.FirstResponseSent():  # a help desk reports a reply and a new severity with one time
                last_counted = ticket.responded_at - 1
            case events.SeverityChanged(at=at) if last_counted is not None and at > last_counted:
                pass
            case (
                events.TicketOpened(severity=severity, received_at=since)
                | events.SeverityChanged(severity=severity, at=since)
            ):
                severities.append((since, severity))
    return keep_raises(severities) if ticket.responded_at is None else severities[-1:]


def keep_raises(history: list[tuple[int, events.Severity]]) -> list[tuple[int, events.Severity]]:
    """Rewrite a history of (start in ms, severity) so that the severity only rises. A lowering is backdated:
    "down" from 9:00 and "serious" from 10:00 becomes "serious" from 9:00."""
    kept: list[tuple[int, events.Severity]] = []
    for since, severity in history:
        while kept and SEVERITIES.index(kept[-1][1]) <= SEVERITIES.index(severity):
            since, _ = kept.pop()
        kept.append((since, severity))
    return kept


def _find_common_kind(connection: Connection, stays: Row[Any], goes: Row[Any]) -> events.TicketKind:
    """The kind for the merged ticket. A ticket with logged work decides, because the kind determines whether
    work uses the quota. Raises InvalidRequest if both tickets have work and are classified differently."""
    classified = [row for row in (stays, goes) if row.kind != "unclassified"]
    worked = [
        row for row in classified if any(one.minutes for one in list_work(connection, row.ticket).values())
    ]
    if len({row.kind for row in worked}) > 1:
        raise InvalidRequest(
            f"both tickets have work, and {stays.ticket} is {stays.kind}, {goes.ticket} {goes.kind}: give "
            "them the same kind first"
        )
    kind: events.TicketKind = next((row.kind for row in (*worked, *classified)), "unclassified")
    return kind


def _urgency(row: Row[Any]) -> tuple[bool, int, bool, int, int, int]:
    """The sort key for tickets: the first response's deadline, then the resolution's deadline, then age."""
    due_at = row.due_at if _waits(row) else 0
    resolve_by = (row.resolution_due_at or 0) if row.status == "open" else 0
    return (not _waits(row), due_at, not resolve_by, resolve_by, row.received_at, row.number)


def _waits(row: Row[Any]) -> bool:
    """Whether a first response to the ticket is promised and can still be in time."""
    return row.responded_at is None and row.covered is not False and row.response != "missed"


def _is_from_machine(connection: Connection, ticket: Row[Any]) -> bool:
    """Whether an automatic email opened the ticket. Such an email must not get an automatic answer."""
    email = opening_email(connection, ticket)
    return email is not None and email.automatic is not None


def _move_history(connection: Connection, old: Row[Any], new: str, contact: str | None, clock: Clock) -> None:
    """Move the response, work, emails and notes of `old` to the ticket `new`. The old work entries are set to
    0 minutes, so that the work counts once. Emails without a contact are attributed to `contact`."""
    target = get_ticket(connection, new)
    if old.responded_at is not None and old.responded_at >= target.received_at:
        response = events.FirstResponseSent(target.account, new, Instant(old.responded_at))
        record_event(connection, response, clock)
    for work in list_work(connection, old.ticket).values():
        at, taken = Instant(work.at), list_work(connection, new)
        entry = next_entry(taken) if work.entry in taken else work.entry
        record_event(connection, events.WorkLogged(target.account, new, entry, work.minutes, at), clock)
        record_event(connection, events.WorkCorrected(old.account, old.ticket, work.entry, 0, at), clock)
        if old.account in (target.account, NO_CUSTOMER):  # another customer must not read the description
            describe_work(connection, new, entry, work.description)
            describe_work(connection, old.ticket, work.entry, None)
        moved = update(work_entries).filter_by(ticket=new, entry=entry)
        connection.execute(
            moved.values(first_ticket=old.ticket if work.first_ticket is None else work.first_ticket)
        )
    _move_texts(connection, old, new, contact)


def _move_texts(connection: Connection, old: Row[Any], new: str, contact: str | None) -> None:
    for table in (messages, notes):  # an erasure must know whose ticket they were written on
        unmoved = update(table).filter_by(ticket=old.ticket, first_ticket=None)
        connection.execute(unmoved.values(first_ticket=old.ticket))
    its_messages = update(messages).where(messages.c.ticket == old.ticket)
    connection.execute(its_messages.where(messages.c.contact.is_(None)).values(contact=contact))
    connection.execute(its_messages.values(ticket=new))
    update_ticket(connection, old.ticket, moved_to=new)
    for table in (ticket_message_ids, notes, outgoing_emails):
        connection.execute(update(table).where(table.c.ticket == old.ticket).values(ticket=new))
    copy_choices(connection, old.ticket, new)
    for ticket in (old.ticket, new):
        index_ticket(connection, ticket)
