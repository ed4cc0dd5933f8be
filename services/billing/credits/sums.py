"""SQL versions of the balances in `balances.py`. They find the few open, held or unclaimed credits in a long
ledger without loading all of its entries."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from datetime import date

from sqlalchemy import (
    ColumnElement,
    Connection,
    Row,
    ScalarSelect,
    and_,
    case,
    func,
    literal,
    null,
    or_,
    select,
    text,
    union_all,
)

from services.billing.credits.balances import PRICE, LedgerEntry
from services.billing.credits.ledger import (
    CHECK_OF_ENTRY,
    HAS_CLAIM_HOLD,
    IS_CLAIMED,
    IS_HELD,
    NEEDS_REVIEW,
    read_entries,
)
from services.billing.tables import (
    Among,
    claim_holds,
    credit_restrictions,
    credit_reviews,
    imported_credits,
    is_among,
    ledger_entries,
    limit_checks,
    write_offs,
)

_entry, _check = ledger_entries.c, limit_checks.c


def sum_open(subscription: ColumnElement[str], credit: ColumnElement[str]) -> ScalarSelect[int]:
    """Returns a subquery that sums the ledger entries of one credit of the outer query. The sum equals
    `CreditBalance.open`, or `CreditBalance.claimable` while the credit is unclaimed."""
    c = ledger_entries.alias().c
    of_credit = c.subscription == subscription, c.credit == credit, c.cause != PRICE
    return select(func.sum(c.amount)).where(*of_credit).scalar_subquery()


_restriction, _other = credit_restrictions.c, ledger_entries.alias("other_entry").c
_earned = _other.subscription == _entry.subscription, _other.credit == _entry.credit, _other.total != 0
_last_grant = func.max(_other.revision).filter(_other.amount == _other.total)
_is_first, _is_last = (
    _entry.revision == select(revision).where(*_earned).correlate(ledger_entries).scalar_subquery()
    for revision in (func.coalesce(_last_grant, func.min(_other.revision)), func.max(_other.revision))
)
_to_claim = (
    select(
        *(_entry.subscription, _entry.credit),
        func.min(_entry.currency).label("currency"),
        case(
            (func.count(_restriction.claim_until) == func.count(), func.max(_restriction.claim_until))
        ).label("until"),
    )
    .join_from(credit_restrictions, ledger_entries)
    .where(_entry.sequence.in_(select(_restriction.entry).where(_restriction.needs_claim).correlate(None)))
    .where(~IS_CLAIMED, _is_first | _is_last)
    .group_by(_entry.subscription, _entry.credit)
    .having(func.count().filter(_is_first) == 1, func.count().filter(_is_last) == 1)
    .subquery()
)
_claimable = sum_open(_to_claim.c.subscription, _to_claim.c.credit)
UNCLAIMED_CREDITS = select(_to_claim, _claimable.label("amount")).where(_claimable > 0).subquery("unclaimed")
"""A subquery for the credits that wait for the customer's claim. Its columns are `subscription`, `credit`,
`currency`, the claimable `amount`, and the claim's deadline `until`."""

WRITTEN_OFF_CREDITS = (
    select(
        *(_entry.subscription, _entry.credit),
        func.min(_entry.currency).label("currency"),
        (-func.sum(_entry.amount)).label("amount"),
    )
    .where(_entry.sequence.in_(select(write_offs.c.entry)))
    .group_by(_entry.subscription, _entry.credit)
    .having(func.sum(_entry.amount) != 0)
    .subquery("written_off")
)
"""A subquery for the credits that are written off, wholly or in part. Its columns are `subscription`,
`credit`, `currency` and the written-off `amount`."""


def is_expired(today: date) -> ColumnElement[bool]:
    """Returns the SQL criterion that the claim deadline of a row in UNCLAIMED_CREDITS has passed."""
    return and_(UNCLAIMED_CREDITS.c.until.is_not(None), UNCLAIMED_CREDITS.c.until < today)


_beyond_limit = (
    select(
        *(_entry.subscription, _entry.credit),
        func.max(case((_check.credit_limit.is_not(None), _check.entry))).label("entry"),
        null().label("review"),
    )
    .join_from(limit_checks, ledger_entries, CHECK_OF_ENTRY)
    # Without the IN list, SQLite would scan the whole ledger, whose index is in the order of the groups.
    .where(
        IS_HELD,
        _entry.sequence.in_(select(_check.entry).where(_check.hold_reason.is_not(None)).correlate(None)),
    )
    .group_by(_entry.subscription, _entry.credit)
    .having(func.sum(_entry.amount) > 0)
)
_later_revision = select(_other.sequence).where(
    _other.subscription == _entry.subscription,
    _other.credit == _entry.credit,
    _other.revision > _entry.revision,
)
UNDER_REVIEW = (
    select(_entry.subscription, _entry.credit, credit_reviews.c.entry, credit_reviews.c.reason)
    .join_from(credit_reviews, ledger_entries)
    .where(_entry.sequence.in_(select(credit_reviews.c.entry).correlate(None)))
    .where(NEEDS_REVIEW, ~_later_revision.exists())
)
"""The query for the last revision of each credit that needs a review, including unclaimed credits."""
_unclaimed, _imported = UNCLAIMED_CREDITS.c, imported_credits.c
UNANSWERED_IMPORTS = UNDER_REVIEW.where(
    credit_reviews.c.reason == "imported",
    sum_open(_entry.subscription, _entry.credit) > 0,
    _entry.credit.not_in(
        select(_unclaimed.credit)
        .join(imported_credits, _imported.credit == _unclaimed.credit)
        .where(_unclaimed.until < _imported.imported_on)
    ),
)
"""The query for the credits of which staff have yet to say whether they were paid before Garant. It leaves
out those that had expired at their import."""
_waiting_claims = (  # "claim" sorts before the other reasons, so they take precedence below
    select(_entry.subscription, _entry.credit, claim_holds.c.entry, literal("claim"))
    .join_from(claim_holds, ledger_entries)
    .where(HAS_CLAIM_HOLD, _entry.sequence.in_(select(claim_holds.c.entry).correlate(None)))
)
_hold = union_all(_beyond_limit, UNDER_REVIEW, _waiting_claims).subquery().c
_holds = (
    select(
        *(_hold.subscription, _hold.credit),
        *(func.min(_hold.entry).label("entry"), func.max(_hold.review).label("review")),
    )
    .group_by(_hold.subscription, _hold.credit)
    .subquery()
)
_open = sum_open(_holds.c.subscription, _holds.c.credit)
HELD_CREDITS = (
    select(_holds, _open.label("amount"))
    .where(_open > 0, _holds.c.credit.not_in(select(UNCLAIMED_CREDITS.c.credit)))
    .subquery("held")
)
"""A subquery for the credits that are on hold (see `CreditBalance.held`).

Its columns are `subscription`, `credit`, the open `amount`, the reason for a `review`, and the ledger `entry`
that caused the hold. Three entries can cause a hold: the last entry that exceeded a daily limit, an entry
that awaits review, and an entry whose claim awaits approval. `entry` is the earliest of these.
"""


_sums = (
    select(
        *(_entry.subscription, _entry.credit),
        func.min(_entry.sequence).label("number"),
        func.sum(_entry.amount).label("open"),
        func.sum(case((_entry.revision.is_not(None), _entry.amount))).label("granted"),
        func.count(_entry.revision).label("revisions"),
        func.min(_entry.revision).label("first"),
        func.max(_entry.revision).label("last"),
        func.max(_entry.total).label("highest"),
    )
    .where(_entry.cause != PRICE)
    .group_by(_entry.subscription, _entry.credit)
    .subquery()
)
_sum = _sums.c
_last_total = case(
    (_sum.revisions == 1, _sum.highest),
    else_=select(func.max(_entry.total))
    .where(_entry.subscription == _sum.subscription, _entry.credit == _sum.credit)
    .where(_entry.revision == _sum.last)
    .correlate(_sums)
    .scalar_subquery(),
)
_is_incomplete = or_(_sum.first != 1, _sum.last != _sum.revisions, _sum.granted != _last_total)
_first = ledger_entries.alias("first_entry")
_OPEN_CREDITS = (
    select(
        *(_sum.subscription, _first.c.account, _first.c.currency),
        or_(_sum.open < 0, _is_incomplete).label("is_doubtful"),
    )
    .join_from(_sums, _first, _first.c.sequence == _sum.number)
    .where(or_(_sum.open != 0, _is_incomplete))
    .distinct()
)


def list_open_credits(connection: Connection, among: Among = None) -> Sequence[Row[str, str, str, bool]]:
    """Returns the distinct (`subscription`, `account`, `currency`, `is_doubtful`) of the credits that are
    open or `CreditBalance.incomplete`. `is_doubtful` marks an incomplete credit or a negative open amount."""
    if connection.dialect.name == "postgresql":
        connection.execute(text("SET LOCAL jit = off"))  # compiling this takes longer than running it
    return connection.execute(_OPEN_CREDITS.where(is_among(_sum.subscription, among))).all()


def read_ledgers(connection: Connection, subscriptions: Sequence[str]) -> defaultdict[str, list[LedgerEntry]]:
    """The ledger entries of each of the `subscriptions`, in order."""
    ledgers = defaultdict[str, list[LedgerEntry]](list)
    for entry in read_entries(connection, *subscriptions):
        ledgers[entry.subscription].append(entry)
    return ledgers
