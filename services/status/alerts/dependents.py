"""The customers who depend on targets, whether their terms promise an uptime or not."""

from __future__ import annotations

from collections.abc import Collection

from garant.client.support.staff_alerts import Dependents
from garant.errors import Unavailable
from services.sla.figures.budget_book import BudgetBook
from services.sla.figures.replica import JournalReplica
from services.sla.projections.measures.subscriptions import is_active
from shared.calendar import local_date

_AT_ONCE = 2_000
_PATIENCE_S = 1.0


def find_dependents(
    replica: JournalReplica, budgets: BudgetBook, now: int, targets: Collection[str]
) -> Dependents | None:
    """None while customers' figures are unavailable or busy: a target's alert does not wait for them."""
    accounts: set[str] = set()
    wanted = set(targets)
    try:
        groups = budgets.groups()
        with replica.reading(_PATIENCE_S) as histories:
            partitions = [(each.terms.zone, list(each.subscriptions.values())) for each in histories.values()]
        for zone, subscriptions in partitions:
            today = local_date(now, zone)
            for start in range(0, len(subscriptions), _AT_ONCE):
                with replica.reading(_PATIENCE_S):
                    accounts.update(
                        one.account
                        for one in subscriptions[start : start + _AT_ONCE]
                        if is_active(one, today) and not wanted.isdisjoint(one.targets.on(today))
                    )
    except Unavailable:
        return None
    left = (group.time_budget.left_ms for group in groups if not wanted.isdisjoint(group.states))
    return Dependents(customers=len(accounts), least_left_ms=min(left, default=None))
