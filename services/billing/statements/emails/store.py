"""Stores the statements that were sent, and queues the accounts whose statements may have changed."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import date
from typing import Any

from sqlalchemy import Connection, Engine, Row, func, select, update

from services.billing.customers.email_switches import STATEMENTS_CHECKED, lock_switches
from services.billing.runtime.change_cache import read_changes
from services.billing.tables import counters, sent_statements, statement_checks, subscriptions
from shared.database import insert_missing, read_transaction, upsert, upsert_all, write_transaction
from shared.requests.billing.customer_emails import ChooseStatements

_sent = sent_statements.c
_NEEDS_DECISION = (_sent.outdated_at > 0) & _sent.requested_at.is_(None)


def remember_statement(engine: Engine, account: str, month: date, summary: str, now: int) -> None:
    """Stores a sent statement's summary. Repeats are ignored, as support emails each statement only once."""
    row = {"account": account, "month": month, "summary": summary, "sent_at": now}
    with write_transaction(engine) as connection:
        lock_switches(connection)
        if insert_missing(connection, sent_statements, [row]):
            _queue_checks(connection, [account], now)  # the data may have changed while the PDF was rendered


def queue_changed_accounts(engine: Engine, now: int) -> None:
    """Queues a check of the sent statements of each account that the change log names. If the log is
    incomplete, as after an upgrade or a restore, every account is queued."""
    with read_transaction(engine) as connection:
        seen = connection.scalar(select(counters.c.last).filter_by(name=STATEMENTS_CHECKED))
        last, changes = read_changes(connection, seen)
    if seen == last:
        return
    accounts = select(subscriptions.c.account).distinct()
    with write_transaction(engine) as connection:
        lock_switches(connection)
        if changes is not None:
            changed = subscriptions.c.subscription.in_(changes)
            has_any = select(_sent.account).where(_sent.account == subscriptions.c.account).exists()
            _queue_checks(connection, connection.scalars(accounts.where(changed, has_any)), now)
        else:
            _queue_checks(connection, connection.scalars(accounts), now, asks_support=True)
        upsert(connection, counters, {"name": STATEMENTS_CHECKED, "last": last})


def count_outdated(connection: Connection) -> tuple[int, int]:
    """Counts the outdated statements left to resend or dismiss. Also returns when the latest became outdated
    (ms), or 0."""
    count, at = connection.execute(
        select(func.count(), func.max(_sent.outdated_at)).where(_NEEDS_DECISION)
    ).one()
    return count, at or 0


def decide_corrections(
    connection: Connection, chosen: ChooseStatements, now: int, *, send: bool
) -> Sequence[Row[Any]]:
    """Queues or dismisses the corrections of the chosen statements, and returns their rows. A dismissed
    correction can still be sent, by naming both its account and its month."""
    lock_switches(connection)
    is_open = _NEEDS_DECISION
    if chosen.outdated_by is not None:
        is_open &= _sent.outdated_at <= chosen.outdated_by
    elif send and chosen.account and chosen.month:
        is_open = _sent.changes.is_not(None) & _sent.requested_at.is_(None)
    if chosen.account:
        is_open &= _sent.account == chosen.account
    if chosen.month:
        is_open &= _sent.month == date.fromisoformat(f"{chosen.month}-01")
    at = now if send else None
    decided = update(sent_statements).where(is_open).values(outdated_at=at, requested_at=at, problem=None)
    rows = connection.execute(decided.returning(sent_statements)).all()
    if send:  # ahead of the accounts that only wait to be compared
        _queue_checks(connection, {row.account for row in rows}, now, next_attempt_at=0)
    return rows


def _queue_checks(connection: Connection, accounts: Iterable[str], now: int, **more: object) -> None:
    rows = [{"account": account, "due_at": now, "next_attempt_at": now} | more for account in accounts]
    upsert_all(connection, statement_checks, rows)
