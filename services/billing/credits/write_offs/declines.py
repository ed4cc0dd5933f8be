"""Books declines: staff's decisions not to pay all or part of a credit.

Each change of the declined amount is a write-off with the reason as its note, and is published so that a
restore can repeat it. An empty reason undoes the decline. An empty author means that billing adjusted it.
"""

from __future__ import annotations

from collections.abc import Sequence
from uuid import uuid4

from msgspec.structs import replace
from sqlalchemy import Connection, delete, func, insert, select

from garant.events import Credit, CreditApproved, CreditDecision
from garant.events.billing import GOODWILL
from garant.events.codec import decode_billing_event, decode_credit
from garant.money import Amount
from garant.time import Instant, format_instant
from services.billing.credits.balances import (
    DECLINE,
    CreditBalance,
    LedgerEntry,
    ReviewReason,
    compute_balances,
)
from services.billing.credits.earlier_reviews import keep_reviews
from services.billing.credits.events import publish_approved
from services.billing.credits.holds.reasons import find_review_reasons
from services.billing.credits.write_offs.entries import IS_DECLINE, add_write_off, book_write_offs
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import (
    claims,
    credit_events,
    credit_reviews,
    ledger_entries,
    unbooked_events,
    write_offs,
)
from shared.calendar import day_start, local_date
from shared.database import insert_all
from shared.terms.credit_periods import period_dates

_entry = ledger_entries.c


def book_decline(
    connection: Connection, of: CreditBalance | CreditApproved, decision: CreditDecision, event: int = 0
) -> None:
    """Books the write-off that sets the credit's declined amount to `decision.amount`. A restore passes the
    `event` number, so that each event is booked only once. The caller must hold the subscription's lock."""
    revision = of.revision if isinstance(of, CreditApproved) else max(of.revisions)
    key = f"write-off/{DECLINE}/{event or uuid4()}/{revision}"  # a restore looks for stored keys of this form
    sums = select(func.sum(_entry.amount), func.count().filter(_entry.settlement_key == key))
    of_credit = _entry.subscription == of.subscription, _entry.credit == of.credit
    booked, is_repeat = connection.execute(sums.where(*of_credit, IS_DECLINE)).one()
    if is_repeat:
        return
    others = select(func.sum(_entry.amount)).join(write_offs).where(*of_credit, ~IS_DECLINE)
    if decision.author and (forfeited := -int(connection.scalar(others) or 0)):
        # A forfeited part would become payable in place of the declined part, so a decision includes it.
        book_write_offs(connection, [(of, -forfeited)], decision.at)
    amount, fields = decision.amount + int(booked or 0), {"purpose": "decline", "declined_revision": revision}
    author = decision.author or None
    add_write_off(connection, of, amount, decision.at, key, decision.reason, author, **fields)


def find_replacements(
    connection: Connection, credits: Sequence[Credit], now: Instant, is_restore: bool = False
) -> set[str]:
    """Returns the ids of the `credits` that may be a declined credit under a new id: they overlap it in time,
    or share a late ticket with it. A correction can grant such a credit, even before the declined credit is
    withdrawn.

    With `is_restore`, declines that were recovered from Kafka count too, although they are not booked yet.
    """
    of_batch = _entry.subscription.in_({one.subscription for one in credits}), _entry.cause != GOODWILL
    changes = select(*_entry["credit", "note", "booked_at"]).join(write_offs).where(*of_batch, IS_DECLINE)
    last = {row.credit: row for row in connection.execute(changes.order_by(_entry.sequence))}
    # A restore books the withdrawal of a decline early, so a withdrawal after `now` does not count yet.
    declined = [row.credit for row in last.values() if row.note or row.booked_at > now]
    if is_restore:
        declined += _list_recovered_declines(connection, credits)
    if not declined:
        return set()
    revisions = select(_entry.record).where(_entry.credit.in_(declined), _entry.total > 0)
    earlier = [decode_credit(record.encode()) for record in connection.scalars(revisions)]
    zone = accepted_terms(connection).zone
    pairs = ((old, new) for old in earlier for new in credits if old.subscription == new.subscription)
    return {new.credit for old, new in pairs if old.credit != new.credit and _overlap(old, new, zone)}


def _list_recovered_declines(connection: Connection, credits: Sequence[Credit]) -> list[str]:
    """Returns the ids of credits whose decline was recovered from Kafka but is not booked yet. Each decline
    is assumed to be older than `credits`, since nothing records when a held credit was first booked."""
    waiting = select(credit_events.c.event).join(unbooked_events)
    waiting = waiting.where(unbooked_events.c.subscription.in_({one.subscription for one in credits}))
    events = (decode_billing_event(text.encode()) for text in connection.scalars(waiting))
    earned = (one for one in events if isinstance(one, CreditApproved) and one.cause != GOODWILL)
    return [one.credit for one in earned if one.decision and one.decision.kind == DECLINE]


def _overlap(old: Credit, new: Credit, zone: str) -> bool:
    if {old.cause, new.cause} <= {"uptime", "outage"}:
        starts, ends = zip(_span(old, zone), _span(new, zone), strict=True)
        return max(starts) < min(ends)
    before, after = (set(one.calculation.get("after", {}).get("tickets", ())) for one in (old, new))
    return bool(before & after)


def _span(credit: Credit, zone: str) -> list[str]:
    """Returns when the credit's period or outage began and ended, as texts that sort in the order of time."""
    bounds = [format_instant(day_start(day, zone)) for day in period_dates(credit.period) or ()]
    return bounds or [credit.period, str(credit.calculation.get("ends_at", ""))]


def end_increase_hold(connection: Connection, credit: str) -> None:
    """A declined credit is held for review if its amount rises. This ends that hold, as of the decision that
    the caller has just booked. The credit stays held if there is another reason to review it."""
    decided = (
        select(_entry.booked_at).where(_entry.credit == credit).order_by(_entry.sequence.desc()).limit(1)
    )
    end_review(connection, credit, "declined", connection.execute(decided).scalar_one())


def end_review(connection: Connection, credit: str, reason: ReviewReason, at: Instant) -> None:
    """Decides again on the credit's revisions that are held for `reason`, and publishes nothing."""
    held = select(_entry.sequence, _entry.record).join_from(ledger_entries, credit_reviews)
    held = held.where(_entry.credit == credit, credit_reviews.c.reason == reason)
    for entry, record in connection.execute(held).all():
        keep_reviews(connection, [credit], at)
        connection.execute(delete(credit_reviews).filter_by(entry=entry))
        reasons = find_review_reasons(connection, [decode_credit(record.encode())])
        insert_all(connection, credit_reviews, [{"entry": entry, "reason": why} for why in reasons if why])


def lower_decline(connection: Connection, balance: CreditBalance, by: int, now: Instant) -> CreditBalance:
    """Lowers the declined amount by up to `by` hundredths, publishes that, and returns the new balance."""
    if balance.declined and by > 0:
        balance = replace(balance, declined=Amount(max(balance.declined - by, 0)))
        decision = CreditDecision(DECLINE, balance.declined, balance.decline_reason or "", "", now)
        book_decline(connection, balance, decision)
        publish_approved(connection, balance, lambda: now, decision)
    return balance


def adjust_declines(connection: Connection, entries: Sequence[LedgerEntry], now: Instant) -> None:
    """Keeps the declines in `entries` from taking more from the customer than staff intended. If a credit is
    lowered, its declined amount shrinks too. If a credit was in the declined state on its claim deadline, a
    claim is recorded for the customer, who had no chance to make one."""
    for balance in (one for one in compute_balances(entries) if one.declined_revision):
        unbooked = select(unbooked_events).filter_by(subscription=balance.subscription, credit=balance.credit)
        if balance.incomplete or connection.execute(unbooked).first():
            continue  # a restore books a payment before the revision that allowed it
        lower_decline(connection, balance, -balance.open - balance.written_off, now)
        changes = [one for one in entries if one.credit == balance.credit and one.decline_reason is not None]
        if not (balance.claimable and balance.claim_until):
            continue
        zone = accepted_terms(connection).zone
        days = [local_date(at, zone) for at in (*(one.booked_at for one in changes), now)]
        for change, since, until in zip(changes, days, days[1:], strict=False):
            if change.decline_reason and since <= balance.claim_until <= until:
                claim = insert(claims).values(subscription=balance.subscription, credit=balance.credit)
                claim = claim.values(accepted=True, reason="it was declined on the last day for a claim")
                connection.execute(claim.values(asked_on=days[0], author=changes[0].author, recorded_at=now))
                break
