"""The routes for credits that a connector transfers to another billing system."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any

from fastapi import APIRouter, Query
from sqlalchemy import Engine, Row

from garant.client.billing.transfers import RetriedResponse, TransferResponse
from services.billing.transfers.left_behind import release_left_behind
from services.billing.transfers.schedule import ASKED_FOR, retry_transfers
from services.billing.transfers.store import list_transfers
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import RetryTransfers, TransferQuery
from shared.web.paging import PAGED, CutPage


def transfer_routes(engine: Engine, clock: Clock) -> APIRouter:
    """Returns the routes that list and retry transfers. `credit_routes` includes them under its own tag."""
    routes = APIRouter()

    @routes.get("/transfers", responses=PAGED, response_model=list[TransferResponse])
    def transfers(page: Annotated[TransferQuery, Query()], cut: CutPage) -> Sequence[Row[Any]]:
        """Lists the credits that a connector transfers to another billing system, with any problems."""
        with read_transaction(engine) as connection:
            rows = list_transfers(
                connection, page.after, page.limit + 1, waiting=page.waiting, only_problems=page.only_problems
            )
        return cut(rows, page, lambda one: one.number)

    @routes.post("/transfers/retry")
    def retry(body: RetryTransfers) -> RetriedResponse:
        """Retries the transfer of one credit, or all transfers with a problem, ahead of their schedule."""
        if body.credit is not None and body.to_new_system:
            release_left_behind(engine, body.credit)
        due_at = clock() if body.credit is None else ASKED_FOR
        return RetriedResponse(transfers=retry_transfers(engine, due_at, body.credit))

    return routes
