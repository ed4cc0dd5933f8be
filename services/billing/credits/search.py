"""Searches the credits of all subscriptions, and reads the details of a single credit."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import date
from typing import Any

from msgspec import json
from sqlalchemy import ColumnElement, Connection, Row, Select, Subquery, and_, case, func, or_, select, true

from garant.choices import CreditStatus
from garant.errors import NotFound
from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances
from services.billing.credits.batch_lines import IS_OPEN
from services.billing.credits.ledger import read_entries
from services.billing.credits.sums import (
    HELD_CREDITS,
    UNCLAIMED_CREDITS,
    WRITTEN_OFF_CREDITS,
    is_expired,
    sum_open,
)
from services.billing.customers.store import has_name
from services.billing.tables import (
    batch_lines,
    claims,
    credit_links,
    credit_restrictions,
    credit_transfers,
    ledger_entries,
    releases,
    sent_statements,
    write_offs,
)
from shared.database.long_lists import select_in
from shared.terms.credit_periods import split_credit_id

_entry, _earlier = ledger_entries.c, ledger_entries.alias().c
_HAS_EARLIER = select(_earlier.sequence).where(
    _earlier.subscription == _entry.subscription,
    _earlier.credit == _entry.credit,
    _earlier.sequence < _entry.sequence,
)
_FIRST_ENTRIES = select(_entry.sequence, _entry.subscription).where(
    _entry.revision.is_not(None), ~_HAS_EARLIER.exists()
)
"""The query for the first ledger entry of each credit. Credits are listed in the order of these entries, so
the database can stop a search as soon as a page is full."""

_own, _transfer = ledger_entries.alias().c, credit_transfers.c
_was_only_withdrawn = select(
    and_(
        func.count(_own.revision) == func.count(),  # nothing was deducted, settled or written off
        func.max(_own.revision) == func.count(),  # no revision is missing
        func.max(_own.revision).filter(_own.total == 0) == func.count(),
        func.sum(_own.amount) == 0,
    )
).where(_own.subscription == _entry.subscription, _own.credit == _entry.credit)
_withdrawn_at = (
    select(func.max(_own.booked_at))
    .where(_own.subscription == _entry.subscription, _own.credit == _entry.credit)
    .correlate(ledger_entries)
)
_actions = (
    select(claims).filter_by(subscription=_entry.subscription, credit=_entry.credit),
    select(releases).filter_by(subscription=_entry.subscription, credit=_entry.credit),
    select(credit_links).filter_by(credit=_entry.credit),
    select(batch_lines).filter_by(credit=_entry.credit).where(IS_OPEN),
    select(sent_statements)
    .filter_by(account=_entry.account)
    .where(sent_statements.c.sent_at.between(_entry.booked_at, _withdrawn_at.scalar_subquery())),
    select(credit_transfers)
    .filter_by(subscription=_entry.subscription, credit=_entry.credit)
    .where(_transfer.written.is_not(None) | _transfer.unanswered.is_not(None)),
)
_was_acted_on = or_(*(one.exists() for one in _actions))
_IS_LISTED = case(
    (_entry.cause != "response", true()), (_was_only_withdrawn.scalar_subquery(), _was_acted_on), else_=true()
)
"""The SQL criterion that lists show a credit. A ticket that is entered afterwards counts as late until its
punctual response follows. So lists leave out a late response's credit that fell to zero before anybody acted
on it."""


def find_unlisted_credits(connection: Connection, subscriptions: Collection[str]) -> set[str]:
    """Returns the ids of the subscriptions' credits that lists leave out (see `_IS_LISTED`)."""
    unlisted = select(_entry.credit).where(_entry.revision == 1, ~_IS_LISTED)
    return {row.credit for row in select_in(connection, unlisted, _entry.subscription, subscriptions)}


def find_credits(
    connection: Connection,
    status: CreditStatus | None = None,
    account: str | None = None,
    search: str | None = None,
    before: int = 0,
    limit: int = 100,
    today: date = date.min,
) -> list[CreditBalance]:
    """Returns up to `limit` credits that match all given filters, newest first.

    `search` matches a part of the account id, the customer's name or the credit's id. `before` selects
    credits with a lower `number`, for paging. The local date `today` decides which unclaimed credits have
    expired. A credit that lists leave out (see `_IS_LISTED`) is found only by its whole id.
    """
    c = ledger_entries.c
    query = _FIRST_ENTRIES.where(or_(c.credit == search, _IS_LISTED) if search else _IS_LISTED)
    if account is not None:
        query = query.where(c.account == account)
    if search:
        ids = (one.icontains(search, autoescape=True) for one in (c.credit, c.account))
        query = query.where(or_(has_name(c.account, search), *ids))
    if status is not None:
        query = query.where(_has_status(status, today))
    if before:
        query = query.where(c.sequence < before)
    found = dict(connection.execute(query.order_by(c.sequence.desc()).limit(limit)).all())
    balances = compute_balances(read_entries(connection, *set(found.values())))
    return sorted((one for one in balances if one.number in found), key=lambda one: -one.number)


def _has_status(status: CreditStatus, today: date) -> ColumnElement[bool]:
    """Returns the SQL criterion that a credit has `status`, as `CreditBalance.status_on` defines it. The
    criterion applies to the credit's first ledger entry."""
    c = ledger_entries.c
    is_held, is_unclaimed, is_written_off = (
        c.credit.in_(select(one.c.credit)) for one in (HELD_CREDITS, UNCLAIMED_CREDITS, WRITTEN_OFF_CREDITS)
    )
    open_amount = sum_open(c.subscription, c.credit)
    criteria: dict[CreditStatus, ColumnElement[bool]] = {
        # Match by entry: with lists of subscriptions and of credits, the database would try every pair.
        "claimable": c.sequence.in_(_first_entries(UNCLAIMED_CREDITS).where(~is_expired(today))),
        "expired": c.sequence.in_(_first_entries(UNCLAIMED_CREDITS).where(is_expired(today))),
        "held": c.sequence.in_(_first_entries(HELD_CREDITS)),
        "open": and_(open_amount != 0, ~is_held, ~is_unclaimed),
        "deducted": and_(open_amount == 0, ~is_written_off),
        "written-off": and_(c.sequence.in_(_first_entries(WRITTEN_OFF_CREDITS)), open_amount == 0),
    }
    return criteria[status]


def _first_entries(credits: Subquery) -> Select[Any]:
    entry = ledger_entries.alias().c
    same = entry.subscription == credits.c.subscription, entry.credit == credits.c.credit
    first = select(func.min(entry.sequence)).where(*same).correlate(credits).scalar_subquery()
    return select(first).select_from(credits)


def list_statuses(connection: Connection) -> list[CreditStatus]:
    """Returns the credit statuses that are in use in this installation. "claimable" and "expired" are
    included only if a credit has ever needed a claim, and "written-off" only if a credit was ever written
    off."""
    needs_claim = select(credit_restrictions).where(credit_restrictions.c.needs_claim)
    has_claims, has_write_offs = connection.execute(
        select(needs_claim.exists(), select(write_offs).exists())
    ).one()
    of_claims: list[CreditStatus] = ["claimable", "expired"] if has_claims else []
    of_write_offs: list[CreditStatus] = ["written-off"] if has_write_offs else []
    return ["held", "open", "deducted", *of_claims, *of_write_offs]


def read_credit(connection: Connection, credit: str) -> tuple[CreditBalance, list[LedgerEntry]]:
    """The credit with this id, and its ledger entries. Raises NotFound."""
    subscription = credit_subscription(credit)
    entries = [one for one in read_entries(connection, subscription) if one.credit == credit]
    balance = next(iter(compute_balances(entries)), None)
    if balance is None:
        raise NotFound(f"no credit {credit}; see `garant credit list {subscription or 'SUBSCRIPTION'}`")
    return balance, entries


def credit_subscription(credit: str) -> str:
    """Returns the subscription id from a credit's id: "S-1/uptime/2026-11" gives "S-1"."""
    return split_credit_id(credit)[0]


def list_releases(connection: Connection, subscription: str, credit: str) -> Sequence[Row[Any]]:
    """Returns the releases of a credit, oldest first, each with its author, amount and reason."""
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
