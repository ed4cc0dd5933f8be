"""Records the history of credits' reviews, so that the holds of a past day can still be read."""

from __future__ import annotations

from collections.abc import Collection

from sqlalchemy import BigInteger, Connection, insert, literal, select

from services.billing.tables import credit_reviews, earlier_reviews, ledger_entries


def keep_reviews(connection: Connection, credits: Collection[str], until: int) -> None:
    """Saves why each revision of `credits` needed a review until `until` (ms), so that past holds can still
    be reported. Call this before every change of `credit_reviews` for a revision that is booked already."""
    if credits:
        c = ledger_entries.c
        reviews = select(c.sequence, credit_reviews.c.reason, literal(until, BigInteger))
        reviews = reviews.outerjoin_from(ledger_entries, credit_reviews)
        reviews = reviews.where(c.credit.in_(credits), c.kind == "credit")
        connection.execute(insert(earlier_reviews).from_select(["entry", "reason", "until"], reviews))
