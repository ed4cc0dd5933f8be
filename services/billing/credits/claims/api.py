"""The part of billing's HTTP API that is about claims."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import Annotated, Any

from fastapi import APIRouter
from pydantic import BaseModel, Field, StringConstraints
from sqlalchemy import Engine, Row

from services.billing.api_requests import Day, Id, Reason, RequestBody
from services.billing.api_responses import CreditResponse, Time, credit_fields
from services.billing.credits.balances import compute_balances
from services.billing.credits.claims.record import Claim, list_claims, record_claim
from services.billing.credits.ledger import read_entries
from services.billing.subscriptions.store import check_subscription
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.web.api import AnyId, Text

_Line = Annotated[Text, StringConstraints(strip_whitespace=True, min_length=1, max_length=200)]


class ClaimCredit(RequestBody):
    """The customer has asked for a credit; `author` is who records that.

    `claim` is an id that the caller chooses, so that a repeated request records nothing twice.
    """

    claim: Id
    credit: AnyId = Field(description="That of a month or quarter need not be granted yet")
    author: _Line
    asked_on: Day | None = Field(default=None, description="The local date of the request; by default today")
    reference: _Line | None = Field(default=None, description="Where the request is, such as a ticket")
    reason: Reason | None = Field(default=None, description="Why it is accepted even if it is late")


class ClaimResponse(BaseModel):
    credit: str
    asked_on: date
    reference: str | None
    reason: str | None
    accepted: bool = Field(
        description="false: it was recorded before the credit was granted. If it is in time, an accepted one "
        "follows with the credit"
    )
    made_for: str | None = Field(description="The credit that the claim named, where it was recorded before")
    author: str
    recorded_at: Time


def claim_routes(engine: Engine, clock: Clock, zone: str) -> APIRouter:
    """Records and lists claims."""
    routes = APIRouter(tags=["credits"])

    @routes.post("/subscriptions/{subscription}/claims", response_model=list[CreditResponse])
    def claim(subscription: AnyId, body: ClaimCredit) -> list[dict[str, Any]]:
        """Records a customer's claim, so that the next invoice deducts the credit. Answers with the
        subscription's credits."""
        asked = Claim(body.credit, body.author, body.asked_on, body.reference, body.reason)
        record_claim(engine, subscription, asked, body.claim, zone, clock)
        with read_transaction(engine) as connection:
            balances = compute_balances(read_entries(connection, subscription))
        return [credit_fields(one, local_date(clock(), zone)) for one in balances]

    @routes.get("/subscriptions/{subscription}/claims", response_model=list[ClaimResponse])
    def claims(subscription: AnyId) -> Sequence[Row[Any]]:
        """Lists a subscription's claims, oldest first."""
        with read_transaction(engine) as connection:
            check_subscription(connection, subscription)
            return list_claims(connection, subscription)

    return routes
