"""Warns staff when an ongoing outage is about to earn a credit: at three quarters of the required length.

Terms set that length in the section `outage`, or as `longer_than_minutes` of the rule `per-day`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from msgspec import Struct

from garant.client.support.staff_alerts import MAX_LISTED, AlertedOutage, OutagesNearCredit
from garant.terms import PerDay
from garant.time import MINUTE
from services.audit.budgets.budget_book import BudgetBook
from services.audit.budgets.budget_prices import Payer
from services.audit.budgets.budgets import BudgetGroup, TimeBudget
from services.sla.projections.measures.credit_amounts import total_ms
from services.status.alerts.budget_alerts import sum_credits
from services.status.alerts.recent_outages import TargetOutages
from services.status.page.subscribers.bookmarks import Bookmarks, Finding, Reached, bookmark_of, first_start

NEAR_PERCENT = 75


class _Threshold(Struct, frozen=True):
    """The length at which an outage earns a credit, and when it gets there (ms). `is_own` is True for a
    credit for the outage itself, and False for a day's credit under the rule `per-day`."""

    length_ms: int
    reached_at: int
    is_own: bool

    @property
    def cause(self) -> str:
        """The key under which the warning is noted as sent. An outage can get one warning of each kind."""
        return "outage" if self.is_own else "outage per day"


_Affected = list[tuple[_Threshold, BudgetGroup, Payer]]


def find_outage_alerts(
    targets: Sequence[TargetOutages], budgets: BudgetBook, now: int, bookmarks: Bookmarks
) -> Iterator[Finding]:
    """Yields at most one finding, listing the subscriptions about to earn a credit. Raises Unavailable."""
    down = {one.target for one in targets if one.outages[-1].ends_at is None}
    affected: _Affected = []
    began = first_start(bookmarks)
    for group in budgets.groups() if down else ():
        budget = group.time_budget
        if not group.is_down or not budget.outage or down.isdisjoint(group.down_targets):
            continue
        if (threshold := _near_threshold(budget)) is not None and threshold.reached_at > began:
            affected += [
                (threshold, group, payer)
                for payer in group.payers
                if bookmark_of(bookmarks, threshold.cause, payer.subscription, Reached(0)).at
                < budget.outage[0][0]
                # Under `per-day`, a second outage on one date earns nothing. Nor does an outage beyond a cap.
                and ((threshold.is_own and not payer.is_limited) or _credit(threshold, group, payer))
            ]
    if affected:
        reached = {(each.cause, payer.subscription): Reached(now) for each, _, payer in affected}
        latest = max(group.time_budget.outage[0][0] for _, group, _ in affected)
        yield Finding(reached, "outage", partial(_describe, affected), latest)


def _near_threshold(budget: TimeBudget) -> _Threshold | None:
    """The first threshold of which the ongoing outage has reached `NEAR_PERCENT`, or None. A `per-day`
    threshold is ignored if crossing it earns nothing: uptime would still be met, and `even_if_met` is off."""
    thresholds = []
    if isinstance(rule := budget.promise.credit, PerDay) and budget.next_step is not None:
        thresholds.append(_Threshold(rule.longer_than_minutes * MINUTE, budget.next_step.until, is_own=False))
    if budget.threshold_ms is not None and budget.earns_credit_at is not None:
        thresholds.append(_Threshold(budget.threshold_ms, budget.earns_credit_at, is_own=True))
    down_ms = total_ms(budget.outage)
    return next((one for one in thresholds if down_ms * 100 >= NEAR_PERCENT * one.length_ms), None)


def _credit(threshold: _Threshold, group: BudgetGroup, payer: Payer) -> int:
    budget = group.budget(payer)
    earning = budget.outage if threshold.is_own else budget.next_credit
    return (earning.credit or 0) if earning else 0


def _describe(affected: _Affected) -> OutagesNearCredit:
    in_order = sorted(affected, key=lambda each: (each[0].reached_at, each[2].account, each[2].subscription))
    return OutagesNearCredit(
        customers=len({payer.account for _, _, payer in affected}),
        count=len(affected),
        subscriptions=[
            AlertedOutage(
                account=payer.account,
                subscription=payer.subscription,
                starts_at=group.time_budget.outage[0][0],
                threshold_ms=threshold.length_ms,
                earns_credit_at=threshold.reached_at,
            )
            for threshold, group, payer in in_order[:MAX_LISTED]
        ],
        targets=sorted({name for _, group, _ in affected for name in group.down_targets})[:MAX_LISTED],
        at_stake=sum_credits(
            (payer.currency, _credit(each, group, payer)) for each, group, payer in affected
        ),
    )
