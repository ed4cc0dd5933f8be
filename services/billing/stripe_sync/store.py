"""Stores the sync's state, the SLA settings of products, and our copies of Stripe's subscriptions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from datetime import date
from typing import Any

from msgspec import json
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, Row, func, or_, select, update

from garant.client.billing.stripe_sync import ProductSla, StripeSync
from garant.time import SECOND
from services.billing.stripe_sync.history import History, find_first_change, list_phases
from services.billing.tables import ERASURES, stripe_products, stripe_subscriptions, stripe_sync
from shared.calendar import local_date
from shared.database import lock_name, upsert_all, write_transaction

_c = stripe_subscriptions.c
IS_PENDING = _c.pending_since >= date.min
"""The SQL criterion for a subscription with unapplied changes. Unlike IS NOT NULL, a range uses the index."""
IS_DUE = IS_PENDING & _c.problem.is_(None)
IS_MISSING = _c.history.contains('"is_missing":true', autoescape=True)


def read_sync(connection: Connection) -> Row[Any] | None:
    """Returns the row with the Stripe sync's state, or None if the sync is off."""
    return connection.execute(select(stripe_sync)).first()


def describe_sync(connection: Connection, now: int) -> StripeSync:
    if (sync := read_sync(connection)) is None:
        return StripeSync(state="off")
    problem = _c.problem
    pending: dict[Any, int] = dict(
        connection.execute(select(problem, func.count()).where(IS_PENDING).group_by(problem)).all()
    )
    is_applying = bool(pending.pop(None, 0)) and sync.is_following
    return StripeSync(
        state="following" if sync.is_following else "preview",
        is_busy=is_applying or sync.next_compare_at <= now,
        read_at=sync.read_at,
        compared_at=sync.compared_at,
        problem=sync.problem,
        unmapped=pending,
    )


@contextmanager
def sync_transaction(engine: Engine) -> Iterator[Connection]:
    """Opens a write transaction that holds the exclusive lock on the sync's tables."""
    with write_transaction(engine) as connection:
        lock_name(connection, "\0stripe")
        yield connection


def read_product_slas(connection: Connection) -> dict[str, ProductSla]:
    rows = connection.execute(select(stripe_products).where(stripe_products.c.sla.is_not(None)))
    return {row.product: ProductSla.model_validate_json(row.sla) for row in rows}


def count_subscribers(connection: Connection) -> Counter[str]:
    """The number of running subscriptions, by product."""
    running = map(decode_history, connection.scalars(select(_c.history).where(~_c.has_ended)))
    return Counter(id for one in running for id in {item.product for item in one.latest.items})


def decode_history(text: str) -> History:
    return json.decode(text, type=History)


def read_histories(connection: Connection, ids: Collection[str]) -> dict[str, History]:
    texts = connection.scalars(select(_c.history).where(_c.subscription.in_(ids)))
    return {one.id: one for one in map(decode_history, texts)}


def store_histories(connection: Connection, histories: Sequence[History], zone: str, now: int) -> None:
    """Saves our changed copies of Stripe's subscriptions, to be synced from the first date that differs."""
    query = select(stripe_subscriptions).where(_c.subscription.in_([one.id for one in histories]))
    stored, rows = {row.subscription: row for row in connection.execute(query)}, []
    erased = ERASURES.find(connection, {one.customer.get("email", "") for one in histories})
    for history in histories:
        # the address was erased in Garant, but Stripe still has it
        if (address := history.customer.get("email", "")) in erased:
            left = {
                field: text for field, text in history.customer.items() if text not in (address, address[:70])
            }
            history = replace(history, customer={"name": history.account[:70]} | left)
        since = date.min
        if row := stored.get(history.id):
            if (before := decode_history(row.history)) == history:
                continue
            changed_on = find_first_change(list_phases(before, zone), list_phases(history, zone))
            ended_on = local_date(before.ends_at * SECOND, zone) if before.ends_at else None
            since = min(filter(None, (changed_on, ended_on, row.pending_since, local_date(now, zone))))
        rows.append(
            {
                "subscription": history.id,
                "account": history.account,
                "history": json.encode(history).decode(),
                "has_ended": history.has_ended,
                "pending_since": since,
                "problem": None,
            }
        )
    upsert_all(connection, stripe_subscriptions, rows)


def review_all(connection: Connection, today: date) -> None:
    """Makes the sync compare all running subscriptions with their Stripe copies again, from `today` on. A
    subscription that already awaits syncing keeps its `pending_since`. Its problem is cleared for a retry."""
    open_ones = update(stripe_subscriptions).where(or_(~_c.has_ended, IS_PENDING))
    connection.execute(open_ones.values(pending_since=func.coalesce(_c.pending_since, today), problem=None))
