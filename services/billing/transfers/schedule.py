"""Schedules when billing next checks a transfer, that is, a credit sent to another billing system.

Checks run every 15 minutes, unless that system limits its reads. A correction, the subscription's end or
another change in billing makes a check due at once. It may still wait for a `quiet_period` to end.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from sqlalchemy import ColumnElement, Engine, Row, select, update

from garant.time import DAY, HOUR, MINUTE, Instant
from services.billing.tables import IS_NOT_USAGE, credit_transfers, subscription_events
from services.billing.transfers.connectors.connector import (
    Connector,
    CreditWaits,
    RationsReads,
    SystemFailed,
    SystemUnreachable,
    WatchesInvoices,
)
from shared.database import read_transaction, write_transaction
from shared.database.long_lists import MAX_IN_QUERY
from shared.database.queues import back_off

CHECK_EVERY_MS = 15 * MINUTE
"""How long after a transfer the other system is asked whether its invoice was issued."""
ASKED_FOR = Instant(1)
"""The `next_attempt_at` of a manual retry. It sorts first, and skips the wait of `quiet_period.py`."""
_LONGEST_WAIT_MS = 7 * DAY
"""Limits the wait for another system's invoice, which may be issued early, for example after an upgrade."""


def wait_for_invoice(due_at: Instant | None, now: Instant) -> int:
    """Returns the wait (ms) before checking again for an invoice that the other system should issue at
    `due_at`. Waits until `due_at`, or one day if it is None. For a late invoice, the wait equals the delay so
    far, which gives exponential backoff. A wait lasts at least an hour, and at most seven days."""
    return DAY if due_at is None else min(max(abs(due_at - now), HOUR), _LONGEST_WAIT_MS)


def wait_after_problem(transfer: Row[Any], now: Instant) -> int:
    """Returns the wait (ms) after a problem. It doubles while the problem lasts, up to a day."""
    if transfer.problem is None or transfer.checked_at is None:
        return CHECK_EVERY_MS
    return int(back_off(now - transfer.checked_at, CHECK_EVERY_MS, DAY))


def wake_transfers(engine: Engine, connector: Connector, now: Instant) -> None:
    """Ends the wait of a transfer early if its subscription has changed since the last check, or its customer
    has a new invoice. Also ends long waits left over from an earlier connector that limited its reads."""
    c, event = credit_transfers.c, subscription_events.c
    changed = select(event.sequence).where(
        event.subscription == c.subscription, event.recorded_at >= c.checked_at, IS_NOT_USAGE
    )
    with read_transaction(engine) as connection:
        asleep = select(c.number).where(c.next_attempt_at > now + CHECK_EVERY_MS)
        if isinstance(connector, RationsReads):
            asleep = asleep.where(changed.exists())
        numbers = connection.scalars(asleep).all()
    for start in range(0, len(numbers), MAX_IN_QUERY):
        update_transfers(engine, c.number.in_(numbers[start : start + MAX_IN_QUERY]), next_attempt_at=now)
    if not isinstance(connector, WatchesInvoices):
        return
    with read_transaction(engine) as connection:
        accounts = connection.scalars(
            select(c.account).where(c.next_attempt_at.is_not(None)).distinct()
        ).all()
    with suppress(CreditWaits, SystemFailed, SystemUnreachable):  # the scheduled attempt reports it
        for account in connector.list_changed(accounts) if accounts else ():
            update_transfers(engine, c.account == account, next_attempt_at=now)


def retry_transfers(engine: Engine, now: Instant, credit: str | None = None) -> int:
    """Schedules a retry of `credit`'s open transfer, or of all failing ones if None. Returns how many."""
    c = credit_transfers.c
    chosen = c.problem.is_not(None) if credit is None else c.credit == credit
    return update_transfers(engine, chosen, next_attempt_at=now)


def update_transfers(engine: Engine, *criteria: ColumnElement[bool], **values: object) -> int:
    """Changes the transfers that meet the criteria and are not closed yet. Returns how many."""
    is_open = credit_transfers.c.next_attempt_at.is_not(None)
    with write_transaction(engine) as connection:
        return connection.execute(update(credit_transfers).where(is_open, *criteria).values(values)).rowcount
