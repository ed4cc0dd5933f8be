"""Stores and reads the records that staff have settled open items."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, Engine, Row, select, update

from garant.errors import Conflict, InvalidRequest, NotFound
from garant.money import format_amount, parse_amount
from services.billing.credits.search import credit_subscription
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.store import with_chosen_issuer
from services.billing.invoices.store import lock_invoices
from services.billing.open_items.items import read_open_items
from services.billing.tables import item_settlements, subscriptions, values_of
from shared.database import Clock, insert_all, lock_name, lock_names, write_transaction
from shared.requests.billing.invoices import SettleOpenItems

_record = item_settlements.c


def settle_items(
    engine: Engine, request: SettleOpenItems, rules: InvoicingRules, clock: Clock
) -> Sequence[Row[Any]]:
    """Records that the items in `request` are settled, and returns the records. A repeated request changes
    nothing. Raises Conflict if an item is not open with its given amount, or if the key was used for another
    request. Raises InvalidRequest for an item that must be settled in another way."""
    seen = {id: parse_amount(amount) for id, amount in request.items.items()}
    of_request = select(item_settlements).filter_by(request_key=request.key).order_by(_record.number)
    owners = sorted(set(map(credit_subscription, seen)))
    with write_transaction(engine) as connection:
        lock_names(connection, owners)
        lock_invoices(connection)
        if earlier := connection.execute(of_request).all():
            if {one.item: one.amount for one in earlier} != seen or earlier[0].outcome != request.outcome:
                raise Conflict(f"{request.key!r} was already used for a different request; choose a new key")
            return earlier
        found = read_open_items(connection, with_chosen_issuer(connection, rules), owners)
        items = {one.item: one for some in found.values() for one in some}
        for id, amount in seen.items():
            if id not in items:
                raise Conflict(f"{id} is not open; somebody may have settled it already")
            if items[id].amount != amount:
                raise Conflict(f"{id} is {format_amount(items[id].amount)} by now; look at it again")
            if items[id].kind == "credit":
                raise InvalidRequest(
                    f"{id} is a credit; settle it on its page, or with `garant credit settle`"
                )
            if items[id].kind == "invoice-after-end" and request.outcome == "done":
                raise InvalidRequest(
                    f"void {items[id].document}, or waive the item if the invoice is to stand"
                )
        signed = request.model_dump(include={"outcome", "reason", "author"})
        signed |= {"request_key": request.key, "recorded_at": clock()}
        insert_all(
            connection, item_settlements, [values_of(items[id], item_settlements) | signed for id in seen]
        )
        return connection.execute(of_request).all()


def undo_item_settlement(engine: Engine, number: int, author: str, clock: Clock) -> Row[Any]:
    """Takes the record `number` back, unless it is undone already, and returns it. Raises NotFound."""
    with write_transaction(engine) as connection:
        if (owner := connection.scalar(select(_record.subscription).filter_by(number=number))) is None:
            raise NotFound(f"no settlement of an item has the number {number}")
        lock_name(connection, owner)
        standing = update(item_settlements).filter_by(number=number, undone_at=None)
        connection.execute(standing.values(undone_by=author, undone_at=clock()))
        return connection.execute(select(item_settlements).filter_by(number=number)).one()


def list_item_settlements(
    connection: Connection, account: str | None, before: int, limit: int
) -> Sequence[Row[Any]]:
    """Returns up to `limit` records, newest first. `before` is the last number of the previous page, or 0."""
    query = select(item_settlements).order_by(_record.number.desc()).limit(limit)
    if account is not None:
        query = query.join(subscriptions).where(subscriptions.c.account == account)
    return connection.execute(query.where(_record.number < before) if before else query).all()
