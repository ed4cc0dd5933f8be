"""Books offsets between the credits of a subscription, and undoes them. The caller must hold the lock of the
subscription."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from sqlalchemy import Connection

from garant.time import Instant
from services.billing.credits.balances import OFFSET_NOTE, CreditBalance, LedgerEntry, compute_balances
from services.billing.credits.events import record_use


def book_offsets(
    connection: Connection, parts: Iterable[tuple[CreditBalance, int]], last: LedgerEntry, now: Instant
) -> None:
    """Settles each credit by its amount. The amounts add up to 0. `last` is the subscription's last entry."""
    for balance, amount in parts:
        key = f"offset/{balance.credit}/{last.sequence}"
        entry = {"settlement_key": key, "note": OFFSET_NOTE, "author": None}  # not whoever has caused it
        record_use(connection, now, key, balance, -amount, kind="settlement", **entry)


def list_overruled(entries: Sequence[LedgerEntry], credit: str) -> list[tuple[CreditBalance, int]]:
    """Returns the offsets that undo earlier ones of `credit`, as far as a document has done their work too.

    Left alone, one credit's money would stay open on another, out of reach of its own hold or decline.
    """
    balances, offset = {one.credit: one for one in compute_balances(entries)}, Counter[str]()
    for entry in (one for one in entries if one.is_offset):
        offset[entry.credit] -= entry.amount
    own, sign = balances[credit], 1 if offset[credit] > 0 else -1
    left, parts = min(abs(offset[credit]), -sign * own.open), []
    for other in reversed(balances.values()):
        part = min(left, -sign * offset[other.credit])
        if part > 0 and (other.account, other.currency) == (own.account, own.currency):
            left -= part
            parts.append((other, sign * part))
    return parts and [*parts, (own, -sum(part for _, part in parts))]
