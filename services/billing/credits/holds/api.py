"""The route that declines credits which the vendor never promised. They would stay on hold for ever."""

from __future__ import annotations

from fastapi import APIRouter
from pydantic import BaseModel, Field
from sqlalchemy import Engine

from services.billing.api_requests import RequestBody
from services.billing.credits.holds.store import decline_credits
from services.billing.credits.ledger import MAX_IN_QUERY
from shared.database import Clock
from shared.web.api import AnyId


class DeclineCredits(RequestBody):
    credits: list[AnyId] = Field(max_length=MAX_IN_QUERY)
    author: AnyId = Field(max_length=200)


class DeclinedResponse(BaseModel):
    credits: list[str]


def decline_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.post("/declines")
    def decline(body: DeclineCredits) -> DeclinedResponse:
        """Writes off those of the credits that are held as unpromised, and answers with their ids."""
        return DeclinedResponse(credits=decline_credits(engine, body.credits, body.author, clock))

    return routes
