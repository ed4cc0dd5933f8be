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
    """Books an offset for each credit and amount in `parts`. The amounts must add up to 0. `last` is the
    subscription's last ledger entry, whose number makes the keys unique."""
    for balance, amount in parts:
        key = f"offset/{balance.credit}/{last.sequence}"
        entry = {"settlement_key": key, "note": OFFSET_NOTE, "author": None}  # not whoever has caused it
        record_use(connection, now, key, balance, -amount, kind="settlement", purpose="offset", **entry)


def sum_offsets(entries: Iterable[LedgerEntry]) -> Counter[str]:
    """Returns how much of each credit offsets have used. The amount is negative for a credit whose excess
    they have covered."""
    used = Counter[str]()
    for entry in entries:
        if entry.is_offset:
            used[entry.credit] -= entry.amount
    return used


def list_overruled(entries: Sequence[LedgerEntry], credit: str) -> list[tuple[CreditBalance, int]]:
    """Returns the amounts that undo the offsets of `credit`, for `book_offsets`.

    An offset is undone as far as another system's document has deducted or taken back the same money.
    Otherwise that money would stay open on the wrong credit, where its hold or decline does not apply.
    """
    balances, offset = {one.credit: one for one in compute_balances(entries)}, sum_offsets(entries)
    own, sign = balances[credit], 1 if offset[credit] > 0 else -1
    left, parts = min(abs(offset[credit]), -sign * own.open), []
    for other in reversed(balances.values()):
        part = min(left, -sign * offset[other.credit])
        if part > 0 and (other.account, other.currency) == (own.account, own.currency):
            left -= part
            parts.append((other, sign * part))
    return parts and [*parts, (own, -sum(part for _, part in parts))]
