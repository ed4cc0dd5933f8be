"""Computes how much of each credit of a subscription to write off. It reads no clock and no database."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from math import inf
from typing import NamedTuple

from msgspec.structs import replace

from garant.money import Amount
from services.billing.credits.balances import CreditBalance, LedgerEntry, is_deductible

WriteOff = tuple[CreditBalance, int]
"""A credit, and the change of its written-off amount in hundredths. A negative change reverses a
write-off."""


class InvoiceRoom(NamedTuple):
    """How much credit an invoice could deduct: `amount` is its charges before credits and VAT (hundredths),
    and `at` is its time of issue (ms)."""

    at: float
    amount: int


def add_owed(
    balances: Sequence[CreditBalance],
    entries: Iterable[LedgerEntry],
    due_at: Mapping[str, int],
    invoices: Iterable[InvoiceRoom],
    transferred: Iterable[tuple[str, int]] = (),
) -> list[CreditBalance]:
    """Returns one subscription's balances with `owed` filled in: the part of a credit that must not be
    forfeited because the credit reached the customer late, for whatever reason. It is the unpaid amount that
    the `invoices` would have deducted if the credit had been usable from `due_at` (ms) on.

    An invoice can deduct only up to its charges, so credits compete. The amounts `transferred` to another
    billing system come first, because that system may have paid them without having reported it yet. Credits
    that are never forfeited do not compete, because an invoice deducts them last.
    """
    rooms = sorted(invoices)

    def take_room(credit: str, wanted: int, until: float = inf) -> Amount:
        taken = 0
        for index, (at, room) in enumerate(rooms):
            if due_at[credit] <= at <= until and (part := min(room, wanted - taken)) > 0:
                rooms[index], taken = InvoiceRoom(at, room - part), taken + part
        return Amount(taken)

    credits = [balance for balance in balances if balance.credit in due_at]
    received: dict[str, int] = {credit.credit: credit.used + credit.settled for credit in credits}
    for entry in entries:
        is_payout = entry.kind == "settlement" and entry.document is None and not entry.is_offset
        if is_payout and entry.credit in due_at:  # no later invoice would have deducted what was paid out
            take_room(entry.credit, -entry.amount, until=entry.booked_at)
            received[entry.credit] += entry.amount
    for id, amount in received.items():
        take_room(id, amount)
    unpaid = {
        credit.credit: credit.open + credit.written_off
        for credit in sorted(credits, key=lambda credit: credit.held or credit.incomplete)
        if credit.review != "unpromised" and not credit.is_unclaimed
    }
    owed = Counter[str]()
    for id, amount in (*transferred, *unpaid.items()):
        if id in unpaid:
            owed[id] += take_room(id, min(amount, unpaid[id] - owed[id]))
    return [replace(balance, owed=Amount(owed[balance.credit])) for balance in balances]


def plan_write_offs(balances: Iterable[CreditBalance], *, is_over: bool) -> list[WriteOff]:
    """Returns how the write-offs of one subscription's credits must change. `is_over` is true once the
    subscription gets no further invoice. What the vendor still owes (a credit's `owed`) is not written off.

    The customer can also be in debt, if a credit was lowered after an invoice had deducted it. Forfeited
    credits first pay off that debt, and only their remainder is written off. Otherwise the customer would owe
    money while unused credit is thrown away.
    """
    balances = list(balances)
    usable = [one for one in balances if is_deductible(one, one.account, one.currency)]
    debt = -sum(min(one.open + one.written_off, 0) for one in usable)
    # A declined credit that has risen is held in full again, because a release pays all of it.
    changes = [(one, -one.written_off) for one in balances if one.is_unpromised_write_off and one.held]
    for balance in sorted(usable, key=lambda one: one.written_off > 0):
        is_lost = balance.is_unpromised_write_off or (balance.forfeits and is_over)
        left = max(balance.open + balance.written_off - balance.owed, 0) if is_lost else 0
        covering = 0 if balance.is_unpromised_write_off else min(left, debt)
        debt -= covering
        if difference := left - covering - balance.written_off:
            changes.append((balance, difference))
    return changes


def plan_reversals(balances: Iterable[CreditBalance]) -> list[WriteOff]:
    """Returns the changes that reduce write-offs which have become too high. It never adds a write-off, so it
    is safe to call while the subscription is still running."""
    return [(balance, amount) for balance, amount in plan_write_offs(balances, is_over=True) if amount < 0]
