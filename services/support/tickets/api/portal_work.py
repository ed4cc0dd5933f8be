"""The route that gives the portal the descriptions of a customer's time entries."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query
from sqlalchemy import Engine, select

from garant.client.support.contacts import NO_CUSTOMER
from services.support.tables import tickets
from services.support.tickets.ticket_commands import list_work
from shared.database import read_transaction
from shared.web.api import AnyId


def portal_work_routes(engine: Engine) -> APIRouter:
    """The route for work descriptions, to be passed to `shared.web.api.add_portal_routes`."""
    routes = APIRouter(tags=["portal"])

    @routes.get("/accounts/{account}/work-descriptions")
    def list_work_descriptions(
        account: AnyId, ticket: Annotated[list[AnyId], Query(default_factory=list, max_length=200)]
    ) -> dict[str, dict[str, str]]:
        """The descriptions of the time entries on these tickets of the customer, by ticket and entry.
        `ticket` may be repeated."""
        c = tickets.c
        own = select(c.ticket).where(c.account == account, c.account != NO_CUSTOMER, c.ticket.in_(ticket))
        with read_transaction(engine) as connection:
            work = {id: list_work(connection, id).values() for id in connection.scalars(own).all()}
        return {
            id: {one.entry: one.description for one in entries if one.description and one.minutes}
            for id, entries in work.items()
        }

    return routes
