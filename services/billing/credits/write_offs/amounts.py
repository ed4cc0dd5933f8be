"""How much of each credit of a subscription is to be written off. This module reads no clock and no
database."""

from __future__ import annotations

from collections.abc import Iterable

from services.billing.credits.balances import CreditBalance, is_deductible

WriteOff = tuple[CreditBalance, int]
"""A credit, and the change of its written-off amount in hundredths. A negative change reverses a
write-off."""


def plan_write_offs(balances: Iterable[CreditBalance], *, is_over: bool) -> list[WriteOff]:
    """Returns how the write-offs of one subscription's credits must change. `is_over` is true once the
    subscription gets no further invoice.

    If a credit was lowered after an invoice had deducted it, the customer owes the difference. Forfeited
    credits first cover that debt, and only their remainder is written off. Otherwise the customer would owe
    money while unused credit is thrown away.
    """
    balances = list(balances)
    usable = [one for one in balances if is_deductible(one, one.account, one.currency)]
    debt = -sum(min(one.open + one.written_off, 0) for one in usable)
    # A declined credit that has risen is held as a whole again, since a release pays all of it.
    changes = [(one, -one.written_off) for one in balances if one.is_declined and one.held]
    for balance in sorted(usable, key=lambda one: one.written_off > 0):
        is_lost = balance.is_declined or (balance.forfeits and is_over)
        left = max(balance.open + balance.written_off, 0) if is_lost else 0
        covering = 0 if balance.is_declined else min(left, debt)
        debt -= covering
        if difference := left - covering - balance.written_off:
            changes.append((balance, difference))
    return changes


def plan_reversals(balances: Iterable[CreditBalance]) -> list[WriteOff]:
    """Returns the changes that reduce write-offs which have become too high. It never adds a write-off, so it
    is safe to call while the subscription is still running."""
    return [(balance, amount) for balance, amount in plan_write_offs(balances, is_over=True) if amount < 0]
