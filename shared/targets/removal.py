"""Removes a target, and takes it out of its subscriptions from today, or from tomorrow if it was down today.

A subscription that kept the target would be unmeasured except while another of its targets is down, so its
uptime could fall to 0 %.
"""

from __future__ import annotations

from datetime import date, timedelta
from typing import NamedTuple

from garant.client import ServiceClient
from garant.client.billing.stripe_sync import LIST_STRIPE_PRODUCTS, PUT_STRIPE_PRODUCT, StripeProduct
from garant.client.billing.subscriptions import (
    CHANGE_SUBSCRIPTION,
    LIST_DEPENDENTS,
    LIST_SUBSCRIPTIONS,
    SubscriptionResponse,
)
from garant.client.status.targets import REMOVE_TARGET, TargetDetailsResponse


class TargetUses(NamedTuple):
    """The subscriptions that have `target` on the local date `today` or later, and the Stripe products that
    give it to their subscriptions. They keep a target that `was_down_today` until midnight, because a
    subscription changes by whole days, and that downtime must still count."""

    target: str
    today: date
    subscriptions: list[SubscriptionResponse]
    products: list[StripeProduct]
    was_down_today: bool

    def is_last_of(self, subscription: SubscriptionResponse) -> bool:
        """Whether the subscription would be left without a target, today or later."""
        return [self.target] in _list_targets(subscription, self.today).values()

    @property
    def needs_replacement(self) -> bool:
        """Whether a person must name a replacement or answer "none", because a last target would go."""
        is_last = (one.sla and one.sla.targets == [self.target] for one in self.products)
        return any(is_last) or any(map(self.is_last_of, self.subscriptions))


def fetch_uses(billing: ServiceClient, details: TargetDetailsResponse) -> TargetUses:
    """Asks billing what uses the target in `details`. Raises RequestRefused and TokenMissing."""
    target = details.target
    (dependents,) = billing.call(LIST_DEPENDENTS, target=target, limit=1)
    products = [one for one in billing.call(LIST_STRIPE_PRODUCTS) if one.sla and target in one.sla.targets]
    was_down = details.state == "down" or any(
        one.down_ms for one in details.days if one.day >= dependents.today
    )
    subscriptions = billing.read_all(LIST_SUBSCRIPTIONS, target=target)
    return TargetUses(target, dependents.today, subscriptions, products, was_down)


def remove_target(
    billing: ServiceClient, status: ServiceClient, uses: TargetUses, replacement: str | None
) -> None:
    """Takes the target out of all its `uses`, puts `replacement` in its place, and then ends its probing.
    After an interruption the target is still probed, and a repeat with fresh `uses` does what is left."""

    def swap(targets: list[str]) -> list[str]:
        swapped = (replacement if one == uses.target else one for one in targets)
        return list(dict.fromkeys(filter(None, swapped)))

    for product in uses.products:  # first, or the next round of syncing would bring the target back
        if sla := product.sla:
            billing.call(PUT_STRIPE_PRODUCT, product.product, body=dict(sla, targets=swap(sla.targets)))
    tomorrow = uses.today + timedelta(days=1)
    for subscription in uses.subscriptions:
        # A later date needs its own change only if it still has the target after the earlier changes.
        days = {*_list_targets(subscription, uses.today), *([tomorrow] if uses.was_down_today else [])}
        for day in sorted(days):
            by_day = _list_targets(subscription, uses.today)
            targets = next((by_day[one] for one in sorted(by_day, reverse=True) if one <= day), [])
            kept = [uses.target] if uses.was_down_today and day == uses.today else []
            changed = list(dict.fromkeys([*kept, *swap(targets)]))
            if (
                uses.target in targets
                and {*changed} != {*targets}
                and day < (subscription.ends_on or date.max)
            ):
                body = {"effective_on": day, "targets": changed}
                subscription = billing.call(CHANGE_SUBSCRIPTION, subscription.subscription, body=body)
    # The status service may not have heard of the changes yet.
    status.call(REMOVE_TARGET, uses.target, force=True)


def _list_targets(subscription: SubscriptionResponse, today: date) -> dict[date, list[str]]:
    """Returns the targets by date: for today or a later start, and for each scheduled change."""
    first = {max(today, subscription.starts_on): subscription.targets}
    return first | {one.effective_on: one.targets for one in subscription.coming}
