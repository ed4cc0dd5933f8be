"""Look up the facts for classifying an email: its sender, the tickets it refers to, and any earlier copy."""

from __future__ import annotations

import re
from typing import Any

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import Connection, Row, Select, func, select

from garant.client.support.contacts import Contact
from garant.time import HOUR
from services.support.mail.reading.own_addresses import is_colleague, is_no_reply, is_staff
from services.support.mail.reading.parse_email import ParsedEmail
from services.support.mail.reading.threads import find_linked_ticket, referenced_ticket_ids
from services.support.mail.writing.compose_email import has_own_form
from services.support.people.contacts.contacts import list_contacts
from services.support.people.contacts.domains import match_domain
from services.support.people.contacts.tagged_addresses import find_by_sender, has_any_tag
from services.support.people.staff.named_tickets import (
    find_answered_staff_email,
    find_repeated_subject,
    select_staff_emails,
)
from services.support.people.staff.recipients import list_ticket_emails
from services.support.settings import SupportSettings
from services.support.tables import messages, tickets
from services.support.tickets.inbox.continued_tickets import list_continuations
from services.support.tickets.inbox.received_email import ReceivedEmail
from services.support.tickets.participants.participants import Participants, read_participants
from services.support.tickets.participants.recipient import BY_CUSTOMER, find_recipient
from services.support.tickets.participants.reply_recipients import address_forward
from services.support.tickets.ticket_events import follow_move, lock_current_ticket
from shared.database import lock_name

_TO_CUSTOMER = re.compile(r"<(?:acknowledgement|uncovered|reply|copy)\.(T-\d+)[.@]")
"""Finds the ticket id in the Message-ID of our email to a customer, in case a restore has lost that email."""


class ReferencedTicket(Struct, frozen=True):
    """A ticket that a received email refers to. For `members` and `insiders`, see `Participants`.

    - `requester`: the address of the person who asked, if known. `closed_at`: the last closing (ms).
    - `customers`: the lower-case addresses of the account's contacts and the ticket's customer-side writers.
    - `in_internal_thread`: the email refers to a note or a staff warning. `answers_note`: as a direct reply.
    - `answers_unknown_email`: the email is a reply to a message outside the ticket.
    - `answered_subject`: the subject of the customer's message to which the email replies.
    - `forward_to`: who gets the email, if it is an answer by staff that has to be forwarded.
    """

    ticket: str
    account: str
    status: str
    requester: str | None
    customers: frozenset[str]
    closed_at: int | None = None
    subject: str = ""
    members: frozenset[str] = frozenset()
    insiders: frozenset[str] = frozenset()
    in_internal_thread: bool = False
    answers_note: bool = False
    answers_unknown_email: bool = False
    answered_subject: str = ""
    forward_to: Participants = Participants(None)


class EmailContext(Struct, frozen=True):
    """The stored facts that are needed to classify a received email.

    `tickets` are the tickets that it refers to, likeliest first. `earlier` is an earlier copy (a row of
    `messages`). `opened_lately` counts the tickets that the sender's emails opened in the hour before.
    `domain_accounts` are the customers with the domain of an authenticated sender who is not a contact.
    """

    contact: Contact | None = None
    tickets: tuple[ReferencedTicket, ...] = ()
    earlier: Row[Any] | None = None
    opened_lately: int = 0
    domain_accounts: tuple[str, ...] = ()
    answers_staff_email: bool = False
    """Whether the email answers or forwards one of our emails to staff."""
    is_from_team: bool = False
    """Whether the sender is among the staff whom we email about tickets, which includes invited people."""

    @property
    def is_from_customer(self) -> bool:
        """Whether the sender is a contact, or writes from a customer's domain."""
        return self.contact is not None or bool(self.domain_accounts)


def read_context(
    connection: Connection, email: ReceivedEmail, settings: SupportSettings | None = None
) -> EmailContext:
    """Look up the facts for classifying an email. Its referenced tickets stay locked until the commit."""
    team = list_ticket_emails(connection, settings or SupportSettings())
    return EmailContext(
        find_by_sender(connection, email.sender),
        read_referenced_tickets(connection, email.parsed, settings),
        _earlier_copy(connection, email.content_digest),
        _opened_lately(connection, email.sender, email.received_at),
        find_domain_accounts(connection, email),
        answers_staff_email=find_answered_staff_email(connection, email.parsed) is not None,
        is_from_team=any(one.address == email.sender for one in team),
    )


def find_domain_accounts(connection: Connection, email: ReceivedEmail) -> tuple[str, ...]:
    """Return the customers that have the sender's domain, provided that our mail server verified the sender.
    Anybody can write a customer's domain into From."""
    return match_domain(connection, email.sender) if email.authenticated_domain else ()


def read_referenced_tickets(
    connection: Connection, parsed: ParsedEmail, settings: SupportSettings | None = None
) -> tuple[ReferencedTicket, ...]:
    """Lock and return the existing tickets that the email refers to, likeliest first. `settings` default to
    the environment's."""
    if repeated := find_repeated_subject(connection, parsed.subject):  # some mail programs drop In-Reply-To
        parsed = replace(parsed, references=(repeated, *parsed.references))
    internal = _find_internal_emails(connection, parsed.references)
    settings = settings or SupportSettings()
    ours = (one for one in reversed(parsed.references) if has_own_form(one, settings.id_domain()))
    by_id = [match[1] for one in ours if (match := _TO_CUSTOMER.match(one))]
    named = list(dict.fromkeys([*referenced_ticket_ids(connection, parsed), *internal.values(), *by_id]))
    if not named:
        return ()
    known = connection.execute(select(tickets.c.ticket).where(tickets.c.ticket.in_(named))).scalars().all()
    found = [follow_move(connection, one) for one in named if one in known]
    for ticket in sorted(found):  # always in one order, else two transactions could wait for each other
        lock_name(connection, ticket)
    # While we waited, one may have been merged into another.
    rows = {row.ticket: row for row in [lock_current_ticket(connection, one) for one in found]}
    parent = parsed.references[-1] if parsed.references else None
    parents_ticket = parent and find_linked_ticket(connection, parent)

    def describe(row: Row[Any]) -> ReferencedTicket:
        people = read_participants(connection, settings, row)
        ticket = replace(
            _referenced_ticket(connection, settings, row, people),
            in_internal_thread=bool(internal),
            answers_note=parent in internal,
            answers_unknown_email=parent is not None and parents_ticket != row.ticket,
            forward_to=address_forward(connection, row.ticket, people, parent),
        )
        answered = _find_received_email(connection, row.ticket, parent) if parent else None
        if answered is None:
            return ticket
        if answered.sender in people.insiders.union(people.others) - people.members:
            return replace(ticket, in_internal_thread=True)  # staff added it: it may be a supplier's
        # What a customer's email quotes is no secret from the customer.
        is_internal = bool(internal) and answered.sender not in ticket.customers
        return replace(ticket, in_internal_thread=is_internal, answered_subject=answered.subject or "")

    def is_continued(row: Row[Any]) -> bool:
        return len(rows) > 1 and not rows.keys().isdisjoint(list_continuations(connection, row))

    # The emails after an urgent reply belong to its ticket, though their subject may still name the old one.
    return tuple(describe(row) for row in sorted(rows.values(), key=is_continued))


def _find_received_email(connection: Connection, ticket: str, message_id: str) -> Row[Any] | None:
    """Find the received email with this Message-ID in the ticket, and return its lower-case sender and its
    subject. Notes and answers by staff are not searched."""
    c = messages.c
    query: Select[Any] = select(func.lower(c.sender).label("sender"), c.subject).order_by(c.message)
    is_it = (c.ticket == ticket) & (c.message_id == message_id) & c.state.in_(BY_CUSTOMER) & ~c.is_note
    return connection.execute(query.where(is_it)).first()


def _find_internal_emails(connection: Connection, message_ids: tuple[str, ...]) -> dict[str, str]:
    """Return {Message-ID: ticket} for those `message_ids` that are internal notes or warnings to staff."""
    if not message_ids:
        return {}
    c = messages.c
    notes = select(c.message_id, c.ticket).where(c.message_id.in_(message_ids), c.is_note)
    warnings = select_staff_emails(message_ids)
    return {id: ticket for id, ticket in connection.execute(notes.union(warnings)) if ticket is not None}


def _referenced_ticket(
    connection: Connection, settings: SupportSettings, ticket: Row[Any], people: Participants
) -> ReferencedTicket:
    c = messages.c
    requester = find_recipient(connection, ticket) if people.recipient else None
    by_customer = (c.ticket == ticket.ticket) & c.state.in_(BY_CUSTOMER) & c.sender.is_not(None)
    wrote = connection.execute(select(func.lower(c.sender)).where(by_customer, ~c.is_note)).scalars()
    known = people.members.union(people.others)
    customers = {one for one in wrote if one in known and not is_colleague(one, settings)}.union(
        [people.recipient.address.lower()] if people.recipient else [],
        people.also_asked,
        *(contact.addresses for contact in list_contacts(connection, ticket.account)),
    )
    return ReferencedTicket(
        ticket.ticket,
        ticket.account,
        ticket.status,
        requester.address if requester else None,
        frozenset(one for one in customers if not is_staff(one, settings) and not is_no_reply(one)),
        ticket.closed_at,
        ticket.subject or "",
        people.members,
        people.insiders,
    )


def _earlier_copy(connection: Connection, content_digest: str) -> Row[Any] | None:
    """The first stored email with this content, preferring one that was not quarantined or discarded."""
    c = messages.c
    rows = connection.execute(
        select(messages)
        .where(c.content_digest == content_digest, c.state != "repeat")
        .order_by(c.state.in_(("quarantined", "discarded")), c.message)
        .limit(1)
    )
    return rows.one_or_none()


def _opened_lately(connection: Connection, sender: str, received_at: int) -> int:
    """How many tickets the sender's emails opened within the hour before `received_at` (ms)."""
    c = messages.c
    within_the_hour = c.received_at.between(received_at - HOUR + 1, received_at)
    return connection.execute(
        select(func.count()).where(c.state == "opened", has_any_tag(c.sender, sender), within_the_hour)
    ).scalar_one()
