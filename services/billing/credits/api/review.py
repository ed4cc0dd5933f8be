"""The routes for credits that are held, unsettled or conflicting."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice
from typing import Annotated, Any

from fastapi import APIRouter, Path, Query, Response
from sqlalchemy import Engine, Row, func, select

from garant.client.billing.credits import HeldCreditResponse, QuarantinedCreditResponse, ReleasedResponse
from garant.client.billing.invoices import UnsettledResponse
from garant.money import parse_amount
from services.billing.credits.conflicting import list_conflicting, resolve_conflicting
from services.billing.credits.holds.release import HeldCredit, list_held_credits, release_credits
from services.billing.credits.ledger import book_conflicting
from services.billing.credits.sums import HELD_CREDITS
from services.billing.invoices.unsettled import list_unsettled
from services.billing.runtime.change_cache import ChangeCache
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.billing.credits import ReleaseCredits, ResolveConflicting
from shared.web.paging import PAGED, CutPage, PageById, PageByNumber

ConflictId = Annotated[int, Path(ge=1, lt=2**63)]


def review_routes(
    engine: Engine, clock: Clock, *, credits_only: bool = False, review_claims: bool = False
) -> APIRouter:
    routes = APIRouter(tags=["review"])
    last_held = ChangeCache[tuple[list[HeldCredit], int]]()  # the console's start page requests these

    @routes.get("/held", responses=PAGED, response_model=list[HeldCreditResponse])
    def held(page: Annotated[PageByNumber, Query()], cut: CutPage, response: Response) -> list[HeldCredit]:
        """Lists the credits on hold, which no invoice deducts until they are released. On the first page, the
        header `Garant-Total` says how many there are on all pages."""

        def read_and_count() -> tuple[list[HeldCredit], int]:
            found = list_held_credits(connection, page.after, page.limit + 1)
            if page.after or len(found) <= page.limit:  # counting takes as long as listing
                return found, len(found)
            return found, connection.execute(select(func.count()).select_from(HELD_CREDITS)).scalar_one()

        with read_transaction(engine) as connection:
            rest, total = last_held.read(connection, clock(), (page.after, page.limit), read_and_count)
        if not page.after:
            response.headers["Garant-Total"] = str(total)
        return list(cut(rest, page, lambda one: one.entry))

    @routes.post("/releases")
    def release_several(body: ReleaseCredits) -> ReleasedResponse:
        """Releases several held credits, which may belong to different subscriptions. A credit is skipped if
        it is no longer held, if its held amount differs from the request's, or if its claim awaits
        approval."""
        amounts = {credit: parse_amount(amount) for credit, amount in body.credits.items()}
        released = release_credits(engine, amounts, body.release, body.author, body.reason, clock)
        return ReleasedResponse(credits=released)

    @routes.get("/unsettled", responses=PAGED, response_model=UnsettledResponse)
    def unsettled(page: Annotated[PageById, Query()], cut: CutPage) -> dict[str, Any]:
        """Lists the credits that no future invoice will settle, and the invoices for billing periods after a
        subscription's end. Held credits come first on each page. `limit` is the number of subscriptions on a
        page."""
        with read_transaction(engine) as connection:
            every = list_unsettled(connection, page.after, credits_only=credits_only)
            next_ones = list(islice(every, page.limit + 1))
        shown = cut(next_ones, page, lambda one: one.subscription)
        credits = [credit for one in shown for credit in one.credits]
        return {
            "credits": sorted(credits, key=lambda credit: credit.reason not in ("over-limit", "claim")),
            "invoices_after_end": [invoice for one in shown for invoice in one.invoices_after_end],
        }

    @routes.get("/quarantine", responses=PAGED, response_model=list[QuarantinedCreditResponse])
    def conflicting_credits(page: Annotated[PageByNumber, Query()], cut: CutPage) -> Sequence[Row[Any]]:
        """Lists credits that contradict the ledger and wait for a decision."""
        with read_transaction(engine) as connection:
            conflicting = list_conflicting(connection, page.after, page.limit + 1)
        return list(cut(conflicting, page, lambda one: one.id))

    @routes.post("/quarantine/{id}/resolution", status_code=204)
    def resolve(id: ConflictId, body: ResolveConflicting) -> Response:
        """Records the decision on a conflicting credit."""
        if body.book:
            book_conflicting(engine, id, body.resolution, clock, review_claims)
        else:
            with write_transaction(engine) as connection:
                resolve_conflicting(connection, id, body.resolution, clock)
        return Response(status_code=204)

    return routes
