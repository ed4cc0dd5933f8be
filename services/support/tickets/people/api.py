"""Support's routes for erasing a person. Addresses go in request bodies, because proxies log URLs."""

from __future__ import annotations

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.support.contacts import ErasedContact, KnownPerson
from garant.errors import InvalidRequest
from services.support.tickets.people.erase_contact import describe_contact, erase_sender, find_person
from shared.database import Clock, read_transaction
from shared.requests.erasure import EraseSender, PersonQuery


def erasure_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["people"])

    @routes.post("/people/search")
    def find(body: PersonQuery) -> KnownPerson:
        """Find a person's email addresses by contact id or by address, even for a removed contact."""
        with read_transaction(engine) as connection:
            if body.contact and not body.address:
                return describe_contact(connection, body.contact)
            if body.address and not body.contact:
                return find_person(connection, body.address)
        raise InvalidRequest("give either a contact or an address")

    @routes.post("/sender-erasures")
    def erase(body: EraseSender) -> ErasedContact:
        """Erase the emails from and to an address that is not a contact's."""
        return erase_sender(engine, body.address, clock)

    return routes
