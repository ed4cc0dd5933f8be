"""Move a ticket to the account that it belongs to, or back to the account that it came from.

An event's ticket and account can never change. So the emails, notes and work move to a new ticket, and the
old ticket is withdrawn. References to the old ticket lead to the new one.
"""

from __future__ import annotations

from datetime import date
from itertools import takewhile
from typing import Any

from msgspec.structs import replace
from sqlalchemy import ColumnElement, Connection, Row, func, select, update

from garant import events
from garant.client.support.contacts import NO_CUSTOMER
from garant.errors import Conflict, InvalidRequest
from garant.events.codec import decode_event
from garant.time import HOUR, Instant
from services.support.mail.reading.severity import SEVERITIES
from services.support.people.contacts.contacts import list_contacts
from services.support.settings import SupportSettings
from services.support.tables import (
    OUTAGE_RAISE_KEY,
    messages,
    notes,
    outgoing_emails,
    subscriptions,
    ticket_events,
    ticket_message_ids,
    tickets,
    work_entries,
)
from services.support.tickets.full_text import index_ticket
from services.support.tickets.participants.participant_choices import (
    address_digest,
    copy_choices,
    include_people,
    read_choices,
    remove_people,
)
from services.support.tickets.participants.participants import read_participants
from services.support.tickets.participants.recipient import is_left_behind
from services.support.tickets.participants.thread_emails import read_thread_emails
from services.support.tickets.requester import Requester, contact_of_account, find_requester
from services.support.tickets.subscriptions.accepted_terms import local_zone
from services.support.tickets.subscriptions.plans import closing_time_matters
from services.support.tickets.subscriptions.successors import are_joined
from services.support.tickets.ticket_commands import describe_work, list_work, next_entry
from services.support.tickets.ticket_events import (
    NewTicket,
    find_move_time,
    follow_move,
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

LAST_REPLY = ("last_reply", "reply_problem")
ASSIGNMENT = ("assignee", "assigned_at", "assigned_by")
_StatusChange = events.TicketClosed | events.TicketReopened
_Change = events.SeverityChanged | events.FirstResponseSent | _StatusChange
_Repeated = events.TicketOpened | _Change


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
    account, and the old one is withdrawn. Severity, response, work and emails move to the new ticket. A
    ticket that returns to an account also gets back what it had there. Raises Conflict if the ticket was
    already moved to a different account.
    """
    old = lock_ticket(connection, ticket)
    if old.moved_to is not None:
        if get_ticket(connection, old.moved_to).account != account:
            raise Conflict(f"ticket {ticket} was assigned before; it is {old.moved_to} now: assign that one")
        return old.moved_to, False
    if old.status == "withdrawn":
        raise InvalidRequest(f"ticket {ticket} was withdrawn; open a new one")
    home = _find_home(connection, old, account)
    before = home or old
    if contact is None and old.account == account:
        contact = old.contact
    person = contact_of_account(connection, account, contact)
    requester = find_requester(connection, settings, account, person, old.received_at)
    if person is None and old.account == account:
        requester = replace(requester, language=old.language)
    elif home is not None and contact in (None, home.contact):
        requester = Requester(
            account, home.contact, home.language, home.subscription or requester.subscription
        )
    if subscription is not None:
        requester = _name_subscription(connection, settings, requester, subscription, old.received_at)
    if (requester.account, requester.subscription) == (old.account, old.subscription):
        covered_by = requester.subscription or "no subscription"
        raise InvalidRequest(f"ticket {ticket} already belongs to account {account} and {covered_by}")
    in_help_desk = is_from_help_desk(old.origin)
    # Another subscription has other deadlines.
    restored = home if home and home.subscription in (None, requester.subscription) else None
    severity, changes = _read_changes(connection, old, restored)
    # An outage of the wrong customer says nothing about this customer's request.
    current = before.severity if before.severity_is_assumed and old.outage else old.severity
    opening = NewTicket(
        requester,
        severity,
        old.received_at,
        old.origin,
        old.kind,
        old.subject if in_help_desk else before.subject,
        new_id,
        acknowledge=not (old.responded_at or home or in_help_desk or _is_from_machine(connection, old)),
        severity_is_assumed=before.severity_is_assumed and old.status == "open" and current == severity,
        is_moved=True,
        restores=restored.ticket if restored else None,
    )
    new, _ = open_ticket(connection, opening, clock)
    for change in changes:
        if in_help_desk or not isinstance(change, _StatusChange) or closing_time_matters(connection):
            record_event(connection, replace(change, account=account, ticket=new), clock)
    if old.responded_at is not None:
        record_event(connection, events.FirstResponseSent(account, new, Instant(old.responded_at)), clock)
    move_work(connection, old, new, clock)
    _move_thread(connection, settings, old, new, home)
    if person is not None and person.contact != before.contact:
        include_people(connection, new, person.addresses)
    now = clock()
    if not opening.severity_is_assumed:  # otherwise the new customer's outage may have made it `down`
        record_event(connection, events.SeverityChanged(account, new, current, now), clock)
    # Backdate the withdrawal to the receipt. That revokes a credit for a late response, and shows statements
    # and reports that the ticket has moved.
    record_event(connection, events.TicketWithdrawn(old.account, ticket, Instant(old.received_at)), clock)
    if old.status == "closed":
        record_event(connection, events.TicketClosed(account, new, now), clock)
    kept = ("waiting_for_customer", "other_responses", *LAST_REPLY, *ASSIGNMENT)
    update_ticket(connection, new, **{column: getattr(old, column) for column in kept})
    return new, True


def repeat_move(connection: Connection, settings: SupportSettings, old: Row[Any], new: str) -> None:
    """Redo the parts of a ticket's move that events do not record, after a restore from Kafka."""
    account = get_ticket(connection, new).account
    home = _find_home(connection, old, account)
    values = {column: getattr(old, column) for column in ("origin", "subject", *ASSIGNMENT)}
    if (before := home or old).account == account:
        values |= {"contact": before.contact, "language": before.language}
    update_ticket(connection, new, **values)
    _move_thread(connection, settings, old, new, home)


def _find_home(connection: Connection, old: Row[Any], account: str) -> Row[Any] | None:
    """The ticket that `old` was when it last belonged to `account`. None unless it now returns there."""
    if account in (old.account, NO_CUSTOMER):
        return None
    same = select(tickets).filter_by(received_at=old.received_at, origin=old.origin, account=account)
    for row in connection.execute(same.order_by(tickets.c.number.desc())).all():
        has_left = row.moved_to and get_ticket(connection, row.moved_to).account != account
        if has_left and follow_move(connection, row.ticket) == old.ticket:
            return row
    return None


def _name_subscription(
    connection: Connection, settings: SupportSettings, requester: Requester, named: str, received_at: int
) -> Requester:
    """`requester` with the subscription `named`, or else with one that covers a ticket of `received_at` (ms),
    preferably its predecessor or successor. Raises InvalidRequest if none was in service then."""
    if connection.scalar(select(subscriptions.c.account).filter_by(subscription=named)) is None:
        return replace(requester, subscription=named)  # it may be so new that only the SLA service knows it
    day = local_date(received_at, local_zone(connection, settings))
    rows = connection.execute(select(subscriptions).filter_by(account=requester.account)).all()
    active = sorted(one.subscription for one in rows if one.starts_on <= day < (one.ends_on or date.max))
    joined = [one for one in active if are_joined(connection, one, named)]
    for one in (named, *joined, requester.subscription, *active):
        if one in active:
            return replace(requester, subscription=one)
    raise InvalidRequest(
        f"neither {named} nor another subscription of account {requester.account} was in service on {day}; "
        "name no subscription to move the ticket without coverage"
    )


def _move_thread(
    connection: Connection, settings: SupportSettings, old: Row[Any], new: str, home: Row[Any] | None
) -> None:
    """Move the texts of `old` to the ticket `new`, and leave the old customer's people behind, so that they
    do not get the new customer's replies. The people and descriptions of work of `home` come back."""
    before, row = read_participants(connection, settings, old), get_ticket(connection, new)
    if ((same := home or old).account, same.contact) == (row.account, row.contact):
        update_ticket(connection, new, requester_email=same.requester_email, first_contact=same.first_contact)
        row = get_ticket(connection, new)  # with the requester whom staff had chosen
    if home is None and old.account in (row.account, NO_CUSTOMER):  # another customer's emails stay theirs
        of_nobody = update(messages).filter_by(ticket=old.ticket, contact=None)
        connection.execute(of_nobody.values(contact=row.contact))
    move_texts(connection, old, new)
    copy_choices(connection, (home or old).ticket, new)
    for work in list_work(connection, home.ticket).values() if home else ():
        move_description(connection, work, new, work.entry)
    now = read_participants(connection, settings, row)
    was, stays = ({one.recipient.address.lower()} if one.recipient else set() for one in (before, now))
    if old.account == row.account or (old.account == NO_CUSTOMER and was == stays and home is None):
        return
    # A stand-in is one of the old customer's people, and staff included a requester only for that customer.
    if now.is_stand_in or (home is None and any(is_left_behind(connection, row, one) for one in stays)):
        stays = set()
    named = {
        (address, email.message)
        for email in read_thread_emails(connection, settings, new)
        for address in (email.sender, *email.reply_to, *email.recipients, email.forwarded_sender)
        if address
    }
    stays = stays.union(*(contact.addresses for contact in list_contacts(connection, row.account)))
    if home is not None:
        stays |= _list_people_of(connection, home, new, named)
    remove_people(connection, new, {one for one, _ in named}.union(now.members, now.others) - stays)


def _list_people_of(
    connection: Connection, home: Row[Any], new: str, named: set[tuple[str, int]]
) -> set[str]:
    """The addresses that were in the ticket `home` when it was moved away. `named` has each address in the
    emails of the returned ticket `new`, with the email's number."""
    m, o, left_at = messages.c, outgoing_emails.c, find_move_time(connection, home)
    is_early = (m.ticket == new) & (func.coalesce(m.decided_at, m.ingested_at) <= left_at)
    others = tickets.c.account.not_in((home.account, NO_CUSTOMER))
    is_merged_in = select(tickets).where(tickets.c.ticket == m.first_ticket, others).exists()
    early = set(connection.scalars(select(m.message).where(is_early, ~is_merged_in)))
    copies = select(func.lower(o.recipient)).filter_by(ticket=new, purpose="copy")
    copied = connection.scalars(copies.where(o.created_at <= left_at, o.recipient.is_not(None)))
    left_after = {digest: row.left_after for digest, row in read_choices(connection, home.ticket).items()}
    people = [*(one for one in named if one[1] in early), *((address, 1) for address in copied)]
    return {address for address, email in people if email > left_after.get(address_digest(address), 0)}


def _read_changes(
    connection: Connection, old: Row[Any], home: Row[Any] | None
) -> tuple[events.Severity, list[_Change]]:
    """The severity with which a moved ticket opens, and the events to repeat on it.

    A ticket that returns `home` gets its deadlines there back from the SLA service, and goes on from how it
    left. Otherwise a severity that was lowered before the response is left out: staff may have had no reason
    to lower it in time for the new customer's deadline.
    """
    c = ticket_events.c

    def read(ticket: str, *which: ColumnElement[bool]) -> list[Any]:
        texts = connection.scalars(select(c.event).where(c.ticket == ticket, *which).order_by(c.sequence))
        return [one for text in texts if isinstance(one := decode_event(text.encode()), _Repeated)]

    opened, *changes = read((home or old).ticket)
    responses = [one for one in changes if isinstance(one, events.FirstResponseSent)]
    if home is not None:
        _, *away = read(old.ticket, c.idempotency_key.is_distinct_from(OUTAGE_RAISE_KEY + old.ticket))
        left_at = find_move_time(connection, home)
        status = [one for one in changes if isinstance(one, _StatusChange)][-1:]
        return home.severity, [*responses, *status, *(one for one in away if one.at > left_at)]
    while opened.restores:  # its earlier changes of severity were not repeated
        opened, *earlier = read(opened.restores)
        changes = [*(one for one in earlier if isinstance(one, events.SeverityChanged)), *changes]
    # A help desk reports a reply and a new severity with one time, so then their order decides.
    waiting = list(takewhile(lambda one: not isinstance(one, events.FirstResponseSent), changes))
    early = [
        one
        for one in changes
        if isinstance(one, events.SeverityChanged)
        if old.responded_at is None or one.at < old.responded_at + (one in waiting)
    ]
    (_, severity), *raises = keep_raises(
        [(opened.received_at, opened.severity), *((one.at, one.severity) for one in early)]
    )
    rising = [events.SeverityChanged(old.account, old.ticket, one, Instant(at)) for at, one in raises]
    return severity, [*rising, *responses, *(one for one in changes if one not in (*early, *responses))]


def keep_raises(history: list[tuple[int, events.Severity]]) -> list[tuple[int, events.Severity]]:
    """Rewrite a history of (start in ms, severity) so that the severity only rises. A lowering is backdated:
    "down" from 9:00 and "serious" from 10:00 becomes "serious" from 9:00. A return to a severity
    within an hour undoes the changes in between, as it does for the deadlines."""
    kept: list[tuple[int, events.Severity]] = []
    left: dict[events.Severity, tuple[int, list[tuple[int, events.Severity]]]] = {}
    for since, severity in history:
        if kept:
            left[kept[-1][1]] = since, kept.copy()
        if severity in left and since - left[severity][0] <= HOUR:
            _, kept = left.pop(severity)
            continue
        while kept and SEVERITIES.index(kept[-1][1]) <= SEVERITIES.index(severity):
            since, _ = kept.pop()
        kept.append((since, severity))
    return kept


def _is_from_machine(connection: Connection, ticket: Row[Any]) -> bool:
    """Whether an automatic email opened the ticket. Such an email must not get an automatic answer."""
    email = opening_email(connection, ticket)
    return email is not None and email.automatic is not None


def move_work(connection: Connection, old: Row[Any], new: str, clock: Clock) -> None:
    """Log the work of `old` on the ticket `new`. The old entries are set to 0 minutes, so that the work
    counts once."""
    account = get_ticket(connection, new).account
    for work in list_work(connection, old.ticket).values():
        at, taken = Instant(work.at), list_work(connection, new)
        entry = next_entry(taken) if work.entry in taken else work.entry
        record_event(connection, events.WorkLogged(account, new, entry, work.minutes, at), clock)
        record_event(connection, events.WorkCorrected(old.account, old.ticket, work.entry, 0, at), clock)
        if old.account in (account, NO_CUSTOMER):  # another customer must not read the description
            move_description(connection, work, new, entry)


def move_description(connection: Connection, work: Row[Any], new: str, entry: str) -> None:
    """Move the description, if any, from a row of `work_entries` to an entry of the ticket `new`."""
    if work.description:
        describe_work(connection, new, entry, work.description)
        describe_work(connection, work.ticket, work.entry, None)
        first_ticket = work.ticket if work.first_ticket is None else work.first_ticket
        moved = update(work_entries).filter_by(ticket=new, entry=entry)
        connection.execute(moved.values(first_ticket=first_ticket))


def move_texts(connection: Connection, old: Row[Any], new: str) -> None:
    """Move the emails and notes of `old` to the ticket `new`, to which references to `old` then lead."""
    for table in (messages, notes):  # an erasure must know whose ticket they were written on
        unmoved = update(table).filter_by(ticket=old.ticket, first_ticket=None)
        connection.execute(unmoved.values(first_ticket=old.ticket))
    update_ticket(connection, old.ticket, moved_to=new)
    for table in (messages, ticket_message_ids, notes, outgoing_emails):
        connection.execute(update(table).where(table.c.ticket == old.ticket).values(ticket=new))
    for ticket in (old.ticket, new):
        index_ticket(connection, ticket)
