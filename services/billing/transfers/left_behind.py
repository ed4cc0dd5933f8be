"""After a switch of billing systems, keeps a credit that the old system may deduct from the new system."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Engine, Row, func, select

from garant.client.billing.transfers import LEFT_BEHIND
from services.billing.tables import credit_transfers
from services.billing.transfers.schedule import CHECK_EVERY_MS, update_transfers
from services.billing.transfers.store import NO_CONNECTOR
from shared.database import read_transaction

_transfer = credit_transfers.c
IS_LEFT_BEHIND = func.coalesce(_transfer.problem, "").startswith(LEFT_BEHIND)
"""The SQL criterion for a transfer whose problem says that an earlier system may still deduct it."""


def wait_if_left_behind(engine: Engine, transfer: Row[Any], system: str | None, now: int) -> bool:
    """Gives the transfer a problem and returns True if it was sent to a system other than `system`."""
    if transfer.system in (None, NO_CONNECTOR, system) or not (transfer.written or transfer.unanswered):
        return False
    problem = (
        f"{LEFT_BEHIND}it was sent to {transfer.system} as {transfer.reference}. If it is on an invoice "
        "there, record that deduction. Otherwise delete its line there. Then send what is open to the new "
        f"system: `garant credit retry {transfer.credit} --to-new-system`"
    )
    is_unchanged = _transfer.number == transfer.number, _transfer.system == transfer.system
    update_transfers(engine, *is_unchanged, problem=problem, next_attempt_at=now + CHECK_EVERY_MS)
    return True


def mark_left_behind(engine: Engine, system: str | None, now: int) -> None:
    """Marks the open transfers that were sent to a system other than `system`, even if they are not due yet.
    Staff therefore see all of them right after a switch, also while `system` is unreachable."""
    elsewhere = select(credit_transfers).where(
        _transfer.next_attempt_at.is_not(None),
        _transfer.system.not_in((NO_CONNECTOR, system or NO_CONNECTOR)),
        ~IS_LEFT_BEHIND,
    )
    with read_transaction(engine) as connection:
        transfers = connection.execute(elsewhere).all()
    for transfer in transfers:
        wait_if_left_behind(engine, transfer, system, now)


def release_left_behind(engine: Engine, credit: str) -> None:
    """Forgets that the old system got the credit, but only if staff could already read that problem."""
    waits = _transfer.credit == credit, IS_LEFT_BEHIND
    update_transfers(engine, *waits, system=NO_CONNECTOR, written=None, unanswered=None, problem=None)
