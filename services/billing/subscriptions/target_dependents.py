"""Finds the targets that a subscription depends on, to show who is affected when a target is down."""

from __future__ import annotations

from datetime import date

from services.billing.subscriptions.state import Subscription


def list_targets(subscription: Subscription, day: date, *, or_later: bool = False) -> tuple[str, ...]:
    """Returns the subscription's targets on `day`, if it runs then. `or_later` adds those of later days."""
    changes = (subscription.started.starts_on, *(one.effective_on for one in subscription.changes))
    days = [day, *(one for one in changes if or_later and one > day)]
    promised = (subscription.targets_on(one) for one in days if subscription.runs_on(one))
    return tuple(dict.fromkeys(target for targets in promised for target in targets))
