"""Stores the rows of an import in the caller's transaction. So the invoice run never sees a subscription
without its address, its `invoice_from` or its hold."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import Any

from sqlalchemy import Connection, Table, insert, update

from services.billing.customers import put_customers
from services.billing.imports.messages import ImportRow
from services.billing.imports.plan_rows import ImportPlan, plan_import
from services.billing.tables import (
    EVENT_OUTBOX,
    counters,
    import_holds,
    invoice_starts,
    outbox,
    subscription_events,
    subscriptions,
)
from shared.codec import encode
from shared.database import Clock, lock_name, next_number
from shared.events import SubscriptionEvent


def import_rows(connection: Connection, rows: Sequence[ImportRow], today: date, clock: Clock) -> ImportPlan:
    """Stores the rows that are not refused, without their contacts. Returns what was done."""
    for id in sorted(row.subscription for row in rows):  # in one order, so that two imports cannot deadlock
        lock_name(connection, id)
    plan = plan_import(connection, rows, today)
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
    _insert_all(connection, subscriptions, ids)
    _insert_all(connection, import_holds, holds)
    _insert_all(connection, invoice_starts, starts)
    _add_to_outbox(connection, [event for one in plan.rows for event in one.events], clock)
    put_customers(connection, plan.customers, clock)
    return plan


def _add_to_outbox(connection: Connection, events: Sequence[SubscriptionEvent], clock: Clock) -> None:
    """Like `EventOutbox.add`, with four statements for all events."""
    if not events:
        return
    first = next_number(connection, EVENT_OUTBOX.topic.name)
    counter = update(counters).where(counters.c.name == EVENT_OUTBOX.topic.name)
    connection.execute(counter.values(last=first + len(events) - 1))
    rows = [
        {
            "sequence": number,
            "subscription": one.subscription,
            "recorded_at": clock(),
            "event": encode(one).decode(),
        }
        for number, one in enumerate(events, first)
    ]
    _insert_all(connection, subscription_events, rows)
    _insert_all(connection, outbox, [{"sequence": row["sequence"]} for row in rows])


def _insert_all(connection: Connection, table: Table, rows: Sequence[dict[str, Any]]) -> None:
    if rows:
        connection.execute(insert(table), rows)
