"""Reads what an import's rows are compared with, and stores what the import said for the next comparison.

Values and email addresses are stored only as keyed digests, so an erasure has no copy to remove.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from datetime import date
from functools import cache

from sqlalchemy import Connection, select

from services.billing.imports.cells import Key, Stored, name_owners
from services.billing.imports.three_way import LastImport
from services.billing.subscriptions.products import read_products
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import (
    FORGOTTEN_CUSTOMERS,
    customers,
    hash_keys,
    import_holds,
    invoice_starts,
    last_imports,
    stripe_subscriptions,
    subscription_events,
)
from shared.database import upsert_all
from shared.database.address_hashes import load_hasher
from shared.database.long_lists import select_in
from shared.requests.billing.imports import ImportRow

_DIGEST_LENGTH = 16


def read_stored(connection: Connection, rows: Sequence[ImportRow]) -> dict[str, Stored]:
    """Returns what billing has for each row, by subscription."""
    ids = [row.subscription for row in rows]
    known, products = read_subscriptions(connection, ids), read_products(connection, ids)
    accounts = {row.subscription: row.account or "" for row in rows}
    accounts |= {id: one.started.account for id, one in known.items()}
    start, event, hold, c = invoice_starts.c, subscription_events.c, import_holds.c, customers.c
    starts = select(start.subscription, start.invoice_from).where(start.subscription.in_(ids))
    invoice_from: dict[str, date | None] = dict(connection.execute(starts.order_by(start.sequence)).all())
    of_accounts = select(c.account, c.details).where(c.account.in_(set(accounts.values())))
    details = {account: json.loads(text) for account, text in connection.execute(of_accounts)}
    forgotten = FORGOTTEN_CUSTOMERS.find(connection, set(accounts.values()) - details.keys())
    ends = select(event.subscription).where(event.event.contains('"SubscriptionCancelled"'))
    cancelled = set(connection.scalars(ends.where(event.subscription.in_(ids))))
    # A hold is the only trace that the imports of earlier releases have left. Stripe's sync leaves one too.
    from_stripe = select(stripe_subscriptions).where(stripe_subscriptions.c.subscription == hold.subscription)
    held = select(hold.subscription).where(hold.subscription.in_(ids), ~from_stripe.exists())
    imported = set(connection.scalars(held))
    return {
        id: Stored(
            account,
            known.get(id),
            details.get(account, {}),
            products.get(id, ""),
            invoice_from.get(id),
            is_restored=id in invoice_from and invoice_from[id] is None,
            was_imported=id in imported,
            was_cancelled=id in cancelled,
            was_forgotten=account in forgotten,
        )
        for id, account in accounts.items()
    }


class LastImports:
    """What the last imports said of some subscriptions and their accounts."""

    def __init__(self, connection: Connection, stored: Mapping[str, Stored]) -> None:
        owners = {owner for id, one in stored.items() for owner in name_owners(id, one.account)}
        rows = select_in(connection, select(last_imports), last_imports.c.owner, owners)
        self._cells = defaultdict[str, dict[str, list[str | None]]](dict)
        self._cells.update((row.owner, json.loads(row.cells)) for row in rows)
        self._hash: Callable[[str], str] = cache(load_hasher(connection, hash_keys))
        self._changed = set[str]()

    def digest(self, key: Key, value: str) -> str:
        # The hash ignores case, which must not hide a corrected name.
        return self._hash(f"{key.owner} {key.field} {value.encode().hex()}")[:_DIGEST_LENGTH]

    def get(self, key: Key) -> LastImport | None:
        found = self._cells[key.owner].get(self._name(key))
        return None if found is None else LastImport(*found)

    def remember(self, cells: Mapping[Key, LastImport]) -> None:
        for key, cell in cells.items():
            if cell != self.get(key):
                self._cells[key.owner][self._name(key)] = list(cell)
                self._changed.add(key.owner)

    def store(self, connection: Connection) -> None:
        """Stores what has been remembered. The caller must have locked the owners before they were read."""
        rows = [{"owner": owner, "cells": json.dumps(self._cells[owner])} for owner in sorted(self._changed)]
        upsert_all(connection, last_imports, rows)

    def _name(self, key: Key) -> str:
        return self.digest(key, key.address) if key.address else key.field
