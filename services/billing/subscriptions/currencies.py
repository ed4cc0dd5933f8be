"""Derives an installation's currency from its subscriptions and the seller's bank accounts."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from msgspec import json
from sqlalchemy import Connection, select

from services.billing.customers.parties import InvoiceBlocked, InvoicingRules
from services.billing.customers.seller.store import current_seller
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import BRANDS, subscription_events


def list_account_currencies(connection: Connection, rules: InvoicingRules) -> list[str]:
    """The currencies of the seller's bank accounts, in order. The list is empty without a valid seller."""
    try:
        seller = current_seller(connection, rules)
    except InvoiceBlocked:
        return []
    return list(seller.accounts) if seller else []


def read_sold_currencies(connection: Connection) -> set[str]:
    """Returns the currencies of all subscriptions. It reads only the events that start a subscription,
    because no other event names a currency."""
    event = subscription_events.c.event
    found = connection.scalars(select(event).where(event.contains("SubscriptionStarted"))).all()
    return {
        one["currency"] for one in map(json.decode, found) if one["type"].startswith("SubscriptionStarted")
    }


def choose_currency(of_subscriptions: Collection[str], of_accounts: Sequence[str]) -> str | None:
    """Returns the installation's only currency, or None if it has several or none. The subscriptions and the
    first bank account count. The other bank accounts count only while there are no subscriptions."""
    candidates = {*of_subscriptions, *(of_accounts[:1] if of_subscriptions else of_accounts)}
    return candidates.pop() if len(candidates) == 1 else None


def find_default_currencies(
    connection: Connection, rules: InvoicingRules, ids: Sequence[str]
) -> dict[str, str]:
    """Returns the currency for each subscription in `ids`, for a request that names no currency.

    An existing subscription keeps its currency. A new one gets the vendor's configured currency, or else the
    only currency of the seller's bank accounts, or else CHF. Other subscriptions' currencies are ignored,
    because API clients rely on the default of CHF.
    """
    accounts, known = list_account_currencies(connection, rules), read_subscriptions(connection, ids)
    default = BRANDS.read(connection).currency or choose_currency((), accounts) or "CHF"
    return {id: known[id].started.currency if id in known else default for id in ids}
