"""The routes that billing needs for statements, and for the emails with them and about credits."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query
from sqlalchemy import Engine, select

from services.support.tables import tickets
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
        query = select(c.ticket, c.subject).where(c.account == account, c.ticket.in_(ticket), c.subject != "")
        with read_transaction(engine) as connection:
            return dict(connection.execute(query).all())

    return routes
