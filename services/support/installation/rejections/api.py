"""The API's routes about events that were rejected or could not be read."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

from fastapi import APIRouter, Query
from sqlalchemy import Engine

from garant.client.support.rejections import Rejection
from services.support.installation.rejections.store import list_rejections, resolve_rejections
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.support.rejections import RejectionNumbers, RejectionPage
from shared.web.paging import PAGED, CutPage


def rejection_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["rejections"])

    @routes.get("/rejections", responses=PAGED)
    def show_rejections(page: Annotated[RejectionPage, Query()], cut: CutPage) -> Sequence[Rejection]:
        """List the rejections, oldest first and each once. A rejection is an event that the SLA service
        refused, or a record that a service could not read."""
        with read_transaction(engine) as connection:
            rows = list_rejections(connection, page.state, page.topic, page.after, page.limit + 1)
        return cut(rows, page, lambda row: row.rejection)

    @routes.post("/rejections/resolve")
    def resolve(body: RejectionNumbers) -> list[Rejection]:
        """Mark rejections as resolved, so that they leave the console's Today page and stop alerting. The
        events still have no effect. Repeating the request changes nothing."""
        with write_transaction(engine) as connection:
            return resolve_rejections(connection, body.rejections, clock())

    return routes
