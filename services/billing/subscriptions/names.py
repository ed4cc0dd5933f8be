"""Finds and names subscriptions as people know them: by their customers."""

from __future__ import annotations

import json
from datetime import date

from sqlalchemy import Connection, exists, func, select

from garant.client.billing.subscriptions import SubscriptionName
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import customers, product_names, subscriptions
from shared.database.text_search import contains_text


def find_names(connection: Connection, search: str, ids: list[str], today: date) -> list[SubscriptionName]:
    """Returns up to 100 subscriptions that match every word of `search`, limited to `ids` if any are given.
    So that exact matches make the cut, an id equal to `search` sorts first, then the shortest names."""
    c, other = subscriptions.c, subscriptions.alias().c
    name = func.coalesce(customers.c.name, c.account).label("customer")
    product = func.coalesce(product_names.c.product, "").label("product")
    siblings = exists().where(other.account == c.account, other.subscription != c.subscription)
    sold = product_names.alias()
    products = select(sold.c.product).where(sold.c.subscription == other.subscription).correlate_except(sold)
    twins = siblings.where(func.coalesce(products.scalar_subquery(), "") == product)
    details = customers.c.details
    text = name + " " + product + " " + c.account + " " + c.subscription
    query = (
        select(
            c.subscription, name, product, siblings.label("has_siblings"), twins.label("has_twin"), details
        )
        .outerjoin(customers, customers.c.account == c.account)
        .outerjoin(product_names, product_names.c.subscription == c.subscription)
        .where(*(contains_text(word, text) for word in search.split()[:20]))
        .order_by(c.subscription != search, func.length(name) if search else name, c.subscription)
    )
    rows = connection.execute((query.where(c.subscription.in_(ids)) if ids else query).limit(100)).all()
    among = select(customers.c.name).where(customers.c.name.in_({row.customer for row in rows}))
    shared_names = set(connection.scalars(among.group_by(customers.c.name).having(func.count() > 1)))
    found = read_subscriptions(connection, [row.subscription for row in rows])
    return [
        SubscriptionName(
            **{field: value for field, value in row._asdict().items() if field != "details"},
            town=json.loads(row.details).get("town", "")
            if row.details and row.customer in shared_names
            else None,
            plan=one.plan_on(max(today, one.started.starts_on)),
            ends_on=one.ends_on,
        )
        for row in rows
        if (one := found.get(row.subscription))
    ]
