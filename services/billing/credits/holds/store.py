"""Puts booked credits on hold for review, or lifts their hold, when billing receives new data about them.
Also records the decision of staff to decline a credit."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from datetime import date

import structlog
from sqlalchemy import Connection, Engine, delete, select

from garant.errors import Conflict
from garant.events import CreditDecision, MonthClosed
from garant.events.codec import decode_ledger_record
from garant.money import Amount, format_amount
from garant.terms import BUILT_IN_VERSION
from services.billing.credits.balances import DECLINE, CreditBalance, compute_balances
from services.billing.credits.email_queue import queue_credits
from services.billing.credits.events import publish_all_approved
from services.billing.credits.holds.reasons import find_review_reasons
from services.billing.credits.ledger import lock_bookings, read_entries, reverse_write_offs
from services.billing.credits.search import credit_subscription, read_credit
from services.billing.credits.write_offs.declines import book_decline, end_increase_hold
from services.billing.credits.write_offs.entries import book_write_offs
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.closed_months import put_closed_months
from services.billing.tables import MAX_IN_QUERY, credit_reviews, ledger_entries
from shared.calendar import period_containing
from shared.database import Clock, insert_all, lock_names, read_transaction, wall_clock, write_transaction

log = structlog.get_logger()


def update_reviews(connection: Connection, credits: Collection[str], clock: Clock) -> None:
    """Decides again whether each of the given credits needs a review, and approves the credits that no longer
    need it. Ids that are not in the ledger are ignored. The function locks the credits' subscriptions."""
    if not credits:
        return
    c, subscriptions = ledger_entries.c, {credit_subscription(one) for one in credits}
    lock_names(connection, subscriptions)
    revisions = (
        select(c.sequence, c.subscription, c.credit, c.record, credit_reviews.c.reason)
        .outerjoin_from(ledger_entries, credit_reviews)
        # With the plain column, SQLite may look every pair of a subscription and a credit up in an index.
        .where(c.subscription.in_(subscriptions), c.credit.concat("").in_(credits), c.kind == "credit")
    )
    last = {row.credit: row for row in connection.execute(revisions.order_by(c.revision))}.values()
    reasons = find_review_reasons(connection, [decode_ledger_record(row.record.encode()) for row in last])
    found = zip(last, reasons, strict=True)
    changed = {row: reason for row, reason in found if row.reason not in (reason, "restated", "declined")}
    if not changed:
        return
    connection.execute(
        delete(credit_reviews).where(credit_reviews.c.entry.in_([r.sequence for r in changed]))
    )
    held = [{"entry": row.sequence, "reason": reason} for row, reason in changed.items() if reason]
    insert_all(connection, credit_reviews, held)
    lifted = {row.credit: row.subscription for row, reason in changed.items() if reason is None}
    balances = compute_balances(read_entries(connection, *set(lifted.values())))
    publish_all_approved(connection, [one for one in balances if one.credit in lifted], clock)
    log.info("billing.reviews.updated", held=len(held), lifted=len(lifted))


def store_closed_months(
    engine: Engine,
    closed: Iterable[MonthClosed],
    credits_partition: str,
    credits_offset: int,
    clock: Clock = wall_clock,
) -> None:
    """Stores closed months with `put_closed_months`, and decides again whether their uptime credits need a
    review. A month's unmeasured time can put its credit on hold, or lift the hold."""
    closed = list(closed)
    credits = {credit_of_period(event) for event in closed if (event.longer or event).met is False}
    with write_transaction(engine) as connection:
        put_closed_months(connection, closed, credits_partition, credits_offset)
        update_reviews(connection, credits, clock)


def credit_of_period(event: MonthClosed) -> str:
    """The id of the uptime credit for the period that ends with this month."""
    period = period_containing(date.fromisoformat(f"{event.month}-01"), event.length).name
    return f"{event.subscription}/uptime/{period}"


def review_built_in_credits(engine: Engine, clock: Clock) -> None:
    """Puts booked credits on hold if they were granted under the built-in terms, and the vendor has since
    declared that those terms never applied."""
    with read_transaction(engine) as connection:
        if accepted_terms(connection).is_promised(BUILT_IN_VERSION):
            return
    with write_transaction(engine) as connection:
        lock_bookings(connection)  # waits for a booking that has read the terms before they changed
    c = ledger_entries.c
    with read_transaction(engine) as connection:
        credits = connection.scalars(select(c.credit).where(c.record.contains(BUILT_IN_VERSION))).all()
    for start in range(0, len(credits), MAX_IN_QUERY):
        with write_transaction(engine) as connection:
            update_reviews(connection, credits[start : start + MAX_IN_QUERY], clock)


def decline_credits(engine: Engine, credits: Collection[str], author: str, clock: Clock) -> list[str]:
    """Writes off the given credits if they are on hold because the vendor never promised them. Returns the
    ids of the credits that it wrote off."""
    subscriptions = {credit_subscription(one) for one in credits}
    with write_transaction(engine) as connection:
        lock_names(connection, subscriptions)
        balances = compute_balances(read_entries(connection, *subscriptions))
        declined = [
            one for one in balances if one.credit in credits and one.held and one.review == "unpromised"
        ]
        book_write_offs(connection, [(one, one.open) for one in declined], clock(), declined_by=author)
    return [one.credit for one in declined]


def decide_declines(
    engine: Engine, credits: Mapping[str, Amount | None], author: str, reason: str, clock: Clock
) -> list[str]:
    """Declines all that the customer has not received of each credit, or takes the declines back if `reason`
    is empty. Returns the ids of the credits that changed. Raises NotFound, and Conflict if a credit is
    incomplete or the amount to decline is not the expected one in `credits`."""
    changed = []
    with write_transaction(engine) as connection:
        lock_names(connection, {credit_subscription(one) for one in credits})
        for credit, expected in credits.items():
            balance, _ = read_credit(connection, credit)
            unpaid = balance.open + balance.claimable
            if not (unpaid > 0 if reason else balance.decline_reason or balance.is_declined):
                continue
            if balance.incomplete:
                raise Conflict(f"revisions of {credit} are missing; try again later, or run `garant verify`")
            if expected not in (None, unpaid):
                raise Conflict(f"{format_amount(unpaid)} of {credit} is unpaid now; review and decline that")
            amount = Amount(balance.granted - balance.used - balance.settled if reason else 0)
            _decide(connection, balance, CreditDecision(DECLINE, amount, reason, author, clock()))
            changed.append(credit)
    return changed


def _decide(connection: Connection, balance: CreditBalance, decision: CreditDecision) -> None:
    if balance.written_off:  # a forfeited part would become payable in place of the declined part
        book_write_offs(connection, [(balance, -balance.written_off)], decision.at)
    book_decline(connection, balance, decision)
    end_increase_hold(connection, balance.credit)
    reverse_write_offs(connection, balance.subscription, decision.at)
    balance, _ = read_credit(connection, balance.credit)
    publish_all_approved(connection, [balance], lambda: decision.at, decision)
    queue_credits(connection, (), [balance], lambda: decision.at)
