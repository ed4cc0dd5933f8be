"""Let staff give a ticket another requester: somebody who has written in it, or a contact of its customer."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row

from garant.client.support.contacts import NO_CUSTOMER, Recipient
from garant.email_address import domain_of
from garant.errors import InvalidRequest
from services.support.people.contacts.contacts import list_contacts
from services.support.people.contacts.domains import list_domain_accounts
from services.support.people.contacts.tagged_addresses import find_by_sender, read_owners
from services.support.settings import SupportSettings
from services.support.tickets.participants.participant_choices import end_inclusion, store_choice
from services.support.tickets.participants.participants import Participants, read_participants
from services.support.tickets.requester import find_requester
from services.support.tickets.ticket_events import update_ticket


def list_possible_requesters(
    connection: Connection, ticket: Row[Any], people: Participants
) -> list[Recipient]:
    """Who can become the ticket's requester: those who wrote in it, the latest first, and then the customer's
    other contacts. The present requester and other customers' people are left out."""
    contacts = {one.contact: one for one in list_contacts(connection, ticket.account) if one.addresses}
    owners, found = read_owners(connection, people.writers), []
    for address in sorted(people.writers, key=lambda one: -people.writers[one]):
        if address not in owners:
            accounts = list_domain_accounts(connection, domain_of(address))
            if not accounts or ticket.account in (*accounts, NO_CUSTOMER):
                found.append(Recipient(address, "", ticket.language))
        elif contact := contacts.pop(owners[address].contact, None):
            found.append(Recipient(address, contact.name, contact.language, contact.contact))
    found += [Recipient(one.addresses[0], one.name, one.language, one.contact) for one in contacts.values()]
    return [one for one in found if one.address != _find_present(people)]


def change_requester(
    connection: Connection, settings: SupportSettings, ticket: Row[Any], address: str
) -> None:
    """Make the person with `address` the requester of the locked `ticket`, who gets the next reply in their
    language. The former requester stays a participant like any other. Raises InvalidRequest."""
    people, address = read_participants(connection, settings, ticket), address.lower()
    contact, present = find_by_sender(connection, address), _find_present(people)
    for one in list_possible_requesters(connection, ticket, people):
        if one.address == address or (contact is not None and one.contact == contact.contact):
            who = find_requester(
                connection, settings, ticket.account, contact, ticket.received_at, ticket.subscription
            )
            update_ticket(
                connection,
                ticket.ticket,
                contact=who.contact,
                language=who.language,
                requester_email=people.writers.get(one.address, 0),
                first_contact=(ticket.contact or "")
                if ticket.first_contact is None
                else ticket.first_contact,
            )
            if present is not None:
                end_inclusion(connection, ticket.ticket, present)
            store_choice(connection, ticket.ticket, one.address, gets_replies=True)
            return
    if address != present and (contact is None or contact.contact != ticket.contact):
        raise InvalidRequest(
            f"the requester of ticket {ticket.ticket} must be a contact of its customer, or have written in "
            "it; people who were removed or erased, or belong to another customer, cannot be chosen"
        )


def _find_present(people: Participants) -> str | None:
    return people.recipient.address.lower() if people.recipient and not people.is_stand_in else None
