"""Keeps a program from removing a target that subscriptions still have, which would leave them unmeasured."""

from __future__ import annotations

from garant.errors import Conflict
from services.audit.replay.replica import JournalReplica
from shared.calendar import local_date

_PATIENCE_S = 5.0


def check_unused(replica: JournalReplica, target: str, now_ms: int) -> None:
    """Raises Conflict if a subscription has `target` today or later, and Unavailable if the journal replica
    is not ready. The replica learns of a change in billing only after a moment."""
    with replica.reading(_PATIENCE_S) as histories:
        for history in histories.values():
            today = local_date(now_ms, history.terms.zone)
            for one in history.subscriptions.values():
                first = max(today, one.starts_on)
                days = (day for day in (first, *one.targets.days) if day >= first)
                if any(target in one.targets.on(day) for day in days if not one.ends_on or day < one.ends_on):
                    raise Conflict(
                        f"{one.subscription} still has the target {target}; use `garant target remove`, or "
                        "take the target out of its subscriptions in billing and add ?force=true"
                    )
