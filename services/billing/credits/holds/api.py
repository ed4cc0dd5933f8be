"""The route that declines credits which the vendor never promised. They would stay on hold for ever."""

from __future__ import annotations

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.billing.credits import DeclinedResponse
from services.billing.credits.holds.store import decline_credits
from shared.database import Clock
from shared.requests.billing.credits import DeclineCredits


def decline_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.post("/declines")
    def decline(body: DeclineCredits) -> DeclinedResponse:
        """Writes off those of the credits that are held as unpromised, and answers with their ids."""
        return DeclinedResponse(credits=decline_credits(engine, body.credits, body.author, clock))

    return routes
