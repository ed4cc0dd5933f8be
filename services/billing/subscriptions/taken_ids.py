"""Whether the id for a new account or subscription is taken, also by one that differs only in case: people
would mistake one for the other."""

from __future__ import annotations

from fastapi import APIRouter
from pydantic import BaseModel, Field
from sqlalchemy import Engine, func, select, union

from services.billing.api_responses import DependentResponse
from services.billing.tables import customers, subscriptions
from shared.database import read_transaction
from shared.web.api import AnyId


class TakenIdsResponse(BaseModel):
    accounts: list[str] = Field(description="Those that have a subscription or billing details")
    subscriptions: list[DependentResponse]


def taken_id_routes(engine: Engine) -> APIRouter:
    """The routes."""
    routes = APIRouter(tags=["subscriptions"])

    @routes.get("/taken-ids")
    def taken_ids(account: AnyId | None = None, subscription: AnyId | None = None) -> TakenIdsResponse:
        """Lists the accounts and subscriptions that have these ids, in whatever case."""
        account, subscription = (account or "").lower(), (subscription or "").lower()
        columns = (subscriptions.c.account, customers.c.account)
        accounts = union(*(select(one).where(func.lower(one) == account) for one in columns))
        same = select(subscriptions).where(func.lower(subscriptions.c.subscription) == subscription)
        with read_transaction(engine) as connection:
            return TakenIdsResponse(
                accounts=sorted(connection.execute(accounts).scalars()),
                subscriptions=[DependentResponse(**row) for row in connection.execute(same).mappings()],
            )

    return routes
