"""Updates the gauges that come from the database."""

from __future__ import annotations

from collections import Counter

from sqlalchemy import Connection, Engine, func, select

from services.billing import metrics
from services.billing.credit_transfers import count_problems
from services.billing.held_credits import list_held_credits
from services.billing.quarantine import list_quarantined
from services.billing.settlements import list_unsettled
from services.billing.tables import CREDIT_OUTBOX, EVENT_OUTBOX, ledger_entries
from services.billing.undelivered_invoices import list_undelivered
from shared.database import read_transaction
from shared.time import Instant, seconds_since


def update_ledger_gauges(connection: Connection, now: Instant, *, credits_only: bool = False) -> None:
    """Updates the gauges of credits; reads the whole ledger."""
    quarantined = list_quarantined(connection)
    metrics.QUARANTINED.set(len(quarantined))
    oldest = min((one.first_seen_at for one in quarantined), default=None)
    metrics.QUARANTINE_OLDEST.set(seconds_since(oldest, now))
    held = list_held_credits(connection)
    metrics.HELD.set(len(held))
    metrics.HELD_OLDEST.set(seconds_since(min((one.held_at for one in held), default=None), now))
    held_amounts = Counter[str]()
    for one in held:
        held_amounts[one.currency] += one.amount
    metrics.HELD_AMOUNT.clear()
    for currency, amount in held_amounts.items():
        metrics.HELD_AMOUNT.labels(currency).set(amount)
    unsettled = list_unsettled(connection, credits_only=credits_only)
    metrics.UNSETTLED.set(sum(len(one.credits) + len(one.invoices_after_end) for one in unsettled))
    metrics.TRANSFER_PROBLEMS.set(count_problems(connection))
    metrics.INVOICES_UNDELIVERED.set(len(list_undelivered(connection)))
    _update_granted_gauges(connection)


def _update_granted_gauges(connection: Connection) -> None:
    c = ledger_entries.c
    granted = (
        select(c.currency, c.subscription, c.credit, func.sum(c.amount).label("amount"))
        .where(c.kind == "credit")
        .group_by(c.currency, c.subscription, c.credit)
        .having(func.sum(c.amount) != 0)
        .subquery()
    )
    by_currency = select(granted.c.currency, func.count(), func.sum(granted.c.amount))
    for currency, number, amount in connection.execute(by_currency.group_by(granted.c.currency)):
        metrics.GRANTED.labels(currency).set(number)
        metrics.GRANTED_AMOUNT.labels(currency).set(amount)


def update_outbox_gauges(engine: Engine, now: Instant) -> None:
    """Updates the gauges of the event outboxes."""
    with read_transaction(engine) as connection:
        unsent = [outbox.count_unsent(connection) for outbox in (EVENT_OUTBOX, CREDIT_OUTBOX)]
    metrics.UNSENT.set(sum(number for number, _ in unsent))
    oldest = min((oldest for _, oldest in unsent if oldest is not None), default=None)
    metrics.OUTBOX_OLDEST.set(seconds_since(oldest, now))
