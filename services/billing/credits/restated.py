"""Handles credits that the SLA service has restated: its rules have changed, and no longer give the revisions
that the ledger has booked.

A restatement waits as a conflicting credit until staff decide on it. Every later revision of the credit also
conflicts, because its revision number no longer matches the ledger's. Meanwhile the booked part of the
credit is on hold.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from sqlalchemy import Connection, select

from garant.events import Credit
from garant.events.codec import decode_credit
from garant.events.restatements import is_restatement
from garant.money import format_amount
from garant.time import Instant
from services.billing.credits.conflicting import store_conflicting
from services.billing.tables import conflicting_credits, credit_reviews, ledger_entries
from shared.database import upsert_all

RESTATED = "the rules have changed"
"""The prefix of the reason why a restated credit conflicts."""


def find_restated(connection: Connection, credits: Sequence[Credit]) -> dict[str, int]:
    """Returns the journal offset of each credit's latest restatement (a recalculation after the rules
    changed), by credit id.

    The restatement includes all revisions up to that offset. Credits that were never restated are left out.
    """
    c = conflicting_credits.c
    query = select(c.record).where(c.revision == 0, c.credit.in_({one.credit for one in credits}))
    found = (decode_credit(record.encode()) for record in connection.scalars(query.order_by(c.id)))
    return {one.credit: one.journal.offset for one in found if is_restatement(one)}


def is_restated(connection: Connection, credit: str) -> bool:
    """Whether the credit has ever conflicted because of a recalculation under changed rules."""
    restatements = select(conflicting_credits.c.id).filter_by(credit=credit)
    return (
        connection.scalar(restatements.where(conflicting_credits.c.reason.startswith(RESTATED))) is not None
    )


def hold_restated(
    connection: Connection, credit: Credit, record: str, origin: str, now: Instant
) -> Literal["repeat", "quarantined"] | None:
    """Stores a restatement (a credit recalculated after the rules changed) or any later revision of it as
    conflicting, and holds the booked part. Returns "repeat" if the record was handled before, and None if
    the credit was never restated."""
    if not is_restatement(credit):
        if (through := find_restated(connection, [credit]).get(credit.credit)) is None:
            return None
        if credit.journal.offset <= through:  # the restatement includes it
            return "repeat"
    if connection.scalar(select(conflicting_credits.c.id).filter_by(credit=credit.credit, record=record)):
        return "repeat"
    c = ledger_entries.c
    booked = select(c.sequence, c.total).filter_by(subscription=credit.subscription, credit=credit.credit)
    last = connection.execute(booked.filter_by(kind="credit").order_by(c.revision.desc())).first()
    upsert_all(connection, credit_reviews, [{"entry": last.sequence, "reason": "restated"}] if last else [])
    reason = (
        f"{RESTATED}: its total is {credit.currency} {format_amount(credit.total)}, and the ledger has "
        f"{format_amount(last.total if last else 0)}; `garant credit resolve ID --book` books the difference"
    )
    store_conflicting(connection, credit, record, reason, origin, now)
    return "quarantined"
