"""Keeps a subscription and its successor consistent after a change of the billing period, so that they never
run side by side, and the customer's service goes on unchanged.

This module reads no clock and no database.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from garant.errors import Conflict
from garant.events import SubscriptionCancelled, SubscriptionChanged, SubscriptionEvent
from garant.money import Amount
from services.billing.subscriptions.state import Subscription, apply_event


def plan_events(
    before: Subscription,
    event: SubscriptionEvent,
    predecessor: Subscription | None,
    successor: Subscription | None,
) -> list[SubscriptionEvent]:
    """Returns `event` as it is to be recorded for the subscription `before`, and then any event that follows
    from it for the `predecessor` or `successor`. Raises Conflict if the event is meant for the successor, or
    would move the date between the two."""
    if isinstance(event, SubscriptionChanged) and successor:
        return [event, *_pass_on(before, event, successor)]
    if not isinstance(event, SubscriptionCancelled):
        return [event]
    if event.ends_on == before.ends_on:
        if successor and (successor.successor or not successor.never_runs):
            return [replace(event, successor=successor.id)]
    elif before.started.predecessor and before.never_runs and not predecessor:
        raise Conflict(f"the change to {before.id} was undone; change the billing period again")
    elif successor:
        if successor.successor:
            raise Conflict(f"{successor.id} continues as {successor.successor}; first undo that change")
        if event.ends_on is not None:
            raise Conflict(f"{before.id} continues as {successor.id}; cancel that one, or undo the change")
        return [event, SubscriptionCancelled(event.account, successor.id, successor.started.starts_on)]
    if predecessor and event.ends_on == before.started.starts_on and not event.successor:
        # The customer leaves after all, so the predecessor's prepaid days are not given back.
        return [event, SubscriptionCancelled(event.account, predecessor.id, predecessor.ends_on)]
    return [event]


def _pass_on(
    before: Subscription, change: SubscriptionChanged, successor: Subscription
) -> list[SubscriptionChanged]:
    """Returns the change for the targets, deployment or plan that the successor has taken over."""
    day, after = successor.started.starts_on, apply_event(before, change)
    if change.effective_on >= day and isinstance(change.price, Amount):
        raise Conflict(f"{before.id} continues as {successor.id} from {day}; change that one's price")
    day, values = max(day, change.effective_on), dict[str, Any]()
    for field in ("targets", "deployment", "plan"):
        old, new, taken_over = (getattr(one, f"{field}_on")(day) for one in (before, after, successor))
        if taken_over == old != new:
            values[field] = new
    return [SubscriptionChanged(change.account, successor.id, day, **values)] if values else []
