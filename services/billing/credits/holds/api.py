"""The routes that list an account's reviewed credits, and that decline credits."""

from __future__ import annotations

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.billing.credits import CreditReviews, DeclinedResponse
from garant.money import parse_amount
from services.billing.credits.holds.decisions import decide_declines, decline_credits
from services.billing.credits.holds.evidence import read_credit_reviews
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import DeclineCredits, WithdrawDeclines
from shared.web.api import AnyId


def decline_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.post("/declines")
    def decline(body: DeclineCredits) -> DeclinedResponse:
        """Declines the unpaid part of each credit, and returns the ids of the changed credits. Without a
        `reason`, it declines only credits that are on hold because the vendor never offered their terms."""
        if body.reason is None:
            return DeclinedResponse(credits=decline_credits(engine, body.credits, body.author, clock))
        seen = {one: parse_amount(body.amounts[one]) if one in body.amounts else None for one in body.credits}
        reason = " ".join(body.reason.split())  # emails and statements show it in one line
        return DeclinedResponse(credits=decide_declines(engine, seen, body.author, reason, clock))

    @routes.post("/declines/withdrawals")
    def withdraw_declines(body: WithdrawDeclines) -> DeclinedResponse:
        """Withdraws the declines of the given credits, and returns the ids of the credits that changed."""
        credits = decide_declines(engine, dict.fromkeys(body.credits), body.author, "", clock)
        return DeclinedResponse(credits=credits)

    return routes


def credit_review_routes(engine: Engine, clock: Clock, zone: str) -> APIRouter:
    """The route that lists an account's held and released credits. It shows only ids, so it is safe for the
    portal."""
    routes = APIRouter(tags=["credits"])

    @routes.get("/accounts/{account}/credit-reviews")
    def show_reviews(account: AnyId) -> CreditReviews:
        """Lists the account's credits that are held because of unconfirmed outages or unmeasured time, and
        the credits that staff released despite unconfirmed outages."""
        with read_transaction(engine) as connection:
            return read_credit_reviews(connection, account, local_date(clock(), zone))

    return routes
