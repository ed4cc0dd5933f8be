"""The API's routes about people: contacts, and erasing what is known about somebody."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Path, Query, Response
from pydantic import Field, StringConstraints
from sqlalchemy import Engine

from services.support.api_fields import ID, EmailAddress, Id, Line, RequestBody
from services.support.contacts import contacts, erase_contact
from services.support.contacts.accounts import Account, find_accounts
from services.support.contacts.contacts import Contact
from services.support.tickets.remaining_quota import RemainingQuota, list_remaining_quotas
from shared.database import Clock, read_transaction, write_transaction
from shared.locales.locale import Language
from shared.web.api import Text
from shared.web.paging import PAGED, CutPage, PageById

ContactId = Annotated[str, Path(pattern=ID)]


class PutContact(RequestBody):
    """A person of an account. `addresses`: what this person writes from; we write to the first one."""

    account: Id
    addresses: Annotated[
        tuple[Annotated[str, StringConstraints(max_length=254)], ...], Field(max_length=50)
    ] = ()
    name: Line = ""
    language: Language
    notifications: bool = Field(default=True, description="Whether warnings and notices go to this person")
    subscription: Id | None = Field(default=None, description="The one this person writes about, of several")


class AccountQuery(PageById):
    """The customers to list."""

    search: Text = Field(
        default="", description="A part of the account, of a subscription, or of a person's name or address"
    )
    also: list[Text] = Field(
        default=[],
        max_length=1_000,
        description="With `search`: accounts to list, too, such as those that billing has found by name",
    )


def contact_routes(engine: Engine, clock: Clock) -> APIRouter:
    """The routes."""
    routes = APIRouter(tags=["people"])

    @routes.put("/contacts/{contact}", status_code=201)
    def put(contact: ContactId, body: PutContact, response: Response) -> Contact:
        """Make the contact what is sent, addresses and all: 201 where it is new, 200 where it existed."""
        with write_transaction(engine) as connection:
            is_new = contacts.put_contact(connection, Contact(contact, **body.model_dump()), clock)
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

    @routes.post("/contacts/{contact}/remove", status_code=204)
    def remove(contact: ContactId) -> Response:
        """Remove somebody who has left the customer. Tickets and emails stay, with their names; to forget the
        person, erase the contact."""
        with write_transaction(engine) as connection:
            contacts.remove_contact(connection, contact, clock)
        return Response(status_code=204)

    @routes.delete("/contacts/{contact}")
    def erase(contact: ContactId) -> erase_contact.ErasedContact:
        """Erase a person: name, addresses, emails. Events hold only ids and stay as they are. Whatever comes
        from the person later is erased by its address."""
        return erase_contact.erase_contact(engine, contact, clock)

    @routes.get("/accounts", responses=PAGED)
    def accounts(page: Annotated[AccountQuery, Query()], cut: CutPage) -> list[Account]:
        """The customers, by account."""
        with read_transaction(engine) as connection:
            found = find_accounts(connection, clock(), page.search, page.also, page.after, page.limit + 1)
        return list(cut(found, page, lambda one: one.account))

    @routes.get("/accounts/{account}/quotas")
    def quotas(account: Annotated[str, Path(pattern=ID)]) -> list[RemainingQuota]:
        """What is left of the support quota of each of an account's subscriptions, in its present year."""
        with read_transaction(engine) as connection:
            return list_remaining_quotas(connection, clock(), account=account)

    @routes.delete("/senders/{address}")
    def erase_sender(address: Annotated[EmailAddress, Path()]) -> erase_contact.ErasedContact:
        """Erase somebody who wrote from this address and is not a contact."""
        return erase_contact.erase_sender(engine, address, clock)

    return routes
