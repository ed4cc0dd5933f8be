"""Books write-offs in the ledger.

A write-off is stored as a settlement entry plus a row in the table `write_offs`, so every sum over the ledger
includes it. Write-offs publish no `CreditSettled`, which would mean that the customer got the money.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from uuid import uuid4

from sqlalchemy import Connection, insert, select

from garant.events import CreditApproved
from garant.time import Instant
from services.billing.credits.balances import CreditBalance
from services.billing.credits.purposes import REVERSED_NOTE, UNPROMISED_NOTE
from services.billing.tables import ledger_entries, write_offs

IS_DECLINE = ledger_entries.c.purpose == "decline"
_NOTES = {
    "forfeit": "forfeited: no invoice could have deducted it",
    "unpromised": UNPROMISED_NOTE,
    "write-back": REVERSED_NOTE,
}


def book_write_offs(
    connection: Connection,
    changes: Iterable[tuple[CreditBalance | CreditApproved, int]],
    now: Instant,
    declined_by: str | None = None,
) -> None:
    """Adds a ledger entry for each new or reversed write-off in `changes`. The caller must hold the lock of
    the subscription."""
    for balance, amount in changes:
        purpose = "write-back" if amount <= 0 else "unpromised" if declined_by else "forfeit"
        key = f"write-off/{uuid4()}"
        add_write_off(connection, balance, amount, now, key, _NOTES[purpose], declined_by, purpose=purpose)


def add_write_off(
    connection: Connection,
    of: CreditBalance | CreditApproved,
    amount: int,
    at: Instant,
    key: str,
    note: str,
    author: str | None,
    **fields: object,
) -> None:
    """Adds one write-off to the ledger. `fields` are further columns: `purpose` and `declined_revision`."""
    names = ("account", "subscription", "credit", "cause", "period", "currency")
    entry = insert(ledger_entries).values(kind="settlement", **{name: getattr(of, name) for name in names})
    entry = entry.values(amount=-amount, booked_at=at, settlement_key=key, note=note, author=author)
    entry = entry.values(fields)
    sequence = connection.execute(entry.returning(ledger_entries.c.sequence)).scalar_one()
    connection.execute(insert(write_offs).values(entry=sequence))


def find_written_off(connection: Connection, subscriptions: Collection[str]) -> list[str]:
    """Returns the ids among `subscriptions` that have ever had a credit written off."""
    c = ledger_entries.c
    query = select(c.subscription).join_from(ledger_entries, write_offs)
    return list(connection.scalars(query.where(c.subscription.in_(subscriptions)).distinct()))
