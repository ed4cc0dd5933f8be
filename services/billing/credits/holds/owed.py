"""Stores the answer of staff that a credit from imported history was not paid before Garant."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import NamedTuple

from sqlalchemy import Connection, select

from garant.events import CreditDecision
from garant.money import Amount
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import claims, imported_credits
from shared.calendar import local_date
from shared.database import insert_all, upsert_all

_CLAIM_REASON = "it still waited for an answer from staff on the last day for a claim"


class OwedCredit(NamedTuple):
    """`claim_until` is the deadline of a claim that is still to come, and `key` is the request's key."""

    subscription: str
    credit: str
    total: Amount
    claim_until: date | None
    key: str | None = None


def mark_owed(connection: Connection, credits: Sequence[OwedCredit], answer: CreditDecision) -> None:
    """Stores that each credit is owed up to its total. The caller must then decide on its review again.

    The invitation to claim waits for the first answer. If the deadline has passed during that wait, a claim
    is recorded for the customer. A credit that had expired at its import stays expired.
    """
    today = local_date(answer.at, accepted_terms(connection).zone)
    query = select(imported_credits).where(imported_credits.c.credit.in_([one.credit for one in credits]))
    marks = {row.credit: row for row in connection.execute(query)}
    rows, claimed = [], []
    for subscription, credit, total, until, key in credits:
        mark = marks.get(credit)  # a restore may get the answer before the mark
        since = mark.imported_on if mark else today
        rows.append({"credit": credit, "imported_on": since, "owed": total, "release_key": key})
        if until and since <= until < today and not (mark and mark.owed):
            claimed.append({"subscription": subscription, "credit": credit, "asked_on": since})
    upsert_all(connection, imported_credits, rows)
    claim = {"accepted": True, "reason": _CLAIM_REASON, "author": answer.author, "recorded_at": answer.at}
    insert_all(connection, claims, [one | claim for one in claimed])
