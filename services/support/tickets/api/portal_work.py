"""The route that gives the portal the descriptions of a customer's time entries."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query
from sqlalchemy import Engine, select

from services.support.tables import tickets
from services.support.tickets.customer_thread import find_foreign_pasts
from services.support.tickets.requester import UNKNOWN_ACCOUNT
from services.support.tickets.ticket_commands import list_work
from shared.database import read_transaction
from shared.web.api import AnyId


def portal_work_routes(engine: Engine) -> APIRouter:
    """The route, for `shared.web.api.add_portal_routes`."""
    routes = APIRouter(tags=["portal"])

    @routes.get("/accounts/{account}/work-descriptions")
    def list_work_descriptions(
        account: AnyId, ticket: Annotated[list[AnyId], Query(default_factory=list, max_length=200)]
    ) -> dict[str, dict[str, str]]:
        """The descriptions of the time entries on these tickets of the customer, by ticket and entry.
        `ticket` may be repeated. Entries that came along from another customer's ticket are left out."""
        c, found = tickets.c, {}
        own = select(tickets).where(c.account == account, c.account != UNKNOWN_ACCOUNT, c.ticket.in_(ticket))
        with read_transaction(engine) as connection:
            rows = connection.execute(own).all()
            pasts = find_foreign_pasts(connection, account, rows)
            for id in (row.ticket for row in rows):
                # A moved entry may get a new number, but it has the same time as the one it leaves behind.
                left = (list_work(connection, past.ticket).values() for past in pasts.get(id, ()))
                foreign = {one.at for entries in left for one in entries}
                work = [one for one in list_work(connection, id).values() if one.at not in foreign]
                found[id] = {one.entry: one.description for one in work if one.description and one.minutes}
        return found

    return routes
