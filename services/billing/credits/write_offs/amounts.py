"""How much of each credit of a subscription is to be written off. This module reads no clock and no
database."""

from __future__ import annotations

from collections.abc import Iterable

from services.billing.credits.balances import CreditBalance, is_deductible

WriteOff = tuple[CreditBalance, int]
"""A credit, and how much more of it is written off (hundredths); below zero, how much less."""


def plan_write_offs(balances: Iterable[CreditBalance], *, is_over: bool) -> list[WriteOff]:
    """What has to change. `is_over` is whether no invoice can deduct anything any more.

    A credit that was lowered after it had been deducted is covered first: the customer must not owe what they
    would have had credit for, had it not been written off.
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
    """The write-offs that are too high, whether the subscription is over or not."""
    return [(balance, amount) for balance, amount in plan_write_offs(balances, is_over=True) if amount < 0]
