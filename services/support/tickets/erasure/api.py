"""Support's routes for erasing a person. Addresses go in request bodies, because proxies log URLs."""

from __future__ import annotations

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.support.contacts import ErasedContact, KnownPerson, Mention, RemovedMentions
from garant.errors import InvalidRequest
from services.support.tickets.erasure.erase_contact import (
    describe_contact,
    erase_sender,
    find_person,
    preview_erasure,
)
from services.support.tickets.erasure.mentions import list_mentions, remove_mentions
from shared.database import Clock, read_transaction
from shared.requests.erasure import EraseSender, MentionQuery, PersonQuery, RemoveMentions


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

    @routes.post("/erasures/preview")
    def preview(body: PersonQuery) -> ErasedContact:
        """Say what erasing a person would do in support, without changing anything. `kept` is left empty."""
        return preview_erasure(engine, find(body), clock)

    @routes.post("/mentions/search")
    def search(body: MentionQuery) -> list[Mention]:
        """List where a name occurs in emails, notes, subjects and descriptions of work."""
        with read_transaction(engine) as connection:
            return list_mentions(connection, body.name, body.account)

    @routes.post("/mention-erasures")
    def remove(body: RemoveMentions) -> RemovedMentions:
        """Remove mentions of a name for good."""
        return remove_mentions(engine, body.name, body.account, body.mentions)

    @routes.post("/sender-erasures")
    def erase(body: EraseSender) -> ErasedContact:
        """Erase the emails from and to an address that is not a contact's."""
        return erase_sender(engine, body.address, clock)

    return routes
