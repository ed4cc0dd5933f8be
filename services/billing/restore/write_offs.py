"""Recreates the write-offs lost in a database restore. They have no events, so each is dated when due."""

from __future__ import annotations

from datetime import timedelta

from sqlalchemy import Engine, func, select

from garant.time import Instant
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.write_offs import list_to_write_off, write_off_credits
from services.billing.restore.history import list_restores
from services.billing.subscriptions.store import read_subscription
from services.billing.tables import (
    Among,
    claims,
    credit_events,
    ledger_entries,
    releases,
    subscription_events,
    unbooked_events,
)
from shared.calendar import day_start, local_date
from shared.clock import fixed_clock
from shared.database import read_transaction

_CHANGED_AT = (
    ledger_entries.c.booked_at,
    subscription_events.c.recorded_at,
    claims.c.recorded_at,
    releases.c.released_at,
)


def restore_write_offs(engine: Engine, rules: InvoicingRules, until: int, among: Among = None) -> None:
    """Recreates the write-offs that a restore lost and that were due by `until` (ms). A write-off is due when
    the subscription ends or last changes, whichever is later. A subscription is skipped while any of its
    events from before that time are still unbooked."""
    due, wait = {}, timedelta(days=rules.final_invoice_after_days if rules.credits_only else 0)
    with read_transaction(engine) as connection:
        for id in list_to_write_off(connection, rules, local_date(until, rules.zone), among):
            unbooked = select(func.min(credit_events.c.recorded_at)).select_from(
                unbooked_events.join(credit_events)
            )
            limit = min(
                connection.scalar(unbooked.where(unbooked_events.c.subscription == id)) or until, until
            )
            latest = (select(func.max(at)).where(at.table.c.subscription == id) for at in _CHANGED_AT)
            times = [connection.scalar(query) or 0 for query in latest]
            # The dump already has the write-offs that were due before it.
            times.append(max(list_restores(connection), default=(0, 0))[1])
            ends_on = read_subscription(connection, id).ends_on
            if ends_on and (over_at := day_start(ends_on + wait, rules.zone)) <= until:
                times.append(over_at)
            if max(times) <= limit:
                due[id] = Instant(max(times))
    for id, at in due.items():
        write_off_credits(engine, [id], rules, fixed_clock(at))
