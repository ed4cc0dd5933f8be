"""The API's routes about people: contacts, and erasing what is known about somebody."""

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
from services.support.contacts import contacts, domains
from services.support.contacts.accounts import find_accounts, select_account_ids
from services.support.contacts.import_contacts import import_contacts
from services.support.settings import SupportSettings
from services.support.subscriptions.remaining_quota import list_remaining_quotas
from services.support.tickets.people import erase_contact
from shared.database import Clock, read_transaction, write_transaction
from shared.database.long_lists import select_json
from shared.requests.support.contacts import AccountQuery, AddDomain, ImportContacts, PutContact
from shared.web.api import Text
from shared.web.paging import PAGED, CutPage

ContactId = Annotated[str, Path(pattern=ID)]
_AccountId = Annotated[str, Path(pattern=ID)]


def contact_routes(engine: Engine, clock: Clock, settings: SupportSettings | None = None) -> APIRouter:
    """The routes. Without `settings`, the vendor's own addresses are read from the environment."""
    settings = settings or SupportSettings()
    routes = APIRouter(tags=["people"])

    @routes.put("/contacts/{contact}", status_code=201)
    def put(contact: ContactId, body: PutContact, response: Response) -> Contact:
        """Make the contact what is sent, addresses and all: 201 where it is new, 200 where it existed."""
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
        """Every contact, an account's, or the one who has an address; without those who were erased."""
        with read_transaction(engine) as connection:
            if address is not None:
                found = contacts.find_by_address(connection, address)
                return [found] if found is not None and account in (None, found.account) else []
            return contacts.list_contacts(connection, account)

    @routes.get("/contacts/{contact}")
    def show(contact: ContactId) -> Contact:
        """One contact."""
        with read_transaction(engine) as connection:
            return contacts.get_contact(connection, contact)

    @routes.post("/contacts/{contact}/remove", status_code=204, response_class=Response)
    def remove(contact: ContactId) -> None:
        """Remove somebody who has left the customer. Tickets and emails stay, with their names; to forget the
        person, erase the contact."""
        with write_transaction(engine) as connection:
            contacts.remove_contact(connection, contact, clock)

    @routes.delete("/contacts/{contact}")
    def erase(contact: ContactId) -> ErasedContact:
        """Erase a person: name, addresses, emails. Events hold only ids and stay as they are. Whatever comes
        from the person later is erased by its address."""
        return erase_contact.erase_contact(engine, contact, clock)

    @routes.get("/accounts", responses=PAGED)
    def accounts(page: Annotated[AccountQuery, Query()], cut: CutPage) -> list[Account]:
        """The customers, by account."""
        with read_transaction(engine) as connection:
            found = find_accounts(
                connection, clock(), page.search, page.also, page.after, page.limit + 1, page.account
            )
        return list(cut(found, page, lambda one: one.account))

    @routes.get("/account-ids", response_model=list[str])
    def account_ids(search: Text = "") -> Response:
        """The ids of all customers that /accounts finds, in one answer."""
        with read_transaction(engine) as connection:
            # Its subquery is in order already, and SQLite would sort it again.
            found = select_json(connection, select_account_ids(search).order_by(None))
        return Response(found, media_type="application/json")

    @routes.get("/accounts/{account}/quotas")
    def quotas(account: _AccountId) -> list[RemainingQuota]:
        """What is left of the support quota of each of an account's subscriptions, in its present year."""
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
    """The routes."""
    routes = APIRouter(tags=["people"])

    @routes.post("/contact-imports")
    def import_all(body: ImportContacts) -> ImportedContacts:
        """Add the contacts that are new, in one transaction. The same request again changes nothing."""
        with (read_transaction if body.dry_run else write_transaction)(engine) as connection:
            return import_contacts(connection, body, clock)

    return routes
