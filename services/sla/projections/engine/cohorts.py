"""Cohorts: subscriptions that an event about a target concerns in the same way.

A vendor can have ten thousand customers on one server. Whether an event may change a month or a credit is
asked once for each cohort, and only then are its subscriptions looked at one by one.
"""

from __future__ import annotations

from collections.abc import Hashable

from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.subscriptions import SubscriptionHistory, all_targets
from services.sla.projections.measures.timeline import NEVER


class Cohort:
    """Subscriptions with the same targets at all times, and the same last conclusions."""

    __slots__ = ("ended_at", "key", "members", "targets")

    def __init__(self, key: Hashable, targets: tuple[str, ...], ended_at: int) -> None:
        self.key = key
        self.ended_at = ended_at
        """When the members' service windows ended (ms); NEVER until they have."""
        self.targets = targets
        """Every target that the members depend on at any time."""
        self.members: dict[str, SubscriptionHistory] = {}

    @property
    def example(self) -> SubscriptionHistory:
        """One of the members. They differ in their prices, their first days and their earlier months."""
        return next(iter(self.members.values()))


class Cohorts:
    """The cohorts of one journal partition."""

    def __init__(self) -> None:
        self._by_key: dict[Hashable, Cohort] = {}
        self._by_subscription: dict[str, Cohort] = {}
        self._by_target: dict[str, tuple[Cohort] | set[Cohort]] = {}

    def depending_on(self, target: str, since: int = -NEVER) -> list[Cohort]:
        """The cohorts that ever depend on `target`, in no order, without those that had ended by `since`."""
        return [cohort for cohort in self._by_target.get(target, ()) if since < cohort.ended_at]

    def place(self, view: SubscriptionView) -> None:
        """Puts a subscription that is new or may have changed into its cohort."""
        subscription, window_end = view.subscription, view.window_end
        ended_at = window_end if window_end <= subscription.evaluated_at else NEVER
        name, key = subscription.subscription, _key(subscription, ended_at)
        before = self._by_subscription.get(name)
        if before is not None:
            if before.key == key:
                return
            del before.members[name]
            if not before.members:
                self._remove(before)
        cohort = self._by_key.get(key) or self._add(Cohort(key, tuple(all_targets(subscription)), ended_at))
        cohort.members[name] = subscription
        self._by_subscription[name] = cohort

    def _add(self, cohort: Cohort) -> Cohort:
        self._by_key[cohort.key] = cohort
        alone = (cohort,)  # most targets have one cohort, and a set is four times as large
        for target in cohort.targets:
            others = self._by_target.get(target)
            if isinstance(others, set):
                others.add(cohort)
            else:
                self._by_target[target] = alone if others is None else {*others, cohort}
        return cohort

    def _remove(self, cohort: Cohort) -> None:
        del self._by_key[cohort.key]
        for target in cohort.targets:
            cohorts = self._by_target[target]
            if isinstance(cohorts, set):
                cohorts.remove(cohort)
            else:
                del self._by_target[target]


def _key(subscription: SubscriptionHistory, ended_at: int) -> Hashable:
    """All that `unaffected_until` and `changes_nothing` read of a subscription.

    Whatever else they come to read has to be added here, or one member would answer for others unlike it.
    """
    return (
        ended_at,  # an end that is yet to come shows in `uptime_due` in time
        subscription.uptime_due,
        next(reversed(subscription.months), None),
        next(reversed(subscription.outage_credits), None),
        *subscription.targets.values,
        *subscription.targets.days[1:],  # the first targets also count before their day
    )
