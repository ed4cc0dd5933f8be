"""Reads the transfers of credits to another billing system."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

from sqlalchemy import Connection, Row, and_, bindparam, func, or_, select

from services.billing.credits.batch_lines import IS_OPEN
from services.billing.tables import batch_lines, credit_transfers, invoices, ledger_entries
from services.billing.transfers.payouts import sum_paid_by_hand

NO_CONNECTOR = "api"
"""The `system` of a transfer that no connector handles, so that only an API call settles it."""
IS_BATCHED = select(batch_lines).where(IS_OPEN, batch_lines.c.credit == credit_transfers.c.credit).exists()
"""The SQL criterion that a transfer's credit is in an open batch, and so must not be deducted elsewhere."""
IS_TO_DEDUCT = and_(
    credit_transfers.c.next_attempt_at.is_not(None), credit_transfers.c.amount > 0, ~IS_BATCHED
)
MAY_BE_AT_WEBHOOK = or_(credit_transfers.c.system == "webhook", credit_transfers.c.system.is_(None))
"""The SQL criterion that a transfer may have gone to the webhook. A restored transfer names no system."""
_REFERENCES = select(credit_transfers.c.credit, credit_transfers.c.reference).where(
    IS_TO_DEDUCT,
    credit_transfers.c.subscription.in_(bindparam("ids", expanding=True)),
)


def list_transfers(
    connection: Connection,
    after: int,
    limit: int,
    *,
    waiting: bool | None = None,
    only_problems: bool = False,
) -> Sequence[Row[Any]]:
    """Lists transfers by number. `waiting` filters them by whether they are still to be deducted."""
    c = credit_transfers.c
    query = select(credit_transfers).where(c.number > after).order_by(c.number).limit(limit)
    if waiting is not None:
        is_waiting = and_(
            c.next_attempt_at.is_not(None), or_(c.amount > 0, c.problem.is_not(None)), ~IS_BATCHED
        )
        query = query.where(is_waiting if waiting else ~is_waiting)
    if only_problems:
        query = query.where(c.problem.is_not(None), c.next_attempt_at.is_not(None))
    return connection.execute(query).all()


def list_deducted(connection: Connection) -> list[Row[Any]]:
    """Lists the transfers whose credit was deducted on an issued invoice or credit note. Each row also has
    `deducted`, the amount in the ledger, and `by_hand`, how much of the credit was paid manually."""
    c, entry = credit_transfers.c, ledger_entries.c
    same = and_(entry.subscription == c.subscription, entry.credit == c.credit, entry.document == c.document)
    deducted = select(-func.sum(entry.amount)).where(same).correlate(credit_transfers).scalar_subquery()
    by_hand = sum_paid_by_hand(c.subscription, c.credit).correlate(credit_transfers).scalar_subquery()
    query = select(credit_transfers, deducted.label("deducted"), by_hand.label("by_hand"))
    query = query.where(c.document.is_not(None))
    rows = connection.execute(query.order_by(c.number))
    return [row for row in rows if row.deducted]  # 0 where the document was voided: the credit is open again


def list_sent(connection: Connection) -> Sequence[Row[Any]]:
    """Lists the open transfers that were sent to another billing system, even if it did not answer."""
    c = credit_transfers.c
    is_told = or_(c.written > 0, c.unanswered.is_not(None))
    query = select(credit_transfers).where(c.next_attempt_at.is_not(None), is_told)
    return connection.execute(query.order_by(c.number)).all()


def count_untraced(connection: Connection) -> int:
    """Counts the deductions on other systems' invoices that match no transfer. Either the credit was settled
    without the transfer's reference, or a restore recovered the deduction and nobody entered its invoice."""
    c, entry = credit_transfers.c, ledger_entries.c
    same = entry.subscription == c.subscription, entry.credit == c.credit, entry.document == c.document
    recorded = invoices.c.number == entry.document, invoices.c.account == entry.account
    untraced = (
        select(entry.credit)
        .where(entry.document.is_not(None), ~select(c.number).where(*same).exists())
        .where(~select(invoices.c.number).where(*recorded).exists())
        .group_by(entry.subscription, entry.credit, entry.document)
        .having(func.sum(entry.amount) != 0)
    )
    return connection.execute(select(func.count()).select_from(untraced.subquery())).scalar_one()


def count_problems(connection: Connection) -> int:
    """Counts the credits whose transfer to the other billing system has a problem and will be retried."""
    c = credit_transfers.c
    query = select(func.count()).where(c.problem.is_not(None), c.next_attempt_at.is_not(None))
    return connection.execute(query).scalar_one()


def count_to_deduct(connection: Connection) -> tuple[int, int]:
    """Returns (count, highest transfer number or 0) of the transfers that still await deduction."""
    query = select(func.count(), func.max(credit_transfers.c.number)).where(IS_TO_DEDUCT)
    count, newest = connection.execute(query).one()
    return count, newest or 0


def read_problem(connection: Connection, credit: str) -> str | None:
    """Returns the problem of the credit's open transfer, or None if there is none."""
    c = credit_transfers.c
    query = select(c.problem).where(c.credit == credit, c.next_attempt_at.is_not(None))
    problem: str | None = connection.scalar(query)
    return problem


def read_references(connection: Connection, subscriptions: Collection[str]) -> dict[str, str]:
    """Returns {credit id: transfer reference} for these subscriptions' credits that await deduction."""
    return dict(connection.execute(_REFERENCES, {"ids": list(subscriptions)}).all())
