"""Handle a ticket whose sender is not a contact: suggest customers that the sender may belong to, and add the
sender as a contact.

An address that our mail server did not verify is only used for suggestions.
"""

from __future__ import annotations

import secrets
from typing import Any, cast

from sqlalchemy import Connection, Row, Select, func, select, update

from garant.choices import Language
from garant.client.support.contacts import NO_CUSTOMER, Contact
from garant.client.support.tickets import LikelyCustomer, TicketSender
from garant.email_address import domain_of
from garant.errors import InvalidRequest
from services.support.mail.reading.own_addresses import is_colleague
from services.support.people.contacts.contacts import IS_CONTACT, put_contact
from services.support.people.contacts.domains import keep_company_domains, list_domain_accounts
from services.support.people.contacts.tagged_addresses import find_by_sender, read_owners
from services.support.settings import SupportSettings
from services.support.tables import addresses, contacts, messages, tickets
from services.support.tickets.participants.recipient import BY_CUSTOMER, find_requester_email
from services.support.tickets.participants.thread_emails import find_emails_naming, read_thread_emails
from services.support.tickets.ticket_events import email_origin, lock_current_ticket, update_ticket
from shared.database import Clock, lock_name

_MAX_SUGGESTIONS = 10


def describe_sender(
    connection: Connection, settings: SupportSettings, ticket: Row[Any]
) -> TicketSender | None:
    """Describe the requester of `ticket` (a row of `tickets`) by their email. Returns None if the ticket has
    a contact, if no email opened it, or if that email was erased or has moved to another ticket."""
    emails = read_thread_emails(connection, settings, ticket.ticket) if ticket.contact is None else []
    origin = email_origin(ticket.requester_email) if ticket.requester_email else ticket.origin
    email = next((email for email in emails if email_origin(email.message) == origin), None)
    if email is None:
        return None
    address, is_ours = email.sender, is_colleague(email.sender, settings)
    if is_ours:  # staff forwarded the email, or our web form sent it for a visitor
        address = email.forwarded_sender or next(iter(email.reply_to), address)
    is_verified, domain = email.is_verified and not is_ours, domain_of(address)
    is_company = bool(keep_company_domains(connection, settings, [domain]))
    is_addable = is_verified and is_company and not list_domain_accounts(connection, domain)
    needs_customer = ticket.account == NO_CUSTOMER and not is_colleague(address, settings)
    return TicketSender(
        address=address,
        is_verified=is_verified,
        can_become_contact=is_verified and not read_owners(connection, [address]),
        addable_domain=domain if is_addable else None,
        likely_customers=_suggest_customers(connection, address, is_company) if needs_customer else [],
    )


def _suggest_customers(connection: Connection, address: str, is_company: bool) -> list[LikelyCustomer]:
    """Return the customers that an address may belong to, each once with its strongest reason."""
    domain, found = domain_of(address), list[tuple[str, Any, str | None]]()
    if owner := read_owners(connection, [address]).get(address):
        found.append((owner.account, "contact" if owner.is_present else "removed_contact", None))
    found += [(account, "domain", None) for account in list_domain_accounts(connection, domain)]
    found += [(row.account, "ticket", row.ticket) for row in _list_earlier_tickets(connection, address)]
    if is_company:
        in_domain = addresses.c.address.endswith(f"@{domain}", autoescape=True)
        query = select(contacts.c.account).join(addresses).where(IS_CONTACT, in_domain).distinct()
        found += [(account, "contact_domain", None) for account in sorted(connection.scalars(query))]
    likely: dict[str, LikelyCustomer] = {}
    for account, reason, ticket in found:
        if account != NO_CUSTOMER:
            likely.setdefault(account, LikelyCustomer(account=account, reason=reason, ticket=ticket))
    return list(likely.values())[:_MAX_SUGGESTIONS]


def _list_earlier_tickets(connection: Connection, address: str) -> list[Row[Any]]:
    """Return the tickets in which an address wrote or was in copy, the newest first."""
    c = messages.c
    took_part = (func.lower(c.sender) == address) | c.message.in_(find_emails_naming(connection, address))
    its_tickets = select(c.ticket).where(took_part, c.state.in_(BY_CUSTOMER), ~c.is_note)
    query: Select[Any] = select(tickets.c.account, tickets.c.ticket).where(tickets.c.ticket.in_(its_tickets))
    return list(connection.execute(query.order_by(tickets.c.number.desc())))


def add_sender_as_contact(
    connection: Connection, settings: SupportSettings, ticket: str, clock: Clock
) -> tuple[Contact, bool]:
    """Make the sender of a ticket a contact of the ticket's customer. Returns the contact and whether it is
    new. Raises InvalidRequest if the ticket has no customer, or its sender cannot become a contact."""
    lock_name(connection, "contacts")  # erasing takes this lock before the ticket's, too
    row = lock_current_ticket(connection, ticket)
    if row.account == NO_CUSTOMER:
        raise InvalidRequest(f"ticket {row.ticket} has no customer; assign it first")
    email, sender = find_requester_email(connection, row), describe_sender(connection, settings, row)
    known = find_by_sender(connection, email.sender or "") if email else None
    if known is not None and known.account == row.account:
        return known, False
    if email is None or sender is None or not sender.can_become_contact:
        raise InvalidRequest(
            f"the sender of ticket {row.ticket} was not verified, or is or was a contact; add the person on "
            "the customer's page"
        )
    contact = Contact(
        f"{row.account[:80]}-{secrets.token_hex(6)}",  # events keep the id for ever, so it holds no name
        row.account,
        (sender.address,),
        email.sender_name or "",
        cast(Language, row.language),
        notifications=email.automatic is None,  # a customer's ticket system needs no monthly statements
    )
    put_contact(connection, contact, clock)
    update_ticket(connection, row.ticket, contact=contact.contact)
    own_emails = (messages.c.ticket == row.ticket) & (func.lower(messages.c.sender) == sender.address)
    connection.execute(update(messages).where(own_emails).values(contact=contact.contact))
    return contact, True
