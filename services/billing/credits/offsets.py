"""Plans, books and undoes offsets. If a credit is lowered after its deduction, the customer owes the
difference. An offset pays that debt from the subscription's other open credits. A caller that books must hold
the subscription's lock."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from sqlalchemy import Connection

from garant.time import Instant
from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances
from services.billing.credits.events import record_use
from services.billing.credits.ledger import read_entries
from services.billing.credits.purposes import OFFSET_NOTE


def offset_credits(connection: Connection, subscription: str, now: Instant) -> list[CreditBalance]:
    """Pays off the subscription's overpaid credits from its unpaid credits. Returns the new balances."""
    entries = read_entries(connection, subscription)
    book_offsets(connection, list_offsets(compute_balances(entries)), entries[-1], now)
    return compute_balances(read_entries(connection, subscription))


def list_offsets(balances: Iterable[CreditBalance]) -> list[tuple[CreditBalance, int]]:
    """Returns the offsets that are due, for `book_offsets`. Credits offset each other only within one account
    and currency, and never while they are held or incomplete."""
    usable = [one for one in balances if not one.held and not one.incomplete]
    usable.sort(key=lambda one: not one.forfeits)  # credits that may be forfeited are used first
    return [
        part
        for of in dict.fromkeys((one.account, one.currency) for one in usable)
        for part in _match_balances([one for one in usable if (one.account, one.currency) == of])
    ]


def _match_balances(balances: Sequence[CreditBalance]) -> list[tuple[CreditBalance, int]]:
    """Nets positive balances against negative ones. Returns each affected credit with its signed share."""
    above = sum(max(one.open, 0) for one in balances)
    below = -sum(min(one.open, 0) for one in balances)
    left = {1: min(above, below), -1: min(above, below)}
    parts = []
    for balance in balances:
        sign = 1 if balance.open > 0 else -1
        if part := min(abs(balance.open), left[sign]):
            left[sign] -= part
            parts.append((balance, sign * part))
    return parts


def book_offsets(
    connection: Connection, parts: Iterable[tuple[CreditBalance, int]], last: LedgerEntry, now: Instant
) -> None:
    """Books an offset for each credit and amount in `parts`. The amounts must add up to 0. `last` is the
    subscription's last ledger entry, whose number makes the keys unique."""
    for balance, amount in parts:
        key = f"offset/{balance.credit}/{last.sequence}"
        entry = {"settlement_key": key, "note": OFFSET_NOTE, "author": None}  # automatic, so no author
        record_use(connection, now, key, balance, -amount, kind="settlement", purpose="offset", **entry)


def sum_offsets(entries: Iterable[LedgerEntry]) -> Counter[str]:
    """Returns the net amount that offsets have taken from each credit, by credit id. The amount is negative
    if the credit was overpaid, and so received money from other credits."""
    used = Counter[str]()
    for entry in entries:
        if entry.is_offset:
            used[entry.credit] -= entry.amount
    return used


def list_overruled(entries: Sequence[LedgerEntry], credit: str) -> list[tuple[CreditBalance, int]]:
    """Returns the amounts that undo the offsets of `credit`, for `book_offsets`.

    Another billing system may deduct or take back money that an offset has already moved to a second credit.
    That much of the offset is then undone. Otherwise the open amount would be on the second credit, and
    holding or declining the original credit would not affect it.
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
