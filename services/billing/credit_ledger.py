"""The credit ledger in the database: books each credit that the SLA service grants once, and reads the
entries.

Two unique keys rule out a second booking: the credit's position in the SLA service's journal, and its
subscription, cause, period and revision. Entries are never deleted, so a record that is repeated after years
is still recognised.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date
from typing import Any, Literal

from sqlalchemy import (
    ColumnElement,
    Connection,
    Engine,
    Row,
    and_,
    bindparam,
    func,
    insert,
    or_,
    select,
    text,
)

from services.billing.credit_balances import LedgerEntry, compute_balances
from services.billing.credit_events import publish_approved
from services.billing.credit_limits import (
    CreditLimits,
    GrantedToday,
    LimitCheck,
    check_limits,
)
from services.billing.quarantine import quarantine_credit
from services.billing.restored_events import book_restored_events
from services.billing.tables import ledger_entries, limit_checks, positions, releases, values_of
from shared.calendar import local_date
from shared.consumer_offsets import advance_offsets
from shared.database import Clock, lock_name, write_transaction
from shared.events import Credit
from shared.failpoints import failpoint
from shared.money import Amount
from shared.time import Instant

BookingResult = Literal["booked", "held", "repeat", "quarantined"]
"""What became of a credit:

- booked: the ledger has a new entry, also where nobody knows the subscription.
- held: the same, but a daily limit is exceeded, so no invoice deducts the credit until it is released.
- repeat: it was booked before, and nothing changes.
- quarantined: it contradicts the ledger or itself, so it is not booked, and somebody must decide.
"""

MAX_IN_QUERY = 500
"""How many subscriptions one query may name."""
_LOCK_IDLE_MS = 30_000
"""How long a transaction that blocks all other bookings may do nothing."""

_released_through = (
    select(func.coalesce(func.max(releases.c.through_entry), 0))
    .where(
        releases.c.subscription == ledger_entries.c.subscription,
        releases.c.credit == ledger_entries.c.credit,
    )
    .correlate(ledger_entries)
    .scalar_subquery()
)
IS_HELD = and_(limit_checks.c.hold_reason.is_not(None), ledger_entries.c.sequence > _released_through)
"""The condition for ledger entries that are held, where they are joined with their limit checks."""
CHECK_OF_ENTRY = limit_checks.c.entry == ledger_entries.c.sequence

_entry_columns: list[ColumnElement[Any]] = [
    IS_HELD.label(name) if name == "held" else ledger_entries.c[name]
    for name in LedgerEntry.__struct_fields__
]
# Every draft runs this, and building a statement takes longer than running it.
_ENTRIES = (
    select(*_entry_columns)
    .outerjoin_from(ledger_entries, limit_checks, CHECK_OF_ENTRY)
    .where(ledger_entries.c.subscription.in_(bindparam("ids", expanding=True)))
    .order_by(ledger_entries.c.sequence)
)


def read_entries(connection: Connection, *subscriptions: str) -> list[LedgerEntry]:
    """The ledger entries of `subscriptions`, in the order in which they were booked."""
    entries: list[LedgerEntry] = []
    for start in range(0, len(subscriptions), MAX_IN_QUERY):
        rows = connection.execute(_ENTRIES, {"ids": subscriptions[start : start + MAX_IN_QUERY]})
        entries += [LedgerEntry(**row._mapping) for row in rows]
    return entries


def book_credit(
    engine: Engine,
    credit: Credit,
    record: bytes,
    origin: str,
    clock: Clock,
    limits: CreditLimits,
    offsets: Mapping[str, int] | None = None,
) -> BookingResult:
    """Books `credit`. `record` are the bytes that it was decoded from, and `origin` is where they are on
    Kafka. A consumer's `offsets` are stored with the entry: by them a restore knows that a database has
    credits which Kafka lacks."""
    content = record.decode("utf-8", "replace")  # a field that we do not know may hold any bytes
    with write_transaction(engine) as connection:
        lock_name(connection, credit.subscription)
        earlier = _read_earlier(connection, credit)
        if any(row.record == content for row in earlier):
            return "repeat"
        if earlier:
            reason: str | None = "the same record or revision is booked with other content"
        else:
            reason = _find_contradiction(connection, credit)
        if reason:
            quarantine_credit(connection, credit, content, reason, origin, clock())
            return "quarantined"
        now = clock()
        day = local_date(now, limits.zone)
        check = _check_limits(connection, credit, day, limits)
        _store_credit(connection, credit, content, now, day, check)
        is_approved = book_restored_events(connection, credit.subscription, credit.credit)
        publish_credit(connection, credit.subscription, credit.credit, clock)
        advance_offsets(connection, positions, offsets or {})
        failpoint("billing.credit.booking")
        return "held" if check.hold_reason and credit.amount > 0 and not is_approved else "booked"


def publish_credit(connection: Connection, subscription: str, credit: str, clock: Clock) -> None:
    """Tells other billing systems what may be deducted of a credit now, see `publish_approved`."""
    entries = [one for one in read_entries(connection, subscription) if one.credit == credit]
    (balance,) = compute_balances(entries)
    publish_approved(connection, balance, clock)


def _read_earlier(connection: Connection, credit: Credit) -> list[Row[tuple[str]]]:
    """The records that were booked for the same journal position, or the same revision of the same credit."""
    c = ledger_entries.c
    same_position = and_(
        c.journal_partition == credit.journal.partition,
        c.journal_offset == credit.journal.offset,
        c.journal_index == credit.journal.index,
    )
    same_revision = and_(
        c.subscription == credit.subscription,
        c.cause == credit.cause,
        c.period == credit.period,
        c.revision == credit.revision,
    )
    return list(connection.execute(select(c.record).where(or_(same_position, same_revision))))


def _find_contradiction(connection: Connection, credit: Credit) -> str | None:
    """Why a new credit cannot be booked; None where it can."""
    if credit.credit != f"{credit.subscription}/{credit.cause}/{credit.period}":
        return "its id does not name its subscription, cause and period"
    if credit.revision < 1 or (credit.revision == 1 and credit.amount != credit.total):
        return "its revision, amount and total contradict each other"
    c = ledger_entries.c
    booked = connection.execute(
        select(c.account, c.currency)
        .where(c.subscription == credit.subscription, c.credit == credit.credit, c.kind == "credit")
        .limit(1)
    ).one_or_none()
    if booked is not None and (booked.account, booked.currency) != (credit.account, credit.currency):
        return "an earlier revision names another account or currency"
    return None


def _check_limits(connection: Connection, credit: Credit, day: date, limits: CreditLimits) -> LimitCheck:
    """Checks the daily limits for a credit that is booked on the local date `day`. No other credit can be
    booked until this transaction ends."""
    lock_bookings(connection)
    entry, check = ledger_entries.c, limit_checks.c
    held = select(func.coalesce(func.sum(entry.amount), 0)).join_from(
        ledger_entries, limit_checks, CHECK_OF_ENTRY
    )
    of_credit = held.where(entry.subscription == credit.subscription, entry.credit == credit.credit, IS_HELD)
    today = and_(check.day == day, check.currency == credit.currency)
    latest = check.entry.desc()
    account = select(check.granted_to_account).where(today, check.account == credit.account)
    every_account = select(check.granted_to_all).where(today)
    granted = GrantedToday(
        connection.execute(account.order_by(latest).limit(1)).scalar() or Amount(0),
        connection.execute(every_account.order_by(latest).limit(1)).scalar() or Amount(0),
    )
    return check_limits(credit.amount, connection.execute(of_credit).scalar_one(), granted, limits)


def lock_bookings(connection: Connection) -> None:
    """Makes all other bookings wait until this transaction ends, so that what is granted in a day is counted
    correctly.

    To rule out deadlocks, a transaction takes this lock after that of a subscription, never before. A process
    that stops in the middle of a booking loses its connection, and so the lock.
    """
    if connection.dialect.name == "postgresql":
        connection.execute(text(f"SET LOCAL idle_in_transaction_session_timeout = {_LOCK_IDLE_MS}"))
    lock_name(connection, "\0credits of the day")  # no subscription's id holds this character


def _store_credit(
    connection: Connection, credit: Credit, content: str, now: Instant, day: date, check: LimitCheck
) -> None:
    entry = connection.execute(
        insert(ledger_entries)
        .values(
            **values_of(credit, ledger_entries),
            journal_partition=credit.journal.partition,
            journal_offset=credit.journal.offset,
            journal_index=credit.journal.index,
            kind="credit",
            record=content,
            booked_at=now,
        )
        .returning(ledger_entries.c.sequence)
    ).scalar_one()
    connection.execute(
        insert(limit_checks).values(
            entry=entry,
            day=day,
            currency=credit.currency,
            account=credit.account,
            hold_reason=check.hold_reason,
            credit_limit=check.limit,
            granted_to_account=check.granted.account,
            granted_to_all=check.granted.all_accounts,
        )
    )
