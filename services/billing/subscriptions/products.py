"""The product names by which customers know their subscriptions. No event contains these names."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from sqlalchemy import Connection, select

from services.billing.tables import product_names
from shared.database import upsert_all
from shared.database.long_lists import MAX_IN_QUERY


def read_products(connection: Connection, subscriptions: Iterable[str]) -> dict[str, str]:
    """The product names of those `subscriptions` that have one, by id."""
    ids, c, names = list(subscriptions), product_names.c, dict[str, str]()
    for start in range(0, len(ids), MAX_IN_QUERY):
        among = c.subscription.in_(ids[start : start + MAX_IN_QUERY])
        names.update(
            connection.execute(select(c.subscription, c.product).where(among, c.product != "")).all()
        )
    return names


def read_product(connection: Connection, subscription: str) -> str:
    """The product name of a subscription, or "" if it has none."""
    return read_products(connection, [subscription]).get(subscription, "")


def store_products(connection: Connection, names: Mapping[str, str]) -> None:
    """Stores product names, given by the subscription's id. An empty name removes the stored one."""
    rows = [{"subscription": id, "product": name} for id, name in names.items()]
    upsert_all(connection, product_names, rows)
