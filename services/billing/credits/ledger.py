"""The credit ledger in the database. This module books each credit from the SLA service exactly once, and
reads the ledger's entries.

Two unique keys prevent a second booking: the credit's position in the SLA service's journal, and the credit's
id together with its revision. Entries are never deleted, so a duplicate record is recognised even years
later.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import date
from functools import partial
from itertools import groupby
from typing import Any, Literal

from msgspec import Struct, ValidationError
from msgspec.structs import replace
from sqlalchemy import (
    ColumnElement,
    Connection,
    Engine,
    Select,
    and_,
    bindparam,
    case,
    false,
    func,
    select,
    text,
)

from garant.client.author import current_author
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import Credit, CreditDecision
from garant.events.billing import GoodwillRevision
from garant.events.codec import decode_credit, decode_ledger_record, encode
from garant.events.restatements import encode_without_digest, is_restatement
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.balances import CreditBalance, LedgerEntry, ReviewReason, compute_balances
from services.billing.credits.claims.coverage import apply_claims, publish_claimed
from services.billing.credits.claims.deadlines import keep_deadline, read_deadlines
from services.billing.credits.conflicting import resolve_conflicting, store_conflicting
from services.billing.credits.earlier_reviews import keep_reviews
from services.billing.credits.events import publish_all_approved, publish_approved
from services.billing.credits.holds.imported import find_imported, lower_paid_before, mark_imported
from services.billing.credits.holds.reasons import find_review_reasons
from services.billing.credits.limits import CreditLimits, GrantedToday, LimitCheck, check_limits
from services.billing.credits.restated import RESTATED, find_restated, hold_restated
from services.billing.credits.restored_events import book_restored_events
from services.billing.credits.restrictions import read_restrictions
from services.billing.credits.write_offs.amounts import plan_reversals
from services.billing.credits.write_offs.declines import adjust_declines, find_replacements, lower_decline
from services.billing.credits.write_offs.entries import IS_DECLINE, book_write_offs, find_written_off
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import (
    claim_holds,
    claims,
    conflicting_credits,
    credit_restrictions,
    credit_reviews,
    ledger_entries,
    limit_checks,
    positions,
    releases,
    unbooked_events,
    write_offs,
)
from shared.calendar import local_date
from shared.database import Clock, insert_all, lock_name, lock_names, write_transaction
from shared.database.consumer_offsets import advance_offsets
from shared.database.long_lists import MAX_IN_QUERY
from shared.runtime.failpoints import failpoint
from shared.terms.credit_periods import split_credit_id

BookingResult = Literal["booked", "held", "repeat", "quarantined"]
"""The result of booking a credit revision:

- booked: the ledger has a new entry. A credit is booked even if its subscription is unknown.
- held: the ledger has a new entry, but no invoice deducts the credit yet, because it exceeds a daily limit or
  needs a review.
- repeat: the revision was booked before, so nothing changes.
- quarantined: the revision is conflicting. It contradicts the ledger or itself, so it is not booked. Staff
  can book only a restated credit's total (see `book_conflicting`). The word is a metric's label, so it stays.
"""

_LOCK_IDLE_MS = 30_000
"""How long a transaction that holds the booking lock may stay idle before PostgreSQL closes its
connection."""
_OTHER_CONTENT = "the same record or revision is booked with other content"

_Key = tuple[int | str | None, ...]
_POSITION = ("journal_partition", "journal_offset", "journal_index")
_OF_CREDIT = (
    "account",
    "subscription",
    "credit",
    "amount",
    "currency",
    "cause",
    "period",
    "revision",
    "total",
)
"""The names of the fields that are copied from a `Credit` event into its ledger entry."""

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
"""The SQL criterion that a daily limit still holds a ledger entry. The query must join `limit_checks`."""
NEEDS_REVIEW = and_(credit_reviews.c.reason.is_not(None), ledger_entries.c.sequence > _released_through)
"""The SQL criterion that a ledger entry still waits for a review. The query must join `credit_reviews`."""
HAS_CLAIM_HOLD = and_(claim_holds.c.entry.is_not(None), ledger_entries.c.sequence > _released_through)
"""The SQL criterion that a claim still awaits approval. The query must join `claim_holds`."""
CHECK_OF_ENTRY = limit_checks.c.entry == ledger_entries.c.sequence

IS_CLAIMED = (
    select(claims.c.sequence)
    .where(claims.c.subscription == ledger_entries.c.subscription, claims.c.credit == ledger_entries.c.credit)
    .where(claims.c.accepted)
    .correlate(ledger_entries)
    .exists()
)
"""The SQL criterion that a ledger entry belongs to a credit with an accepted claim."""

_derived: dict[str, ColumnElement[Any]] = {
    "kind": case((write_offs.c.entry.is_not(None), "write-off"), else_=ledger_entries.c.kind),
    "decline_reason": case((write_offs.c.entry.is_not(None) & IS_DECLINE, ledger_entries.c.note)),
    "held": IS_HELD,
    "has_claim_hold": HAS_CLAIM_HOLD,
    "review": case((NEEDS_REVIEW, credit_reviews.c.reason), (HAS_CLAIM_HOLD, "claim")),
    "needs_claim": func.coalesce(credit_restrictions.c.needs_claim, false()),
    "claim_until": credit_restrictions.c.claim_until,
    "is_renewed": func.coalesce(credit_restrictions.c.is_renewed, false()),
    "forfeits": func.coalesce(credit_restrictions.c.forfeits, false()),
    "claimed": case((credit_restrictions.c.needs_claim, IS_CLAIMED), else_=false()),
}
_entry_columns: list[ColumnElement[Any]] = [
    _derived[name].label(name) if name in _derived else ledger_entries.c[name]
    for name in LedgerEntry.__struct_fields__
]
# Built once, because every draft invoice runs this query, and building it takes longer than running it.
_ENTRIES = (
    select(*_entry_columns)
    .outerjoin_from(ledger_entries, limit_checks, CHECK_OF_ENTRY)
    .outerjoin(credit_restrictions, credit_restrictions.c.entry == ledger_entries.c.sequence)
    .outerjoin(credit_reviews, credit_reviews.c.entry == ledger_entries.c.sequence)
    .outerjoin(claim_holds, claim_holds.c.entry == ledger_entries.c.sequence)
    .outerjoin(write_offs, write_offs.c.entry == ledger_entries.c.sequence)
    .where(ledger_entries.c.subscription.in_(bindparam("ids", expanding=True)))
    .order_by(ledger_entries.c.sequence)
)
# Without `concat`, SQLite may search an index for every combination of subscription and credit.
_ENTRIES_OF_CREDITS = _ENTRIES.where(
    ledger_entries.c.credit.concat("").in_(bindparam("credits", expanding=True))
)
_unreleased: dict[str, ColumnElement[Any]] = {
    "held": limit_checks.c.hold_reason.is_not(None),
    "has_claim_hold": claim_holds.c.entry.is_not(None),
    "review": credit_reviews.c.reason,
}
_UNRELEASED_ENTRIES = _ENTRIES_OF_CREDITS.with_only_columns(
    *(_unreleased.get(column.name, column) for column in _entry_columns)
)
_RESTORED = select(unbooked_events.c.credit).where(
    unbooked_events.c.credit.in_(bindparam("credits", expanding=True))
)

_check = limit_checks.c
_of_day = _check.day == bindparam("day"), _check.currency == bindparam("currency")
_GRANTED_TO_ALL = select(_check.granted_to_all).where(*_of_day).order_by(_check.entry.desc()).limit(1)
_GRANTED_TO_ACCOUNTS = select(_check.account, _check.granted_to_account).where(
    _check.entry.in_(
        select(func.max(_check.entry))
        .where(*_of_day, _check.account.in_(bindparam("accounts", expanding=True)))
        .group_by(_check.account)
    )
)


def _select_by_key(value: str, key: Sequence[str]) -> Select[Any]:
    """Builds a query for `_read_by_key` that selects the column `value` by the columns in `key`. Each key
    column gets its own IN list, because SQLite uses no index for an IN list of tuples."""
    c = ledger_entries.c
    criteria = [c[name].in_(bindparam(f"key_{n}", expanding=True)) for n, name in enumerate(key)]
    return select(*(c[name] for name in (value, *key))).where(*criteria)


_RECORDS_BY_POSITION = _select_by_key("record", _POSITION)
_RECORDS_BY_REVISION = _select_by_key("record", ("credit", "revision"))
_SEQUENCES_BY_REVISION = _select_by_key("sequence", ("credit", "revision"))


def read_entries(connection: Connection, *subscriptions: str) -> list[LedgerEntry]:
    """The ledger entries of `subscriptions`, in the order in which they were booked."""
    entries: list[LedgerEntry] = []
    for start in range(0, len(subscriptions), MAX_IN_QUERY):
        rows = connection.execute(_ENTRIES, {"ids": subscriptions[start : start + MAX_IN_QUERY]})
        entries += [LedgerEntry(*row) for row in rows]
    return entries


def read_unreleased_entries(
    connection: Connection, subscriptions: Sequence[str], credits: Sequence[str]
) -> list[LedgerEntry]:
    """Returns the entries of `credits` (at most MAX_IN_QUERY) in booking order, as if no hold was lifted."""
    rows = connection.execute(_UNRELEASED_ENTRIES, {"ids": subscriptions, "credits": credits})
    return [LedgerEntry(*row) for row in rows]


class ReceivedCredit(Struct, frozen=True):
    """A credit revision to book. `record` is its raw Kafka record, and `origin` is that record's position.
    `renewal` is a new claim deadline, which applies if the customer had no chance to claim the credit.
    `is_imported` means that the credit would be smaller without imported downtime.

    Goodwill has a `decision` instead of a Kafka record. `was_held` means that a limit had put the goodwill on
    hold before a restore.

    `is_backdated` means that a restore books the revision at its original time. The credit's recovered events
    with a later time are then left for the caller to book.
    """

    credit: Credit
    record: bytes
    origin: str
    decision: CreditDecision | None = None
    was_held: bool = False
    renewal: date | None = None
    is_backdated: bool = False
    is_imported: bool = False

    @property
    def content(self) -> str:
        return self.record.decode("utf-8", "replace")  # a field that we do not know may hold any bytes


_Checked = tuple[ReceivedCredit, LimitCheck, dict[str, Any], ReviewReason | None]
"""A revision to store, with its limit check, its restrictions, and why it needs a review."""


def book_credits(
    engine: Engine,
    received: Sequence[ReceivedCredit],
    clock: Clock,
    limits: CreditLimits,
    offsets: Mapping[str, int] | None = None,
) -> list[BookingResult]:
    """Books up to MAX_IN_QUERY credit revisions in one transaction, and returns a result for each revision.
    The results are the same as if the revisions were booked one by one.

    The number of SQL statements does not grow with the size of the batch. Only rare revisions need statements
    of their own: those that are conflicting, restated, recovered after a restore, or change a write-off
    or an amount that was paid before Garant.

    The Kafka consumer's `offsets` are stored in the same transaction. A restore uses them to detect that the
    database has credits that Kafka has lost.
    """
    results: list[BookingResult] = []
    with write_transaction(engine) as connection:
        lock_bookings(connection, [one.credit.subscription for one in received])
        now, ids = clock(), [one.credit.credit for one in received]
        mark_imported(connection, {one.credit.credit for one in received if one.is_imported}, now)
        declined = select(ledger_entries.c.credit).where(ledger_entries.c.credit.in_(ids), IS_DECLINE)
        restated = {one.credit.credit for one in received if is_restatement(one.credit)}
        restated.update(find_restated(connection, [one.credit for one in received]))
        keep_reviews(connection, restated, now)  # `hold_restated` replaces their reviews
        singly = restated.union(connection.scalars(_RESTORED.union(declined), {"credits": ids}))
        for is_single, group in groupby(received, lambda one: one.credit.credit in singly):
            if is_single:
                results += [
                    hold_restated(connection, one.credit, one.content, one.origin, now)
                    or book_restored(connection, one, now, limits)
                    for one in group
                ]
            else:
                outcomes, balances = _book(connection, list(group), now, limits)
                publish_all_approved(connection, balances, lambda: now)
                claimed = apply_claims(connection, balances, now, limits.review_claims)
                publish_claimed(connection, claimed, now)
                _lower_paid_before(connection, balances, now)
                results += outcomes
        if revised := {one.credit.subscription for one in received if one.credit.revision > 1}:
            for subscription in find_written_off(connection, revised):
                reverse_write_offs(connection, subscription, now)
        advance_offsets(connection, positions, offsets or {})
        failpoint("billing.credit.booking")
    return results


def _lower_paid_before(connection: Connection, balances: Sequence[CreditBalance], now: Instant) -> None:
    """Applies `lower_paid_before` to the overpaid credits that rest on imported history."""
    overpaid = [one for one in balances if one.settled > one.payable]
    if overpaid and (imported := find_imported(connection, {one.credit for one in overpaid})):
        entries = _read_entries_by_credit(connection, [one for one in overpaid if one.credit in imported])
        for of_credit in entries.values():
            lower_paid_before(connection, of_credit, now)


def book_conflicting(engine: Engine, id: int, resolution: str, clock: Clock, review: bool = False) -> None:
    """Accepts the new total of a conflicting credit that was restated (recalculated under changed rules).
    Resolves the conflict, and books one more revision that brings the ledger to the new total.
    The daily limits do not apply to that revision.

    Raises NotFound for an unknown `id`, and InvalidRequest if the credit conflicts for another reason.
    Raises Conflict if a later total has arrived, or if the credit contradicts the ledger in more than
    its total.
    """
    with write_transaction(engine) as connection:
        if (row := connection.execute(select(conflicting_credits).filter_by(id=id)).first()) is None:
            raise NotFound(f"no conflicting credit {id}; see `garant credit quarantine`")
        if not row.reason.startswith(RESTATED):
            raise InvalidRequest(f"{id} is not a restated credit, so it cannot be booked; leave out --book")
        lock_bookings(connection, [row.subscription])
        resolve_conflicting(connection, id, resolution, clock)
        of_credit = (
            conflicting_credits.c.credit == row.credit,
            conflicting_credits.c.reason.startswith(RESTATED),
        )
        if (newest := connection.scalar(select(func.max(conflicting_credits.c.id)).where(*of_credit))) != id:
            raise Conflict(f"{newest} has a later total of {row.credit}; resolve {id} without --book")
        credit, now = decode_credit(row.record.encode()), clock()
        entries = _read_entries_by_credit(connection, [credit])[row.subscription, row.credit]
        credit = replace(
            credit,
            revision=max((one.revision or 0 for one in entries), default=0) + 1,
            amount=Amount(credit.total - sum(one.amount for one in entries if one.kind == "credit")),
        )
        limits = CreditLimits(None, None, accepted_terms(connection).zone, review_claims=review)
        received = ReceivedCredit(credit, encode(credit), row.origin)
        if book_restored(connection, received, now, limits) == "quarantined":
            raise Conflict(f"{row.credit} contradicts the ledger in more than its total; run `garant verify`")
        reverse_write_offs(connection, row.subscription, now)


def book_decided(connection: Connection, revisions: Sequence[ReceivedCredit], limits: CreditLimits) -> None:
    """Books goodwill credits or changes to them, and publishes each decision. Call `lock_bookings` first."""
    for start in range(0, len(revisions), MAX_IN_QUERY):
        for decision, group in groupby(revisions[start : start + MAX_IN_QUERY], lambda one: one.decision):
            assert decision is not None  # noqa: S101 - all goodwill has one
            _, balances = _book(connection, list(group), decision.at, limits)
            balances = [lower_decline(connection, one, -one.open, decision.at) for one in balances]
            publish_all_approved(connection, balances, partial(Instant, decision.at), decision)


def book_restored(
    connection: Connection, received: ReceivedCredit, now: Instant, limits: CreditLimits
) -> BookingResult:
    """Books one credit revision, and then the events that a restore recovered for the credit from
    billing.credits. Those events may release or settle the credit."""
    (result,), balances = _book(connection, [received], now, limits)
    if not balances:
        return result
    # Recovered events say whether a claim had to wait, whatever the setting is now.
    has_events = connection.scalar(_RESTORED, {"credits": [received.credit.credit]})
    apply_claims(connection, balances, now, limits.review_claims and not has_events)
    until = now if received.is_backdated else None
    is_approved = book_restored_events(
        connection, received.credit.subscription, received.credit.credit, until
    )
    adjust_declines(connection, read_entries(connection, received.credit.subscription), now)
    publish_restored(connection, received.credit.subscription, received.credit.credit, now)
    return "booked" if is_approved else result


def publish_restored(connection: Connection, subscription: str, credit: str, now: Instant) -> None:
    """Publishes the credit like `publish_credit`, and applies `lower_paid_before`. Does nothing while the
    credit has unbooked events that a restore has recovered, because its balance is then out of date."""
    if not connection.scalar(_RESTORED, {"credits": [credit]}):
        _lower_paid_before(connection, [publish_credit(connection, subscription, credit, lambda: now)], now)


def _book(
    connection: Connection, received: Sequence[ReceivedCredit], now: Instant, limits: CreditLimits
) -> tuple[list[BookingResult], list[CreditBalance]]:
    """Decides for each revision in turn whether it is booked, held, a repeat or conflicting, and stores the
    new ledger entries. Returns the result of each revision, and the credit's balance after each new entry."""
    credits, day = [one.credit for one in received], local_date(now, limits.zone)
    records, entries = _read_records(connection, credits), _read_entries_by_credit(connection, credits)
    to_accounts, to_all = _read_granted(connection, credits, day)
    replacements = find_replacements(connection, credits, now, any(one.is_backdated for one in received))
    deadlines = read_deadlines(connection, credits)
    results: list[BookingResult] = []
    balances: list[CreditBalance] = []
    new: list[_Checked] = []
    for one, review in zip(received, find_review_reasons(connection, credits), strict=True):
        credit, content, keys = one.credit, one.content, _unique_keys(one.credit)
        earlier = [records[key] for key in keys if key in records and None not in key]
        of_credit = entries[credit.subscription, credit.credit]
        if content in earlier or any(_is_same_revision(credit, record) for record in earlier):
            results.append("repeat")
        elif reason := _OTHER_CONTENT if earlier else _find_contradiction(credit, of_credit):
            store_conflicting(connection, credit, content, reason, one.origin, now)
            results.append("quarantined")
        else:
            currency, account = credit.currency, (credit.currency, credit.account)
            granted = GrantedToday(to_accounts.get(account, Amount(0)), to_all[currency])
            held_amount = Amount(sum(entry.amount for entry in of_credit if entry.held))
            check = check_limits(credit.amount, held_amount, granted, limits.for_currency(currency))
            if one.was_held and check.hold_reason is None:
                check = LimitCheck("account-day", Amount(0), granted)
            is_held = check.hold_reason is not None
            to_accounts[account], to_all[currency] = check.granted.account, check.granted.all_accounts
            records.update(dict.fromkeys(keys, content))
            so_far = deadlines[credit.subscription]
            restrictions = keep_deadline(credit, so_far, limits.zone, day, one.renewal)
            values = _entry_values(credit, now) | restrictions
            before = next(iter(compute_balances(of_credit)), None)
            was_declined = credit.credit in replacements or (before and before.decline_reason)
            if (was_declined and credit.amount > 0) or (before and before.review == "declined"):
                # The answer for an import decides on the rise, but must not pay what replaces a decline.
                is_asked = review == "imported" and credit.credit not in replacements
                review = review if review == "unpromised" or is_asked else "declined"
            of_credit.append(LedgerEntry(sequence=0, held=is_held, review=review, **values))
            balances += compute_balances(of_credit)
            new.append((one, check, restrictions, review))
            waits_for_release = (is_held or review) and credit.amount > 0 and not balances[-1].is_unclaimed
            results.append("held" if waits_for_release else "booked")
    _store_credits(connection, new, now, day)
    return results, balances


def publish_credit(
    connection: Connection, subscription: str, credit: str, clock: Clock, author: str | None = None
) -> CreditBalance:
    """Publishes what invoices may now deduct of a credit (see `publish_approved`). Returns its balance."""
    entries = [one for one in read_entries(connection, subscription) if one.credit == credit]
    (balance,) = compute_balances(entries)
    publish_approved(connection, balance, clock, author=author)
    return balance


def reverse_write_offs(connection: Connection, subscription: str, now: Instant) -> None:
    """Reduces write-offs that have become too high, because the credit was later lowered or deducted. Call
    this in the transaction that lowers or deducts the credit. Otherwise the customer would appear to owe the
    difference."""
    adjust_declines(connection, read_entries(connection, subscription), now)
    balances = compute_balances(read_entries(connection, subscription))
    book_write_offs(connection, plan_reversals(balances), now)


def _is_same_revision(credit: Credit, record: str) -> bool:
    """Whether `credit` is the same revision as the booked Kafka `record`.

    The comparison ignores `journal.digest` and `journal.index`, which depend on other events. After the SLA
    service's rules have changed, an unchanged revision can arrive again with different values in these two
    fields.
    """
    return encode_without_digest(decode_ledger_record(record.encode())) == encode_without_digest(credit)


def _position(credit: Credit) -> _Key:
    if isinstance(credit, GoodwillRevision):
        return None, 0, None  # the table demands an offset, and a key with NULL equals no other key
    return credit.journal.partition, credit.journal.offset, credit.journal.index


def _unique_keys(credit: Credit) -> tuple[_Key, _Key]:
    return _position(credit), (credit.credit, credit.revision)


def _read_by_key(connection: Connection, query: Select[Any], wanted: Sequence[_Key]) -> dict[_Key, Any]:
    """Runs a query from `_select_by_key`, and returns the selected value of each ledger entry by its key. The
    result may also contain keys that are not in `wanted`."""
    columns = {f"key_{n}": list(set(values)) for n, values in enumerate(zip(*wanted, strict=True))}
    return {tuple(row[1:]): row[0] for row in connection.execute(query, columns).all()}


def _read_records(connection: Connection, credits: Sequence[Credit]) -> dict[_Key, str]:
    """Returns the Kafka records of earlier bookings that `credits` may duplicate. A record is found by its
    journal position, or by its credit id and revision. The result's keys are those of `_unique_keys`."""
    at, revisions = zip(*map(_unique_keys, credits), strict=True)
    by_position = _read_by_key(connection, _RECORDS_BY_POSITION, at)
    return by_position | _read_by_key(connection, _RECORDS_BY_REVISION, revisions)


def _read_entries_by_credit(
    connection: Connection, credits: Sequence[Credit | CreditBalance]
) -> defaultdict[tuple[str, str], list[LedgerEntry]]:
    wanted = {"ids": [one.subscription for one in credits], "credits": [one.credit for one in credits]}
    entries = defaultdict[tuple[str, str], list[LedgerEntry]](list)
    for row in connection.execute(_ENTRIES_OF_CREDITS, wanted).all():
        entries[row.subscription, row.credit].append(LedgerEntry(**row._mapping))
    return entries


def _read_granted(
    connection: Connection, credits: Sequence[Credit], day: date
) -> tuple[dict[tuple[str, str], Amount], dict[str, Amount]]:
    """Returns the amounts that were granted on `day` (see `GrantedToday`) as two dicts: each account's total
    by (currency, account), and the total of all accounts by currency."""
    to_accounts: dict[tuple[str, str], Amount] = {}
    to_all: dict[str, Amount] = {}
    for currency in {one.currency for one in credits}:
        today = {"day": day, "currency": currency}
        accounts = [one.account for one in credits if one.currency == currency]
        for account, amount in connection.execute(_GRANTED_TO_ACCOUNTS, today | {"accounts": accounts}):
            to_accounts[currency, account] = amount
        to_all[currency] = connection.execute(_GRANTED_TO_ALL, today).scalar() or Amount(0)
    return to_accounts, to_all


def _find_contradiction(credit: Credit, entries: Sequence[LedgerEntry]) -> str | None:
    """Returns why a new revision contradicts itself or the booked `entries` of its credit, or None if the
    revision can be booked."""
    if credit.cause in ("response", "goodwill"):
        if split_credit_id(credit.credit)[:2] != (credit.subscription, credit.cause):
            return "its id does not name its subscription, cause and ticket"
    elif credit.credit != f"{credit.subscription}/{credit.cause}/{credit.period}":
        return "its id does not name its subscription, cause and period"
    if credit.revision < 1 or (credit.revision == 1 and credit.amount != credit.total):
        return "its revision, amount and total contradict each other"
    try:
        read_restrictions(credit)
    except ValidationError as error:
        return f"its calculation has conditions that billing cannot read: {error}"
    booked = next((one for one in entries if one.kind == "credit"), None)
    if booked is not None and (booked.account, booked.currency) != (credit.account, credit.currency):
        return "an earlier revision names another account or currency"
    return None


def lock_bookings(connection: Connection, subscriptions: Sequence[str] = ()) -> None:
    """Locks `subscriptions`, and then blocks all other bookings until this transaction ends, so that the
    daily totals for the credit limits are correct.

    To avoid deadlocks, a transaction must take the booking lock after its subscription locks, never before
    them. If a process hangs in the middle of a booking, PostgreSQL closes its connection, which releases the
    locks.
    """
    if connection.dialect.name == "postgresql":
        connection.execute(text(f"SET LOCAL idle_in_transaction_session_timeout = {_LOCK_IDLE_MS}"))
    lock_names(connection, subscriptions)
    lock_name(connection, "\0credits of the day")  # no subscription's id holds this character


def _entry_values(credit: Credit, now: Instant) -> dict[str, Any]:
    return {name: getattr(credit, name) for name in _OF_CREDIT} | {"kind": "credit", "booked_at": now}


def _store_credits(connection: Connection, new: Sequence[_Checked], now: Instant, day: date) -> None:
    """Inserts new revisions' ledger entries, with their limit checks, restrictions and reviews. The order
    of `new` is kept, because each limit check holds a running total of the day."""
    if not new:
        return
    keys = [(one.credit.credit, one.credit.revision) for one, *_ in new]
    entries = [
        _entry_values(one.credit, now)
        | dict(zip(_POSITION, _position(one.credit), strict=True), record=one.content)
        | {
            "note": one.decision and one.decision.reason,
            "author": one.decision.author if one.decision else current_author(),
        }
        for one, *_ in new
    ]
    insert_all(connection, ledger_entries, entries)
    sequences = _read_by_key(connection, _SEQUENCES_BY_REVISION, keys)
    checks = [
        {
            "entry": sequences[key],
            "day": day,
            "currency": one.credit.currency,
            "account": one.credit.account,
            "hold_reason": check.hold_reason,
            "credit_limit": check.limit,
            "granted_to_account": check.granted.account,
            "granted_to_all": check.granted.all_accounts,
        }
        for (one, check, *_), key in zip(new, keys, strict=True)
    ]
    insert_all(connection, limit_checks, checks)
    restrictions = [
        {"entry": sequences[key], **values}
        for (_, _, values, _), key in zip(new, keys, strict=True)
        if values
    ]
    insert_all(connection, credit_restrictions, restrictions)
    reviews = [
        {"entry": sequences[_unique_keys(one.credit)[1]], "reason": why} for one, *_, why in new if why
    ]
    insert_all(connection, credit_reviews, reviews)
