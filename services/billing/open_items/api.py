"""The routes that list open items, and record that they were settled."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any

from fastapi import APIRouter, Path, Query, Response
from sqlalchemy import Engine, Row

from garant.client.billing.open_items import ItemSettlement, OpenItem
from services.billing.customers.parties import InvoicingRules
from services.billing.open_items.items import Item, list_open_items
from services.billing.open_items.store import list_item_settlements, settle_items, undo_item_settlement
from services.billing.transfers.connectors.connector import Connector
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.invoices import (
    ItemSettlementQuery,
    OpenItemQuery,
    SettleOpenItems,
    UndoItemSettlement,
)
from shared.web.paging import PAGED, CutPage


def open_item_routes(
    engine: Engine, rules: InvoicingRules, clock: Clock, connector: Connector | None
) -> APIRouter:
    routes = APIRouter(tags=["open items"])

    @routes.get("/open-items", responses=PAGED, response_model=list[OpenItem])
    def open_items(
        page: Annotated[OpenItemQuery, Query()], cut: CutPage, response: Response
    ) -> Sequence[Item]:
        """Lists the amounts that staff must settle by hand. The header `Garant-Total` says how many there are
        on all pages."""
        with read_transaction(engine) as connection:
            items = list_open_items(connection, rules, local_date(clock(), rules.zone), connector)
        items = [one for one in items if page.account in (None, one.account)]
        response.headers["Garant-Total"] = str(len(items))
        return cut([one for one in items if one.item > page.after], page, lambda one: one.item)

    @routes.post("/item-settlements", response_model=list[ItemSettlement])
    def settle(body: SettleOpenItems) -> Sequence[Row[Any]]:
        """Records that open items were refunded, charged or waived. Repeating the request changes nothing."""
        return settle_items(engine, body, rules, clock)

    @routes.get("/item-settlements", responses=PAGED, response_model=list[ItemSettlement])
    def settlements(page: Annotated[ItemSettlementQuery, Query()], cut: CutPage) -> Sequence[Row[Any]]:
        """Lists the records of settled items, newest first."""
        with read_transaction(engine) as connection:
            found = list_item_settlements(connection, page.account, page.after, page.limit + 1)
        return cut(found, page, lambda one: one.number)

    @routes.post("/item-settlements/{number}/undo", response_model=ItemSettlement)
    def undo(number: Annotated[int, Path(ge=1, lt=2**63)], body: UndoItemSettlement) -> Row[Any]:
        """Takes back the record that an item was settled. Repeating the request changes nothing."""
        return undo_item_settlement(engine, number, body.author, clock)

    return routes
