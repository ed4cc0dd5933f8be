"""The route with which staff decline credits that the vendor never promised. Such credits would otherwise
stay on hold for ever."""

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
        """Writes off the given credits if they are on hold because the vendor never promised them, and
        returns the ids of the credits that it wrote off."""
        return DeclinedResponse(credits=decline_credits(engine, body.credits, body.author, clock))

    return routes
