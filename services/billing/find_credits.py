"""Finds credits of all subscriptions by what became of them, and everything about one credit."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

from msgspec import json
from sqlalchemy import ColumnElement, Connection, Row, and_, case, func, or_, select

from services.billing.credit_balances import (
    PRICE,
    CreditBalance,
    CreditStatus,
    LedgerEntry,
    compute_balances,
)
from services.billing.credit_ledger import CHECK_OF_ENTRY, IS_HELD, read_entries
from services.billing.customers import has_name
from services.billing.tables import ledger_entries, limit_checks, releases
from shared.errors import NotFound


def find_credits(
    connection: Connection,
    status: CreditStatus | None = None,
    account: str | None = None,
    search: str | None = None,
    before: int = 0,
    limit: int = 100,
) -> list[CreditBalance]:
    """The credits that meet all conditions, the newest first. `search` is a part of an account, of its
    customer's name or of a credit's id; with `before` only those with lower numbers are found."""
    c = ledger_entries.c
    entries = (
        select(c.subscription, c.credit, c.sequence, c.amount, IS_HELD.label("held"))
        .outerjoin_from(ledger_entries, limit_checks, CHECK_OF_ENTRY)
        .where(c.cause != PRICE)
    )
    if account is not None:
        entries = entries.where(c.account == account)
    if search:
        ids = (one.icontains(search, autoescape=True) for one in (c.credit, c.account))
        entries = entries.where(or_(has_name(c.account, search), *ids))
    each = entries.subquery().c
    number = func.min(each.sequence)
    query = select(number, each.subscription).group_by(each.subscription, each.credit)
    if status is not None:
        open_amount = func.sum(each.amount)
        held_amount = func.sum(case((each.held, each.amount), else_=0))
        query = query.having(_has_status(status, open_amount, held_amount))
    if before:
        query = query.having(number < before)
    found = dict(connection.execute(query.order_by(number.desc()).limit(limit)).all())
    balances = compute_balances(read_entries(connection, *set(found.values())))
    return sorted((one for one in balances if one.number in found), key=lambda one: -one.number)


def _has_status(
    status: CreditStatus, open_amount: ColumnElement[int], held_amount: ColumnElement[int]
) -> ColumnElement[bool]:
    """The condition that is `CreditBalance.status` in SQL."""
    is_held = and_(held_amount > 0, open_amount > 0)
    conditions: dict[CreditStatus, ColumnElement[bool]] = {
        "held": is_held,
        "open": and_(open_amount != 0, ~is_held),
        "deducted": open_amount == 0,
    }
    return conditions[status]


def read_credit(connection: Connection, credit: str) -> tuple[CreditBalance, list[LedgerEntry]]:
    """The credit with this id, and its ledger entries. Raises NotFound."""
    subscription = credit_subscription(credit)
    entries = [one for one in read_entries(connection, subscription) if one.credit == credit]
    balance = next(iter(compute_balances(entries)), None)
    if balance is None:
        raise NotFound(f"no credit {credit}; see `garant credit list {subscription or 'SUBSCRIPTION'}`")
    return balance, entries


def credit_subscription(credit: str) -> str:
    """The subscription in a credit's id, which is `SUBSCRIPTION/CAUSE/PERIOD`."""
    return credit.rsplit("/", 2)[0]


def list_releases(connection: Connection, subscription: str, credit: str) -> Sequence[Row[Any]]:
    """Who released how much of a credit, and why."""
    c = releases.c
    query = select(releases).where(c.subscription == subscription, c.credit == credit)
    return connection.execute(query.order_by(c.sequence)).all()


def read_last_revisions(connection: Connection, credits: Collection[str]) -> dict[str, dict[str, Any]]:
    """The last revision of each of these credits in the ledger, by id, as it is on the topic sla.credits."""
    if not credits:
        return {}
    c = ledger_entries.c
    of_credits = c.subscription.in_({credit_subscription(one) for one in credits}), c.credit.in_(credits)
    records = select(c.credit, c.record).where(*of_credits, c.kind == "credit").order_by(c.revision)
    return {row.credit: json.decode(row.record) for row in connection.execute(records)}
