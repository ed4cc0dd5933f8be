"""The API routes for customers' accounts, contacts and email domains, and for erasing a person's data."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Path, Query, Response
from sqlalchemy import Engine

from garant.client.fields import ID
from garant.client.support.contacts import (
    Account,
    Contact,
    CustomerDomain,
    CustomerDomains,
    ErasedContact,
    ImportedContacts,
    RemainingQuota,
)
from garant.client.support.fields import EmailAddress
from services.support.people.contacts import contacts, domains
from services.support.people.contacts.accounts import find_accounts, select_account_ids
from services.support.people.contacts.import_contacts import import_contacts
from services.support.settings import SupportSettings
from services.support.tickets.erasure import erase_contact
from services.support.tickets.subscriptions.remaining_quota import list_remaining_quotas
from shared.database import Clock, read_transaction, write_transaction
from shared.database.long_lists import select_json
from shared.requests.support.contacts import AccountQuery, AddDomain, ImportContacts, PutContact
from shared.web.api import Text
from shared.web.paging import PAGED, CutPage

ContactId = Annotated[str, Path(pattern=ID)]
_AccountId = Annotated[str, Path(pattern=ID)]


def contact_routes(engine: Engine, clock: Clock, settings: SupportSettings | None = None) -> APIRouter:
    """Build the routes for contacts, accounts and email domains. Without `settings`, the vendor's own
    addresses are read from the environment."""
    settings = settings or SupportSettings()
    routes = APIRouter(tags=["people"])

    @routes.put("/contacts/{contact}", status_code=201)
    def put(contact: ContactId, body: PutContact, response: Response) -> Contact:
        """Create or replace a contact, including its addresses. Returns 201 if it is new, otherwise 200."""
        wanted = Contact(contact, **body.model_dump(exclude_none=True))
        with write_transaction(engine) as connection:
            is_new = contacts.put_contact(
                connection, wanted, clock, keep_opt_out=body.incident_emails is None
            )
            response.status_code = 201 if is_new else 200
            return contacts.get_contact(connection, contact)

    @routes.get("/contacts")
    def list_all(
        account: Annotated[str | None, Query(pattern=ID)] = None, address: EmailAddress | None = None
    ) -> list[Contact]:
        """List the contacts that were not removed or erased, optionally filtered by account or address."""
        with read_transaction(engine) as connection:
            if address is not None:
                found = contacts.find_by_address(connection, address)
                return [found] if found is not None and account in (None, found.account) else []
            return contacts.list_contacts(connection, account)

    @routes.get("/contacts/{contact}")
    def show(contact: ContactId) -> Contact:
        """Get a contact by its id."""
        with read_transaction(engine) as connection:
            return contacts.get_contact(connection, contact)

    @routes.post("/contacts/{contact}/remove", status_code=204, response_class=Response)
    def remove(contact: ContactId) -> None:
        """Remove a contact who has left the customer. Tickets and emails keep the person's name. To delete
        the personal data, erase the contact instead."""
        with write_transaction(engine) as connection:
            contacts.remove_contact(connection, contact, clock)

    @routes.delete("/contacts/{contact}")
    def erase(contact: ContactId) -> ErasedContact:
        """Erase a contact's name, addresses and emails. Events hold only ids, and stay unchanged. Emails that
        the person sends later must be erased separately, by the sender's address."""
        return erase_contact.erase_contact(engine, contact, clock)

    @routes.get("/accounts", responses=PAGED)
    def accounts(page: Annotated[AccountQuery, Query()], cut: CutPage) -> list[Account]:
        """List the customers, sorted by account id."""
        with read_transaction(engine) as connection:
            found = find_accounts(
                connection, clock(), page.search, page.also, page.after, page.limit + 1, page.account
            )
        return list(cut(found, page, lambda one: one.account))

    @routes.get("/account-ids", response_model=list[str])
    def account_ids(search: Text = "") -> Response:
        """List the ids of all customers that `/accounts` would find, without paging."""
        with read_transaction(engine) as connection:
            # The subquery is already sorted, so drop the outer ORDER BY. SQLite would sort again.
            found = select_json(connection, select_account_ids(search).order_by(None))
        return Response(found, media_type="application/json")

    @routes.get("/accounts/{account}/quotas")
    def quotas(account: _AccountId) -> list[RemainingQuota]:
        """List the remaining support quota of each of the account's subscriptions, for its current year."""
        with read_transaction(engine) as connection:
            return list_remaining_quotas(connection, clock(), account=account)

    @routes.get("/accounts/{account}/domains")
    def show_domains(account: _AccountId) -> CustomerDomains:
        """The customer's email domains, and the domains of its contacts that could be added."""
        with read_transaction(engine) as connection:
            return domains.describe_domains(connection, settings, account)

    @routes.post("/accounts/{account}/domains", status_code=201)
    def add_domain(account: _AccountId, body: AddDomain, response: Response) -> CustomerDomain:
        """Add an email domain, without its subdomains. Every authenticated sender in the domain then opens
        tickets of this customer, but does not become a contact. The answer is 409 for your own domains and
        for those of known public providers."""
        domain = domains.normalize_domain(body.domain)
        with write_transaction(engine) as connection:
            response.status_code = 201 if domains.add_domain(connection, settings, account, domain) else 200
        return CustomerDomain(account=account, domain=domain)

    @routes.delete("/accounts/{account}/domains/{domain}", status_code=204, response_class=Response)
    def remove_domain(account: _AccountId, domain: Annotated[Text, Path()]) -> None:
        """Remove an email domain. Existing tickets keep their customer."""
        with write_transaction(engine) as connection:
            domains.remove_domain(connection, account, domains.normalize_domain(domain))

    @routes.delete("/senders/{address}")
    def erase_sender(address: Annotated[EmailAddress, Path()]) -> ErasedContact:
        """Erase somebody who wrote from this address and is not a contact."""
        return erase_contact.erase_sender(engine, address, clock)

    return routes


def contact_import_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["people"])

    @routes.post("/contact-imports")
    def import_all(body: ImportContacts) -> ImportedContacts:
        """Import contacts in one transaction, adding the new ones. Repeating the request changes nothing."""
        with (read_transaction if body.dry_run else write_transaction)(engine) as connection:
            return import_contacts(connection, body, clock)

    return routes
