"""Lists and releases the credits that are on hold because of a daily limit or a review (ADR 0012)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import date
from hashlib import sha256

from msgspec import Struct, json
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, case, cast, func, insert, select

from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import CreditDecision
from garant.events.codec import decode_credit
from garant.money import Amount, format_amount
from garant.time import Instant, format_instant
from services.billing.credits.balances import OWED, CreditBalance, ReviewReason, compute_balances
from services.billing.credits.email_queue import queue_credits
from services.billing.credits.events import publish_all_approved
from services.billing.credits.holds.owed import OwedCredit, mark_owed
from services.billing.credits.holds.reasons import find_review_reasons
from services.billing.credits.holds.store import update_reviews
from services.billing.credits.ledger import CHECK_OF_ENTRY, publish_credit, read_entries
from services.billing.credits.limits import HoldReason
from services.billing.credits.search import credit_subscription, read_last_revisions
from services.billing.credits.sums import HELD_CREDITS
from services.billing.tables import Among, imported_credits, is_among, ledger_entries, limit_checks, releases
from shared.database import Clock, insert_all, lock_name, lock_names, write_transaction


class HeldCredit(Struct, frozen=True):
    """A credit that is on hold until staff release it. `amount` is its open amount, in hundredths.

    `limit` is the daily limit that the credit exceeded on the date `day`, and `granted` is how much of that
    limit had been used already. `because` shows whether it is the limit of the account or of all accounts. A
    credit that is held only for a `review` is reported as exceeding an account limit of 0.
    """

    account: str
    subscription: str
    credit: str
    amount: Amount
    currency: str
    because: HoldReason
    limit: Amount
    granted: Amount
    day: date
    held_at: Instant
    entry: int
    """The sequence number of the ledger entry that caused the hold."""
    review: ReviewReason | None = None


def list_held_credits(
    connection: Connection,
    after: int = 0,
    limit: int | None = None,
    subscription: str | None = None,
    among: Among = None,
) -> list[HeldCredit]:
    """Returns up to `limit` held credits, oldest hold first, starting after the ledger entry number `after`.
    `subscription` or `among` restricts the list to those subscriptions."""
    held, check = HELD_CREDITS.c, limit_checks.c
    is_of_all = check.hold_reason == "day"
    query = (
        select(
            *(check.account, held.subscription, held.credit, check.currency, check.day, check.entry),
            cast(held.amount, ledger_entries.c.amount.type).label("amount"),
            held.review,
            case((is_of_all, "day"), else_="account-day").label("because"),
            func.coalesce(check.credit_limit, 0).label("limit"),
            case((is_of_all, check.granted_to_all), else_=check.granted_to_account).label("granted"),
            ledger_entries.c.booked_at.label("held_at"),
        )
        .join_from(HELD_CREDITS, limit_checks, check.entry == held.entry)
        .join(ledger_entries, CHECK_OF_ENTRY)
        .where(held.entry > after, is_among(held.subscription, among))
    )
    if subscription is not None:
        query = query.where(held.subscription == subscription)
    return [HeldCredit(**row._mapping) for row in connection.execute(query.order_by(held.entry).limit(limit))]


def release_credit(
    engine: Engine,
    subscription: str,
    credit: str,
    amount: Amount | None,
    key: str,
    author: str,
    reason: str,
    clock: Clock,
) -> bool:
    """Releases a held credit, so that invoices may deduct all of its revisions that are booked by now.

    `amount` is the amount that `author` expects to release, and None accepts any amount. A released credit
    does not count towards the daily limits. Its later revisions are checked against the limits again.
    The release of an imported credit leaves any other review in force (see `_confirm_owed`).

    `key` is an idempotency key: the function returns False if the credit was already released with it. Raises
    NotFound for an unknown credit, and Conflict if the key was used for a different request. Raises
    InvalidRequest if the credit is not held, or if the held amount differs from `amount`.
    """
    with write_transaction(engine) as connection:
        lock_name(connection, subscription)
        c = releases.c
        earlier = connection.execute(
            select(c.credit, c.amount).where(c.subscription == subscription, c.release_key == key)
        ).one_or_none()
        if connection.scalar(select(imported_credits.c.credit).filter_by(credit=credit, release_key=key)):
            return False
        if earlier is not None:
            if earlier.credit != credit or amount not in (None, earlier.amount):
                raise Conflict(f"release {key!r} was already used for a different request; choose a new ID")
            return False
        entries = [one for one in read_entries(connection, subscription) if one.credit == credit]
        if not entries:
            raise NotFound(f"no credit {credit} of {subscription}; see `garant credit held`")
        (balance,) = compute_balances(entries)
        if balance.claimable:
            raise InvalidRequest(f"{credit} is not claimed; record the claim with `garant credit claim`")
        if not balance.held:
            raise InvalidRequest(_why_not_held(connection, subscription, credit))
        if amount not in (None, balance.open):
            raise InvalidRequest(
                f"{format_amount(balance.open)} of {credit} is now on hold; review and release that"
            )
        if _confirm_owed(connection, [balance], {credit: key}, author, clock):
            return True
        connection.execute(
            insert(releases).values(
                subscription=subscription,
                credit=credit,
                through_entry=max(one.sequence for one in entries if one.held or one.review),
                amount=balance.open,
                release_key=key,
                author=author,
                reason=reason,
                released_at=clock(),
            )
        )
        publish_credit(connection, subscription, credit, clock, author)
        return True


def release_credits(
    engine: Engine, amounts: Mapping[str, Amount], key: str, author: str, reason: str, clock: Clock
) -> list[str]:
    """Releases up to MAX_IN_QUERY held credits in one transaction, and returns the ids of those released.

    `amounts` maps each credit's id to the amount that `author` expects to release. A credit is skipped if it
    is unknown, is not held, is held with a different amount, or was already released with the same `key`. A
    claim that awaits approval is skipped too, so that staff do not approve it unnoticed in a bulk release.

    An imported credit can be released while it is unclaimed or awaits approval (see `_confirm_owed`).
    """
    subscriptions = list({credit_subscription(one) for one in amounts})
    # Release keys must be unique within a subscription, which may have several of these credits.
    keys = {one: f"{key}/{sha256(one.encode()).hexdigest()[:16]}" for one in amounts}
    with write_transaction(engine) as connection:
        lock_names(connection, subscriptions)
        c, now = releases.c, clock()
        used = set(connection.scalars(select(c.release_key).where(c.subscription.in_(subscriptions))))
        entries = [one for one in read_entries(connection, *subscriptions) if one.credit in amounts]
        last_held = {one.credit: one.sequence for one in entries if one.held or one.review}
        answered = select(imported_credits.c.release_key).where(imported_credits.c.credit.in_(amounts))
        used.update(connection.scalars(answered))
        balances = [
            one
            for one in compute_balances(entries)
            if 0 < one.open + one.claimable == amounts[one.credit] and keys[one.credit] not in used
        ]
        owed = _confirm_owed(connection, balances, keys, author, clock)
        released = [
            one for one in balances if one.held and not one.awaits_approval and one.credit not in owed
        ]
        rows = [
            {
                "subscription": one.subscription,
                "credit": one.credit,
                "through_entry": last_held[one.credit],
                "amount": one.open,
                "release_key": keys[one.credit],
                "author": author,
                "reason": reason,
                "released_at": now,
            }
            for one in released
        ]
        insert_all(connection, releases, rows)
        approved = [replace(one, held_amount=Amount(0), review=None) for one in released]
        publish_all_approved(connection, approved, clock, author=author)
    return [*(one.credit for one in released), *sorted(owed)]


def _confirm_owed(
    connection: Connection,
    balances: Sequence[CreditBalance],
    keys: Mapping[str, str],
    author: str,
    clock: Clock,
) -> set[str]:
    """Ends only the hold for imported history, for those credits that also wait for another review, a claim
    or its approval. Returns their ids. A row in `releases` would end all of these at once."""
    if not (imported := {one.credit: one for one in balances if one.review == "imported"}):
        return set()
    last = [decode_credit(json.encode(one)) for one in read_last_revisions(connection, imported).values()]
    reasons = find_review_reasons(connection, last, are_owed=True)
    doubtful = {one.credit for one, reason in zip(last, reasons, strict=True) if reason}
    owed = [one for one in imported.values() if one.credit in doubtful or one.claimable or one.has_claim_hold]
    answer = CreditDecision(OWED, Amount(0), "not paid before Garant", author, clock())
    publish_all_approved(connection, owed, clock, answer)  # so that a restore finds the answer
    until = {one.credit: one.claim_until for one in owed if one.claimable}
    rows = [
        OwedCredit(one.subscription, one.credit, one.granted, until.get(one.credit), keys[one.credit])
        for one in owed
    ]
    mark_owed(connection, rows, answer)
    queue_credits(connection, (), [one for one in owed if one.claimable], clock)
    update_reviews(connection, ids := {one.credit for one in owed}, clock)
    return ids


def _why_not_held(connection: Connection, subscription: str, credit: str) -> str:
    c = releases.c
    last = connection.execute(
        select(c.author, c.released_at)
        .where(c.subscription == subscription, c.credit == credit)
        .order_by(c.sequence.desc())
        .limit(1)
    ).one_or_none()
    if last is None:
        return f"{credit} is not held"
    return f"{credit} is not held: {last.author} released it at {format_instant(last.released_at)}"
