"""Holds the credits that rest on imported history, until staff say whether the vendor paid them before it
used Garant. The SLA service marks such a credit with a header on its Kafka record."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from hashlib import sha256

from sqlalchemy import Connection, select

from garant.events import Credit, CreditApproved, CreditDecision
from garant.events.codec import decode_billing_event
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.balances import UNDONE, LedgerEntry, compute_balances, without_undone
from services.billing.credits.events import record_use
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import credit_events, imported_credits, unbooked_events
from shared.calendar import local_date
from shared.database import insert_missing

PAID_BEFORE_NOTE = "paid before Garant"
_KEY_PREFIX = "paid-before/"
_mark = imported_credits.c


def mark_imported(connection: Connection, credits: Collection[str], now: Instant) -> None:
    if credits:
        day = local_date(now, accepted_terms(connection).zone)
        insert_missing(connection, imported_credits, [{"credit": one, "imported_on": day} for one in credits])


def find_imported(connection: Connection, credits: Collection[str]) -> set[str]:
    return set(connection.scalars(select(_mark.credit).where(_mark.credit.in_(credits))))


def rest_on_imports(connection: Connection, credits: Sequence[Credit]) -> list[bool]:
    """Returns for each revision whether it rests on imported history and exceeds the total that is
    approved or confirmed as owed. A credit that an earlier release approved is held only if it rises."""
    query = select(_mark.credit, _mark.owed).where(_mark.credit.in_({one.credit for one in credits}))
    if not (imported := dict(connection.execute(query).all())):
        return [False] * len(credits)
    c, approved = credit_events.c, Counter[str]()
    own = c.subscription.in_({one.subscription for one in credits if one.credit in imported})
    # A restore recreates a release from its approval, which it can do only for a revision that it has held.
    is_booked = c.sequence.not_in(select(unbooked_events.c.sequence))
    for text in connection.scalars(select(c.event).where(own, is_booked)):
        if isinstance(event := decode_billing_event(text.encode()), CreditApproved):
            approved[event.credit] += event.amount
    return [
        one.credit in imported and one.total > max(approved[one.credit], imported[one.credit] or 0)
        for one in credits
    ]


def paid_before_key(request: str, credit: str) -> str:
    """The idempotency key of the settlement with which `request` marks a credit as paid before Garant."""
    return f"{_KEY_PREFIX}{request}/{sha256(credit.encode()).hexdigest()[:16]}"


def list_paid_before(entries: Sequence[LedgerEntry]) -> list[LedgerEntry]:
    """Returns the settlements that mark a credit as paid before Garant, and that are not undone."""
    return [one for one in without_undone(entries) if (one.settlement_key or "").startswith(_KEY_PREFIX)]


def lower_paid_before(connection: Connection, entries: Sequence[LedgerEntry], now: Instant) -> None:
    """Lowers the amount that is marked as paid before Garant to the total of the credit with these `entries`.

    That amount is Garant's own calculation, not a payment that Garant has seen. If a corrected file or price
    lowers the credit, the difference must not be taken from the customer's other credits. The settlements are
    undone and replaced by one, so that staff can still undo the whole amount.
    """
    (balance,), marks = compute_balances(entries), list_paid_before(entries)
    if balance.incomplete or -sum(one.amount for one in marks) <= balance.payable:
        return
    fields = {"kind": "settlement", "purpose": "payment", "author": None}
    decision = CreditDecision("settlement", Amount(0), "", "", now)
    for mark in marks:
        key = f"{UNDONE}{mark.settlement_key}"
        record_use(connection, now, key, mark, -mark.amount, decision, settlement_key=key, note="", **fields)
    if balance.payable > 0:
        key = paid_before_key(f"revision-{max(balance.revisions)}", balance.credit)
        fields |= {"settlement_key": key, "note": PAID_BEFORE_NOTE}
        record_use(connection, now, key, balance, -balance.payable, **fields)
