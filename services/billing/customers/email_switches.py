"""The switches that turn statement emails and credit-change emails on or off for all customers."""

from __future__ import annotations

from typing import Any, Literal

from sqlalchemy import Connection, Row, delete, select, update

from garant.client.author import current_author
from services.billing.tables import (
    counters,
    credit_queue,
    email_switches,
    sent_statements,
    statement_queue,
    subscriptions,
)
from shared.database import lock_name, upsert

EmailKind = Literal["statements", "credits"]

STATEMENTS_CHECKED = "statements.checked"
"""The counter of how far billing has searched `change_log` for changes that may outdate sent statements."""
_QUEUES = {"statements": statement_queue, "credits": credit_queue}
_SWITCHES = select(email_switches)


def read_switches(connection: Connection) -> dict[str, Row[Any]]:
    """Returns the email switches by kind. A kind that is missing from the result is off."""
    return {row.kind: row for row in connection.execute(_SWITCHES)}


def find_switched_on(connection: Connection, kind: EmailKind) -> Row[Any] | None:
    switch = read_switches(connection).get(kind)
    return switch if switch is not None and switch.is_on else None


def lock_switches(connection: Connection) -> None:
    lock_name(connection, "\0email switches")


def set_switch(connection: Connection, kind: EmailKind, is_on: bool, now: int) -> None:
    """Switches one kind of email on or off. That drops the queued emails of the kind. If the switch is in
    that position already, nothing happens."""
    lock_switches(connection)
    if is_on != (find_switched_on(connection, kind) is not None):
        changed = {"is_on": is_on, "changed_at": now, "author": current_author(), "done_until": now}
        upsert(connection, email_switches, {"kind": kind, **changed})
        connection.execute(delete(_QUEUES[kind]))


def skip_after_restore(connection: Connection, now: int) -> None:
    """Skips the statement emails of all ended months, to avoid duplicates: the emails may have gone out since
    the backup, and support may have lost its record. A restore must call this before storing lost events."""
    lock_switches(connection)
    if connection.execute(select(subscriptions).limit(1)).first() is None:
        # The database only looks new, and nobody knows whether the emails were on in the lost one.
        connection.execute(delete(email_switches))
    connection.execute(delete(statement_queue))
    connection.execute(
        update(sent_statements).where(sent_statements.c.requested_at > 0).values(requested_at=None)
    )
    connection.execute(delete(counters).filter_by(name=STATEMENTS_CHECKED))
    c = email_switches.c
    connection.execute(update(email_switches).where(c.kind == "statements").values(done_until=now))
