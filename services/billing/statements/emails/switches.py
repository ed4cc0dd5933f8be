"""Switches each of the two emails on and off, and queues the credits while theirs is on."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Literal

from sqlalchemy import Connection, Row, delete, select, update

from services.billing.credits.balances import CreditBalance
from services.billing.statements.emails.tables import credit_queue, email_switches, statement_queue
from services.billing.tables import subscriptions
from shared.database import Clock, insert_all, lock_name, upsert
from shared.events import CreditApproved
from shared.time import MINUTE
from shared.web.author import current_author

EmailKind = Literal["statements", "credits"]

GATHER_MS = 5 * MINUTE
"""How long a credit waits for others of its account, so that they are in one email."""
_QUEUES = {"statements": statement_queue, "credits": credit_queue}
_SWITCHES = select(email_switches)


def read_switches(connection: Connection) -> dict[str, Row[Any]]:
    """By their kind; one that is missing is off."""
    return {row.kind: row for row in connection.execute(_SWITCHES)}


def find_switched_on(connection: Connection, kind: EmailKind) -> Row[Any] | None:
    switch = read_switches(connection).get(kind)
    return switch if switch is not None and switch.is_on else None


def lock_switches(connection: Connection) -> None:
    lock_name(connection, "\0email switches")


def set_switch(connection: Connection, kind: EmailKind, is_on: bool, now: int) -> None:
    """What is queued is dropped with any change. Setting it as it is changes nothing."""
    lock_switches(connection)
    if is_on != (find_switched_on(connection, kind) is not None):
        changed = {"is_on": is_on, "changed_at": now, "author": current_author(), "done_until": now}
        upsert(connection, email_switches, {"kind": kind, **changed})
        connection.execute(delete(_QUEUES[kind]))


def skip_after_restore(connection: Connection, now: int) -> None:
    """Drops the statements of the months that have ended: they may have gone out since the dump, and
    support's database may have forgotten that, too. Call it before the lost events are stored."""
    lock_switches(connection)
    if connection.execute(select(subscriptions).limit(1)).first() is None:
        # The database only looks new, and nobody knows whether the emails were on in the lost one.
        connection.execute(delete(email_switches))
    connection.execute(delete(statement_queue))
    c = email_switches.c
    connection.execute(update(email_switches).where(c.kind == "statements").values(done_until=now))


def queue_credits(
    connection: Connection,
    approved: Sequence[CreditApproved],
    unclaimed: Sequence[CreditBalance],
    clock: Clock,
) -> None:
    """Notes, in the transaction that changes them, the credits that customers may have to be told of."""
    changes = [(one.account, one.credit, one.total - one.amount) for one in approved]
    changes += [(one.account, one.credit, 0) for one in unclaimed]
    if changes and find_switched_on(connection, "credits") is not None:
        due = dict.fromkeys(("due_at", "next_attempt_at"), clock() + GATHER_MS)
        rows = [
            dict(zip(("account", "credit", "approved_before"), one, strict=True)) | due for one in changes
        ]
        insert_all(connection, credit_queue, rows)
