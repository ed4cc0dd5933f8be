"""Stores the rows of an import in the caller's transaction. The invoice run therefore sees a new subscription
only together with its address, its `invoice_from` date and any hold on its past billing periods."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date

from sqlalchemy import Connection, select

from services.billing.customers.store import put_customers
from services.billing.imports.plan_rows import ImportPlan, plan_import
from services.billing.subscriptions.products import store_products
from services.billing.subscriptions.store import hold_entered_again
from services.billing.tables import EVENT_OUTBOX, import_holds, invoice_starts, subscriptions
from shared.database import Clock, insert_all, lock_names
from shared.requests.billing.imports import ImportRow


def import_rows(
    connection: Connection, rows: Sequence[ImportRow], today: date, clock: Clock, partitions: int = 1
) -> ImportPlan:
    """Stores an import's valid rows, and returns the changes that were made. The rows' contacts are not
    stored here. `partitions` is the number of partitions of the topic subscription.events."""
    lock_rows(connection, rows)
    plan = plan_import(connection, rows, today)
    store_import(connection, plan, today, clock, partitions)
    return plan


def lock_rows(connection: Connection, rows: Sequence[ImportRow]) -> None:
    """Locks the rows' subscriptions and accounts. Two imports may name different subscriptions of an account,
    and still both change its billing details."""
    ids, c = [row.subscription for row in rows], subscriptions.c
    known = dict(connection.execute(select(c.subscription, c.account).where(c.subscription.in_(ids))).all())
    accounts = (known.get(row.subscription, row.account or "") for row in rows)
    lock_names(connection, [*ids, *(f"account {account}" for account in accounts)])


def store_import(
    connection: Connection, plan: ImportPlan, today: date, clock: Clock, partitions: int
) -> None:
    """Stores an import's changes. The caller must have locked the subscriptions before making `plan`."""
    new = [one for one in plan.rows if one.result.is_new]
    ids = [{"subscription": one.subscription.id, "account": one.result.account} for one in new]
    holds = [
        {"subscription": one.subscription.id, "imported_on": today}
        for one in new
        if one.invoice_from is None and one.subscription.started.starts_on <= today
    ]
    starts = [
        {"subscription": one.subscription.id, "invoice_from": one.invoice_from, "set_at": clock()}
        for one in plan.rows
        if one.invoice_from is not None
    ]
    insert_all(connection, subscriptions, ids)
    insert_all(connection, import_holds, holds)
    insert_all(connection, invoice_starts, starts)
    # A row without `invoice_from` gets the import's hold, so staff decide on its past periods anyway.
    dated = ((one.subscription, one.invoice_from) for one in new if one.invoice_from)
    hold_entered_again(connection, dated, clock())
    changes = ((one.subscription.id, change) for one in plan.rows for change in one.result.changes)
    store_products(connection, {id: change.after for id, change in changes if change.column == "product"})
    events = [(event, {"subscription": event.subscription}) for one in plan.rows for event in one.events]
    EVENT_OUTBOX.add_all(connection, events, clock, partitions=partitions)
    put_customers(connection, plan.customers, clock)
    if plan.last_imports is not None:
        plan.last_imports.store(connection)
