"""The routes that list an account's reviewed credits, and that decline credits which the vendor never
promised. Unpromised credits would otherwise stay on hold for ever."""

from __future__ import annotations

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.billing.credits import CreditReviews, DeclinedResponse
from services.billing.credits.holds.evidence import read_credit_reviews
from services.billing.credits.holds.store import decline_credits
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import DeclineCredits
from shared.web.api import AnyId


def decline_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.post("/declines")
    def decline(body: DeclineCredits) -> DeclinedResponse:
        """Writes off the given credits if they are on hold because the vendor never promised them, and
        returns the ids of the credits that it wrote off."""
        return DeclinedResponse(credits=decline_credits(engine, body.credits, body.author, clock))

    return routes


def credit_review_routes(engine: Engine, clock: Clock, zone: str) -> APIRouter:
    """The route that lists an account's held and released credits. It shows only ids, so it is safe for the
    portal."""
    routes = APIRouter(tags=["credits"])

    @routes.get("/accounts/{account}/credit-reviews")
    def show_reviews(account: AnyId) -> CreditReviews:
        """Lists the credits that are held because of their evidence, or were released in spite of it."""
        with read_transaction(engine) as connection:
            return read_credit_reviews(connection, account, local_date(clock(), zone))

    return routes
