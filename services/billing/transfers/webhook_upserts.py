"""Decides whether the webhook upserts its lines (see `connectors/upserting.py`).

It does by default, unless it may have been called without upserts. Such a webhook's receiver may issue credit
notes unasked, and would pay twice if billing began to ask for them.
"""

from __future__ import annotations

from sqlalchemy import Connection, Engine, delete, exists, select

from services.billing.tables import counters, credit_transfers, restores
from services.billing.transfers.store import MAY_BE_AT_WEBHOOK, NO_CONNECTOR
from shared.database import insert_missing, write_transaction
from shared.database.outbox_restore import read_counter

_UPSERTS = "webhook.upserts"
"""The name of a row in `counters` that exists while the webhook upserts, or would if it were switched on."""


def read_webhook_upserts(connection: Connection) -> bool:
    """Returns the last result of `decide_webhook_upserts`, or False if the database has none."""
    return bool(read_counter(connection, counters, _UPSERTS))


def decide_webhook_upserts(engine: Engine, invoiced_by: str, setting: bool | None) -> bool:
    """Stores and returns whether the webhook upserts. `setting` is GARANT_BILLING_WEBHOOK_UPSERTS, and wins
    unless it is None. Call this after a restore has recreated the lost transfers."""
    c, upserts, may_be_sent = credit_transfers.c, setting, MAY_BE_AT_WEBHOOK
    if invoiced_by == "webhook":
        # A dump may be from between a transfer's planning and its call. A call leaves no event, so such a
        # restore goes unnoticed unless something else was lost, such as the transfer's settlement.
        may_be_sent |= (c.system == NO_CONNECTOR) & (
            c.next_attempt_at.is_not(None) | exists(select(restores))
        )
    with write_transaction(engine) as connection:
        if upserts is None:
            was_called = select(c.number).where(may_be_sent).exists()
            upserts = read_webhook_upserts(connection) or not connection.scalar(select(was_called))
        if upserts:
            insert_missing(connection, counters, [{"name": _UPSERTS, "last": 1}])
        else:
            connection.execute(delete(counters).filter_by(name=_UPSERTS))
    return upserts
