"""Find a ticket's requester, who gets its emails by default."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, select

from garant.client.support.contacts import NO_CUSTOMER, Recipient
from garant.email_address import domain_of
from garant.errors import NotFound
from services.support.people.contacts.contacts import get_contact
from services.support.people.contacts.domains import list_domain_accounts
from services.support.people.contacts.tagged_addresses import find_by_sender, read_owners
from services.support.tables import messages, tickets
from services.support.tickets.ticket_events import opening_email

BY_CUSTOMER = ("opened", "joined", "released")
"""The states of emails that customers wrote."""


def find_requester_email(connection: Connection, ticket: Row[Any]) -> Row[Any] | None:
    """The email that opened the ticket or, if staff chose another requester, an email of that person."""
    if ticket.requester_email is None:
        return opening_email(connection, ticket)
    return connection.execute(select(messages).filter_by(message=ticket.requester_email)).one_or_none()


def find_recipient(connection: Connection, ticket: Row[Any]) -> Recipient | None:
    """The requester of a ticket (a row of `tickets`). In order of preference: the sender of the requester's
    email, unless the ticket's contact is somebody else; the contact's first address; or, if there is no such
    email, the last customer who wrote. Returns None if nobody is known, or the contact was removed or erased.
    `read_participants` decides where replies actually go."""
    contact = None
    if ticket.contact is not None:
        try:
            contact = get_contact(connection, ticket.contact)
        except NotFound:
            return None
    email = find_requester_email(connection, ticket)
    if email and email.sender and (contact is None or find_by_sender(connection, email.sender) == contact):
        name = (contact.name if contact else "") or email.sender_name or ""
        return Recipient(email.sender, name, ticket.language, ticket.contact)
    if contact is not None and contact.addresses:
        return Recipient(contact.addresses[0], contact.name, ticket.language, ticket.contact)
    if email is None:
        c = messages.c
        by_customer = (c.ticket == ticket.ticket) & c.state.in_(BY_CUSTOMER) & c.sender.is_not(None)
        newest = select(messages).where(by_customer, ~c.is_note).order_by(c.message.desc()).limit(1)
        if (email := connection.execute(newest).one_or_none()) is not None:
            return Recipient(email.sender, email.sender_name or "", ticket.language, email.contact)
    return None


def is_left_behind(connection: Connection, ticket: Row[Any], address: str) -> bool:
    """Whether the requester with the lower-case `address` belongs, as a contact or else by their domain, to a
    customer from whom the ticket was moved to another one."""
    if ticket.contact is not None or ticket.account == NO_CUSTOMER:
        return False
    owner = read_owners(connection, [address]).get(address)  # a removed contact stays that customer's
    accounts = [owner.account] if owner else list_domain_accounts(connection, domain_of(address))
    if not accounts or ticket.account in accounts:
        return False
    earlier = select(tickets).filter_by(received_at=ticket.received_at, origin=ticket.origin)
    return bool(connection.scalar(select(earlier.where(tickets.c.account.in_(accounts)).exists())))
