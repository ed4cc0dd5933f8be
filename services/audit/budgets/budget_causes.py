"""Sums up error budgets by cause. A budget's cause is the target whose downtime is using it up."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import lru_cache

from garant.client.status.budgets import BudgetCause, Stake
from services.audit.budgets.budgets import BudgetGroup

_MAX_NAMED = 5


def group_by_cause(groups: Iterable[BudgetGroup]) -> list[list[BudgetGroup]]:
    """Returns one list of budget groups for each `cause`, the target that is using up their error budget.
    Targets that are down come first. Next come targets with a budget that can still be met, by descending
    share used. Then come targets whose budgets are all missed. Unused budgets come last."""
    by_cause: dict[str | None, list[BudgetGroup]] = defaultdict(list)
    for group in groups:
        by_cause[group.cause].append(group)
    return sorted(by_cause.values(), key=_urgency)


def sum_up(groups: Sequence[BudgetGroup]) -> BudgetCause:
    """Returns the totals of budget groups that have the same cause."""
    return _sum_up_unused(tuple(groups)) if groups[0].cause is None else _sum_up(groups)


@lru_cache(maxsize=2)
def _sum_up_unused(groups: tuple[BudgetGroup, ...]) -> BudgetCause:
    """Sums up the error budgets that no downtime has touched. The result is cached: if each customer has a
    server of their own, there are thousands of such `groups`, and they seldom change."""
    return _sum_up(groups)


def _sum_up(groups: Sequence[BudgetGroup]) -> BudgetCause:
    time_budgets = {group.time_budget for group in groups}
    down = [group for group in groups if group.is_down and group.cause in group.down_targets]
    return BudgetCause(
        target=groups[0].cause,
        periods=sorted({each.period for each in time_budgets}),
        customers=len({payer.account for group in groups for payer in group.payers}),
        subscriptions=sum(len(group.payers) for group in groups),
        missed=sum(len(group.payers) for group in groups if group.time_budget.is_missed),
        used_percent=max(each.used_percent for each in time_budgets),
        left_ms=min((each.left_ms for each in time_budgets if not each.is_missed), default=None),
        down_since=min(
            (each.time_budget.outage[0][0] for each in down if each.time_budget.outage), default=None
        ),
        runs_out_at=min((each.runs_out_at for each in down if each.runs_out_at is not None), default=None),
        stakes=sum_stakes(groups),
        unmeasured_targets=sorted({name for group in groups for name in group.unmeasured_targets})[
            :_MAX_NAMED
        ],
    )


def sum_stakes(groups: Iterable[BudgetGroup]) -> list[Stake]:
    """Returns the credits at stake in these budgets, summed by currency."""
    by_currency: dict[str, list[tuple[int, int, int]]] = defaultdict(list)
    for group in groups:
        for currency, amounts in group.stakes.items():
            by_currency[currency].append(amounts)
    stakes = []
    for currency in sorted(by_currency):
        expected, breach, first = map(sum, zip(*by_currency[currency], strict=True))
        stakes.append(
            Stake(currency=currency, expected_credit=expected, breach_credit=breach, first_credit=first)
        )
    return stakes


def _urgency(groups: Sequence[BudgetGroup]) -> tuple[bool, bool, int]:
    at_risk = (group.time_budget.used_percent for group in groups if not group.time_budget.is_missed)
    return not any(group.is_down for group in groups), groups[0].cause is None, -max(at_risk, default=-1)
