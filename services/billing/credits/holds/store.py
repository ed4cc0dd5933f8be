"""Puts booked credits on hold for review, or lifts their hold, when billing receives new data."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from datetime import date
from itertools import batched

import structlog
from msgspec import json
from sqlalchemy import Connection, Engine, delete, select

from garant.events import MonthClosed
from garant.events.codec import decode_ledger_record
from garant.terms import BUILT_IN_VERSION
from services.billing.credits.balances import compute_balances
from services.billing.credits.earlier_reviews import keep_reviews
from services.billing.credits.events import publish_all_approved
from services.billing.credits.holds.reasons import find_review_reasons
from services.billing.credits.holds.unpromised import as_chosen
from services.billing.credits.ledger import lock_bookings, read_entries, reverse_write_offs
from services.billing.credits.search import credit_subscription
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.closed_months import put_closed_months
from services.billing.subscriptions.mismatches import HistoryEvent
from services.billing.tables import credit_reviews, ledger_entries, published_histories
from shared.calendar import period_containing
from shared.database import Clock, insert_all, lock_names, read_transaction, wall_clock, write_transaction
from shared.database.long_lists import MAX_IN_QUERY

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
        # Without `concat`, SQLite may search an index for every combination of subscription and credit.
        .where(c.subscription.in_(subscriptions), c.credit.concat("").in_(credits), c.kind == "credit")
    )
    last = {row.credit: row for row in connection.execute(revisions.order_by(c.revision))}.values()
    reasons = find_review_reasons(connection, [decode_ledger_record(row.record.encode()) for row in last])
    found = zip(last, reasons, strict=True)
    changed = {row: reason for row, reason in found if row.reason not in (reason, "restated", "declined")}
    if not changed:
        return
    keep_reviews(connection, [row.credit for row in changed], clock())
    connection.execute(
        delete(credit_reviews).where(credit_reviews.c.entry.in_([r.sequence for r in changed]))
    )
    held = [{"entry": row.sequence, "reason": reason} for row, reason in changed.items() if reason]
    insert_all(connection, credit_reviews, held)
    entries = read_entries(connection, *{row.subscription for row in changed})
    reviews = {row.credit: reason for row, reason in changed.items()}
    balances = [one for one in compute_balances(entries) if one.credit in reviews]
    # A credit that was written off because nobody promised it is open again once that reason has ended.
    for subscription in {one.subscription for one in balances if one.written_off}:
        reverse_write_offs(connection, subscription, clock())
    lifted = [one for one in balances if reviews[one.credit] is None]
    publish_all_approved(connection, lifted, clock)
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


def store_published_histories(
    engine: Engine, histories: Mapping[str, list[HistoryEvent]], clock: Clock, *, are_all: bool = False
) -> None:
    """Stores `histories`, and updates their credits' reviews. With `are_all`, deletes all other histories."""
    new = {id: json.encode(events).decode() for id, events in histories.items()}
    with read_transaction(engine) as connection:
        old = dict[str, str](connection.execute(select(published_histories)).all()) if are_all else {}
    changed, c = sorted(id for id in old | new if old.get(id) != new.get(id)), ledger_entries.c
    for ids in batched(changed, MAX_IN_QUERY, strict=False):
        with write_transaction(engine) as connection:
            lock_names(connection, ids)
            connection.execute(delete(published_histories).where(published_histories.c.subscription.in_(ids)))
            rows = [{"subscription": id, "events": new[id]} for id in ids if id in new]
            insert_all(connection, published_histories, rows)
            credits = connection.scalars(select(c.credit).where(c.subscription.in_(ids)).distinct()).all()
            for some in batched(credits, MAX_IN_QUERY, strict=False):
                update_reviews(connection, some, clock)


def review_built_in_credits(engine: Engine, clock: Clock) -> None:
    """Holds the booked credits that were granted under the built-in terms, unless the vendor has chosen those
    terms. If the vendor has, lifts these holds. Call this when the terms or the choice have changed."""
    with write_transaction(engine) as connection:
        lock_bookings(connection)  # waits for any booking that still uses the old terms or the old choice
    c = ledger_entries.c
    with read_transaction(engine) as connection:
        if as_chosen(connection, accepted_terms(connection)).is_promised(BUILT_IN_VERSION):
            query = select(c.credit).join(credit_reviews).where(credit_reviews.c.reason == "unpromised")
        else:
            query = select(c.credit).where(c.record.contains(BUILT_IN_VERSION))
        credits = connection.scalars(query).all()
    for start in range(0, len(credits), MAX_IN_QUERY):
        with write_transaction(engine) as connection:
            update_reviews(connection, credits[start : start + MAX_IN_QUERY], clock)
