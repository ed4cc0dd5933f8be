"""Computes the roll-forward report (credit owed at the start, changes, owed at the end) on demand."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import date, timedelta
from functools import cache

from sqlalchemy import Connection, case, exists, func, select

from garant.client.billing.roll_forward import SETTLED_WITHIN
from garant.events.billing import GOODWILL
from garant.time import Instant
from services.billing.credits.balances import PRICE
from services.billing.credits.batch_lines import IS_OPEN, batch_date
from services.billing.credits.ledger import read_unreleased_entries
from services.billing.credits.roll_forward.rows import (
    CreditHistory,
    RollForwardRow,
    list_rows,
    reconcile_documents,
)
from services.billing.subscriptions.store import read_subscription_pages
from services.billing.tables import batch_lines, claims, earlier_reviews, ledger_entries, releases, restores
from shared.calendar import day_start, local_date
from shared.database.long_lists import MAX_IN_QUERY
from shared.terms.credit_periods import credit_day, period_dates

_DAY = timedelta(days=1)
_entry = ledger_entries.c
_IS_REBUILT = exists().where(_entry.booked_at.between(restores.c.intact_until + 1, restores.c.restored_at))
_before = func.max(case((~_IS_REBUILT, _entry.booked_at))).over(
    partition_by=(_entry.subscription, _entry.credit), order_by=_entry.sequence
)
_latest = case((_IS_REBUILT, _entry.booked_at), else_=_before)
_DATED = (
    select(*_entry["account", "subscription", "credit", "currency", "amount", "kind", "cause", "period"])
    .add_columns(_latest.label("at"), _entry.booked_at, _entry.document_date)
    .where(_entry.cause != PRICE)
    .subquery()
    .c
)
"""The ledger entries of credits, each with its effective time `at`: the latest booking time among the entry
and the credit's earlier entries. An entry that a restore rebuilt keeps its own time, and moves no other."""


def read_rows(
    connection: Connection, first: date, last: date, zone: str, now: Instant
) -> list[RollForwardRow]:
    """Returns the roll-forward's rows for all figures except "expected". An entry that is dated in the
    future, because a clock was ahead, counts as today's until its time has come."""
    today = local_date(now, zone)
    through = min(last, today)
    start, end = day_start(min(first, today), zone), day_start(through + _DAY, zone)
    in_range = _DATED.at >= start if last >= today else _DATED.at.between(start, end - 1)
    in_range |= _DATED.booked_at.between(start, end - 1) | _DATED.document_date.between(first, last)
    is_settlement = _DATED.kind == "settlement"
    moved_or_open = (
        select(_DATED.subscription, _DATED.credit)
        .group_by(_DATED.subscription, _DATED.credit)
        .having(
            (func.count().filter(in_range) > 0)
            | (func.sum(_DATED.amount).filter(_DATED.at < start) != 0)
            # A document and its booking can lie on opposite sides of the whole range.
            | ((func.max(_DATED.document_date) > last) & (func.min(_DATED.at).filter(is_settlement) < start))
            | ((func.min(_DATED.document_date) < first) & (func.max(_DATED.at).filter(is_settlement) >= end))
        )
    )
    credits = [(row.subscription, row.credit) for row in connection.execute(moved_or_open)]
    rows = list(_read_open_batches(connection, first, last))
    for offset in range(0, len(credits), MAX_IN_QUERY):
        for history in _read_histories(connection, credits[offset : offset + MAX_IN_QUERY], zone, today):
            rows += list_rows(history, min(first, today + _DAY), through)
            rows += reconcile_documents(history, first, last)
    return [*rows, *_read_booked_later(connection, first, last, zone, today)] if last < today else rows


def _read_histories(
    connection: Connection, credits: Sequence[tuple[str, str]], zone: str, today: date
) -> list[CreditHistory]:
    """Returns the histories of up to MAX_IN_QUERY credits, each given by its subscription and its id."""
    subscriptions, ids = (list(set(names)) for names in zip(*credits, strict=True))
    histories = defaultdict[str, CreditHistory](CreditHistory)

    def day_of(at: int) -> date:
        return min(local_date(at, zone), today)

    for entry in read_unreleased_entries(connection, subscriptions, ids):
        histories[entry.credit].entries.append(entry)
        histories[entry.credit].booked_on.append(day_of(entry.booked_at))
    rebuilt = select(_entry.credit, _entry.sequence).where(_entry.subscription.in_(subscriptions))
    for credit, sequence in connection.execute(rebuilt.where(_IS_REBUILT)):
        histories[credit].rebuilt.add(sequence)
    accepted = select(claims).where(claims.c.subscription.in_(subscriptions), claims.c.accepted)
    for claim in connection.execute(accepted):
        history = histories[claim.credit]
        history.claimed_on = min(history.claimed_on, day_of(claim.recorded_at))
    for release in connection.execute(select(releases).where(releases.c.subscription.in_(subscriptions))):
        histories[release.credit].releases.append((day_of(release.released_at), release.through_entry))
    reviews = select(earlier_reviews, _entry.credit).join(ledger_entries).where(_entry.credit.in_(ids))
    for review in connection.execute(reviews.order_by(earlier_reviews.c.sequence)):
        histories[review.credit].earlier_reviews.append((day_of(review.until), review.entry, review.reason))
    return [histories[credit] for _, credit in credits]


def _read_open_batches(connection: Connection, first: date, last: date) -> Iterator[RollForwardRow]:
    """Yields the roll-forward's rows for credit notes in exported batches that staff have not settled yet."""
    for line in connection.execute(select(batch_lines).where(IS_OPEN)):
        if (day := batch_date(line.batch)) <= last:
            of_credit = line.account, line.subscription, line.credit, line.currency
            row = RollForwardRow("open_batches", None, *of_credit, -line.amount, line.number, None, day)
            yield row._replace(figure="closing_by_documents")
            if first <= day:
                yield row
                yield row._replace(figure="documents")


def count_undated(connection: Connection, first: date, last: date, zone: str) -> int:
    """Counts the deductions whose document, in another billing system, has no known date. Only deductions
    booked from `first` until 31 days after `last` count, because their documents may belong to the range."""
    start, end = day_start(first, zone), day_start(last + _DAY + SETTLED_WITHIN, zone)
    undated = (
        select(_entry.credit)
        .where(_entry.document.is_not(None), _entry.cause != PRICE)
        .group_by(_entry.subscription, _entry.credit, _entry.document)
        .having(func.count(_entry.document_date) == 0, func.sum(_entry.amount) != 0)
        .having(func.min(_entry.booked_at).between(start, end - 1))
    )
    return connection.execute(select(func.count()).select_from(undated.subquery())).scalar_one()


def _read_booked_later(
    connection: Connection, first: date, last: date, zone: str, today: date
) -> Iterator[RollForwardRow]:
    """Yields the revisions booked after `last` whose credit was earned from `first` through `last`. As in
    reports, an uptime credit is earned on the last day of its period or of the subscription, whichever comes
    first."""
    later = select(*_DATED).where(_DATED.at >= day_start(last + _DAY, zone))
    touches = cache(lambda period: touches_range(period, first, last, zone))
    found = connection.execute(later.where(_DATED.kind == "credit", _DATED.cause != GOODWILL)).all()
    entries = [entry for entry in found if touches(entry.period)]
    pages = read_subscription_pages(connection, sorted({entry.subscription for entry in entries}))
    ends_on = {name: subscription.ends_on for page in pages for name, subscription in page.items()}
    for entry in entries:
        if dates := period_dates(entry.period):
            end = min(dates[1], ends_on.get(entry.subscription) or date.max)
            if not first <= max(end - _DAY, dates[0]) <= last:
                continue
        yield RollForwardRow("booked_later", min(local_date(entry.at, zone), today), *entry[:5])


def touches_range(period: str, first: date, last: date, zone: str) -> bool:
    """Whether a credit's `period` overlaps the days from `first` through `last`. For an outage or a late
    response, the day on which the outage began or the response was due must be in that range."""
    if dates := period_dates(period):
        return dates[0] <= last and first < dates[1]
    return first <= (credit_day(period, zone) or date.max) <= last
