"""Alerts about error budgets that are 50 % or 90 % used. One alert covers all affected subscriptions.

Only a freshly measured outage, or recently failed requests, can cause an alert. The budget must have been
below the threshold before that outage. Shortly after an outage has ended and its alerts are out, it is marked
as counted. It then causes no more alerts, even if customers or downtime are imported later.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from heapq import nsmallest

from garant.client.support.staff_alerts import MAX_LISTED, AlertedBudget, BudgetsUsed, CreditSum
from garant.time import DAY, MINUTE
from services.audit.budgets.budget_book import BudgetBook
from services.audit.budgets.budget_prices import Payer
from services.audit.budgets.budgets import BudgetGroup, TimeBudget
from services.audit.figures.measured_outages import MeasuredOutage
from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.credit_amounts import clip, total_ms
from services.status.alerts.recent_outages import TargetOutages
from services.status.page.subscribers.bookmarks import (
    Bookmarks,
    BudgetAlerted,
    Finding,
    Reached,
    bookmark_of,
    first_start,
)

THRESHOLDS = (90, 50)
_COUNTED_AFTER_MS = MINUTE
"""How long to wait, after an outage's end reaches the journal replica, before assuming that all error budgets
include the outage. They normally do within seconds."""
_REQUESTS_RECENT_MS = 2 * DAY
"""How long failed requests count as recent. A day's request count may be published only on the next day."""
_NEVER_ALERTED = BudgetAlerted("", 0, 0)

Affected = list[tuple[BudgetGroup, Payer]]


class BudgetWatch:
    """Finds error budgets that have crossed a threshold, and marks ended outages so they alert no more."""

    def __init__(self, replica: JournalReplica, budgets: BudgetBook) -> None:
        self._replica, self._budgets = replica, budgets
        self._known_since: dict[tuple[str, int], int] = {}

    def find_alerts(
        self, targets: Sequence[TargetOutages], now: int, bookmarks: Bookmarks
    ) -> Iterator[Finding]:
        """Yields a finding for each crossed threshold. A budget that crossed both appears only under the
        higher one. Raises Unavailable."""
        uncounted = {one.target: outages for one in targets if (outages := _uncounted(one, bookmarks))}
        findings = list(_find_crossings(self._budgets.groups(), uncounted, now, bookmarks))
        yield from findings
        # Mark outages as counted only if no alert is pending: a held-back alert still needs its outage.
        if not findings and (counted := self._find_counted(uncounted, now)):
            yield Finding(counted)

    def _find_counted(self, uncounted: Mapping[str, Sequence[MeasuredOutage]], now: int) -> Bookmarks:
        ends = ((target, one.ends_at) for target, outages in uncounted.items() for one in outages)
        self._known_since = {
            (target, at): self._known_since.get((target, at), now)
            for target, at in ends
            if at is not None and ((target, at) in self._known_since or self._is_in_replica(target, at))
        }
        return {
            ("counted", target): Reached(at)
            for (target, at), since in self._known_since.items()
            if since <= now - _COUNTED_AFTER_MS
        }

    def _is_in_replica(self, target: str, at: int) -> bool:
        with self._replica.reading() as histories:
            lines = [history.targets.get(target) for history in histories.values()]
            return bool(lines) and all(line is not None and at in line.changed_at for line in lines)


def _uncounted(target: TargetOutages, bookmarks: Bookmarks) -> list[MeasuredOutage]:
    counted = bookmark_of(bookmarks, "counted", target.target, Reached(0))
    return [one for one in target.outages if one.starts_at >= counted.at]


def _find_crossings(
    groups: Sequence[BudgetGroup],
    uncounted: Mapping[str, Sequence[MeasuredOutage]],
    now: int,
    bookmarks: Bookmarks,
) -> Iterator[Finding]:
    crossed: dict[int, Affected] = {}
    causes: dict[int, dict[str, int]] = {}
    recent = now - _REQUESTS_RECENT_MS
    for group in groups:
        budget = group.time_budget
        if not (percent := _threshold(budget, budget.used_ms)):
            continue
        starts = {name: uncounted[name][0].starts_at for name, _ in group.used_by if name in uncounted}
        starts |= {name: recent for name, at in (group.failed_at or {}).items() if at > recent}
        since = max(min(starts.values(), default=now), first_start(bookmarks))
        if not starts or percent <= _threshold(budget, total_ms(clip(budget.present.down_spans, 0, since))):
            continue
        for payer in group.payers:
            alerted = bookmark_of(bookmarks, "budget", payer.subscription, _NEVER_ALERTED)
            # A threshold already alerted before this outage can be crossed again if a correction restored the
            # budget.
            if alerted.period != budget.period or alerted.percent < percent or alerted.at < since:
                crossed.setdefault(percent, []).append((group, payer))
                causes.setdefault(percent, {}).update(starts)
    for percent, affected in sorted(crossed.items()):
        reached = {
            ("budget", payer.subscription): BudgetAlerted(group.time_budget.period, percent, now)
            for group, payer in affected
        }
        describe = partial(_describe, percent, affected, sorted(causes[percent]))
        yield Finding(reached, f"budget.{percent}", describe, max(causes[percent].values()))


def _threshold(budget: TimeBudget, used_ms: int) -> int:
    """The highest threshold (in percent of the budget) that `used_ms` reaches, or 0."""
    return next((one for one in THRESHOLDS if used_ms and used_ms * 100 >= one * budget.allowed_ms), 0)


def _describe(percent: int, affected: Affected, targets: list[str]) -> BudgetsUsed:
    budgets = [group.budget(payer) for group, payer in affected]
    tightest = nsmallest(MAX_LISTED, budgets, key=lambda one: (one.left_ms, one.account, one.subscription))
    return BudgetsUsed(
        percent=percent,
        customers=len({one.account for one in budgets}),
        count=len(budgets),
        missed=sum(one.is_missed for one in budgets),
        subscriptions=[AlertedBudget.model_validate(one, from_attributes=True) for one in tightest],
        targets=targets[:MAX_LISTED],
        unmeasured_targets=sorted({name for one in budgets for name in one.unmeasured_targets})[:MAX_LISTED],
        runs_out_at=min(
            (one.runs_out_at for one in budgets if one.runs_out_at and one.is_down), default=None
        ),
        earned=sum_credits((one.currency, one.expected_credit) for one in budgets),
        at_stake=sum_credits(
            (one.currency, one.breach_credit or (one.next_credit.credit if one.next_credit else 0))
            for one in budgets
        ),
    )


def sum_credits(amounts: Iterable[tuple[str, int]]) -> list[CreditSum]:
    """Sums amounts (in hundredths) by currency, and leaves out the totals that are not positive."""
    sums: Counter[str] = Counter()
    for currency, amount in amounts:
        sums[currency] += amount
    return [CreditSum(currency=currency, amount=amount) for currency, amount in sorted((+sums).items())]
