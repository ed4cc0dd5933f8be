"""The customers who depend on targets, whether their terms promise an uptime or not."""

from __future__ import annotations

from collections.abc import Collection

from garant.client.support.staff_alerts import Dependents
from garant.errors import Unavailable
from services.audit.budgets.budget_book import BudgetBook
from services.audit.replay.replica import JournalReplica
from services.status.page.incidents.customers import find_affected


def find_dependents(
    replica: JournalReplica, budgets: BudgetBook, now: int, targets: Collection[str]
) -> Dependents | None:
    """Counts the customers who use `targets`, and finds the least error budget that any has left. Returns
    None if the figures cannot be read right now, because a target's alert must not wait for them."""
    wanted = set(targets)
    try:
        groups = budgets.groups()
        accounts = {one.account for one in find_affected(replica, wanted, now, now)}
    except Unavailable:
        return None
    left = (group.left_ms(name) for group in groups for name in group.states if name in wanted)
    return Dependents(customers=len(accounts), least_left_ms=min(left, default=None))
