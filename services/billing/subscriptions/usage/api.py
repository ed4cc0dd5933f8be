"""The routes that enter and list monthly usage fees, and that find the months whose fee is missing."""

from __future__ import annotations

from datetime import date
from typing import Annotated, Any

from fastapi import APIRouter, Query
from sqlalchemy import Engine, select, tuple_

from garant.client.billing.usage import EnteredUsage, UsageFee, UsageMonth
from services.billing.subscriptions.usage.missing import list_missing_usage
from services.billing.subscriptions.usage.store import enter_usage
from services.billing.tables import subscriptions, usage_fees
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.subscriptions import EnterUsage, UsageQuery
from shared.web.paging import PAGED, CutPage


def usage_routes(engine: Engine, zone: str, clock: Clock, partitions: int) -> APIRouter:
    routes, fee, known = APIRouter(tags=["subscriptions"]), usage_fees.c, subscriptions.c

    @routes.post("/usage", response_model=EnteredUsage)
    def enter(body: EnterUsage) -> dict[str, Any]:
        """Sets monthly usage fees. Either all rows are stored, or none. A new amount replaces the earlier one
        and revises the credits, and a repeated amount changes nothing. Garant's own invoices do not charge
        usage."""
        return {"rows": enter_usage(engine, body, local_date(clock(), zone), clock, partitions)}

    @routes.get("/usage", responses=PAGED, response_model=list[UsageFee])
    def list_fees(page: Annotated[UsageQuery, Query()], cut: CutPage) -> Any:
        """Lists the usage fees that apply, by subscription and month."""
        order = fee.subscription, fee.month
        query = (
            select(usage_fees, known.account).where(known.subscription == fee.subscription).order_by(*order)
        )
        if page.account is not None:
            query = query.where(known.account == page.account)
        if page.after:
            month, _, id = page.after.partition("/")
            query = query.where(tuple_(*order) > (id, date.fromisoformat(f"{month}-01")))
        with read_transaction(engine) as connection:
            rows = connection.execute(query.limit(page.limit + 1))
            fees = [row._asdict() | {"month": f"{row.month:%Y-%m}"} for row in rows]
        return cut(fees, page, "{month}/{subscription}".format_map)

    @routes.get("/missing-usage")
    def list_missing() -> list[UsageMonth]:
        """Lists past months whose usage fee is missing, if their period missed the uptime promise or earned a
        credit. A fee is expected from the period of a subscription's first usage on. Once any usage fee has
        been entered in Garant, a fee is also expected for each month with a price of 0."""
        with read_transaction(engine) as connection:
            return list_missing_usage(connection, local_date(clock(), zone))

    return routes
