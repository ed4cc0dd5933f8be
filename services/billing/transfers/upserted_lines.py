"""Transfers credits to a billing system that can overwrite invoice lines (see `connectors/upserting.py`)."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain, count
from typing import Any

from sqlalchemy import Connection, Engine, Row, insert, select, update

from garant.time import DAY, Instant
from services.billing.credits.balances import CreditBalance
from services.billing.tables import credit_transfers, ledger_entries
from services.billing.transfers.schedule import CHECK_EVERY_MS
from shared.database import read_transaction

_REMOVE_WITHIN_MS = 31 * DAY
"""How long after closing a transfer billing still tries to remove its invoice line from the other system.
Without a limit, turning on upserts for a webhook would cause a call for every line of past years."""
_transfer = credit_transfers.c


def open_line(connection: Connection, balance: CreditBalance, now: Instant, **values: object) -> None:
    """Schedules sending the credit's invoice line now, and sets `values` in the row of its transfer.

    The other system identifies a line by its reference. So the latest unsettled reference is reused, and the
    credit never gets a second line after a hold, a drop to zero or a restore. If no reference is unsettled, a
    new transfer gets the first unused reference of `CREDIT#1`, `CREDIT#1.2` and so on.
    """
    of_credit = {name: getattr(balance, name) for name in ("account", "subscription", "credit", "currency")}
    stored = connection.execute(select(credit_transfers).filter_by(**of_credit).order_by("number")).all()
    used = {row.reference for row in stored if row.document}
    used.update(connection.scalars(select(ledger_entries.c.settlement_key).filter_by(**of_credit)))
    new = (f"{balance.credit}#1" + (f".{number}" if number > 1 else "") for number in count(1))
    reference = next(
        one for one in chain((row.reference for row in reversed(stored)), new) if one not in used
    )
    # A payout may have used the reference of the open transfer.
    is_open = _transfer.next_attempt_at.is_not(None)
    others = update(credit_transfers).filter_by(**of_credit).where(is_open, _transfer.reference != reference)
    connection.execute(others.values(next_attempt_at=None, problem=None, changed_at=now))
    values |= {"next_attempt_at": now, "changed_at": now}
    if any(row.reference == reference for row in stored):
        connection.execute(update(credit_transfers).filter_by(reference=reference).values(values))
    else:
        connection.execute(insert(credit_transfers).values(reference=reference, **of_credit, **values))


def list_to_remove(engine: Engine, system: str | None, now: Instant) -> Sequence[Row[Any]]:
    """Returns the closed transfers whose invoice lines may still have to be removed from the billing system
    `system`. After a failed removal, a transfer is left out for a while."""
    c = _transfer
    is_there = (c.written > 0) | c.unanswered.is_not(None)
    is_due = c.checked_at.is_(None) | (c.checked_at <= c.changed_at) | (c.checked_at <= now - CHECK_EVERY_MS)
    query = select(credit_transfers).filter_by(system=system, next_attempt_at=None)
    with read_transaction(engine) as connection:
        return connection.execute(query.where(is_there, is_due, c.changed_at > now - _REMOVE_WITHIN_MS)).all()
