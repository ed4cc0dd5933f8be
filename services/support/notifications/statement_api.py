"""The routes that billing needs for statements, and for the emails with them and about credits."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query
from sqlalchemy import Engine, select

from services.support.tables import tickets
from services.support.tickets.customer_thread import read_own_subjects
from shared.database import read_transaction
from shared.http import AnyId


def statement_routes(engine: Engine) -> APIRouter:
    """The routes."""
    routes = APIRouter(tags=["notifications"])

    @routes.get("/accounts/{account}/ticket-subjects")
    def subjects(account: AnyId, ticket: Annotated[list[AnyId], Query(max_length=100)]) -> dict[str, str]:
        """The subjects of those of the tickets that belong to the account and have one. `ticket` may be
        repeated."""
        c = tickets.c
        query = select(tickets).where(c.account == account, c.ticket.in_(ticket))
        with read_transaction(engine) as connection:
            return read_own_subjects(connection, account, connection.execute(query).all())

    return routes
