"""Cohorts: groups of subscriptions that an event about a target affects in the same way.

A vendor can have ten thousand customers on one server. The projection checks once for each cohort whether an
event may change a month or a credit. Only if it may are the cohort's subscriptions recomputed one by one.
"""

from __future__ import annotations

from collections.abc import Hashable

from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.subscriptions import SubscriptionHistory, all_targets
from services.sla.projections.measures.timeline import NEVER


class Cohort:
    """A group of subscriptions that have had the same targets at all times.

    The members also share their last closed month, their last credited outage, and `uptime_due`: the instant
    at which the next month closes or the service ends.
    """

    __slots__ = ("ended_at", "key", "members", "targets")

    def __init__(self, key: Hashable, targets: tuple[str, ...], ended_at: int) -> None:
        self.key = key
        self.ended_at = ended_at
        """When the members' service windows ended (ms); NEVER if they have not ended yet."""
        self.targets = targets
        """Every target that the members depend on at any time."""
        self.members: dict[str, SubscriptionHistory] = {}

    @property
    def example(self) -> SubscriptionHistory:
        """Any one member, which represents the cohort.

        Do not rely on its prices, its start date or its earlier months: the members can differ in these.
        """
        return next(iter(self.members.values()))


class Cohorts:
    """The cohorts of one journal partition."""

    def __init__(self) -> None:
        self._by_key: dict[Hashable, Cohort] = {}
        self._by_subscription: dict[str, Cohort] = {}
        self._by_target: dict[str, tuple[Cohort] | set[Cohort]] = {}

    def depending_on(self, target: str, since: int = -NEVER) -> list[Cohort]:
        """Returns the cohorts that depend on `target` at any time, in no particular order.

        Cohorts whose service window had ended by `since` (ms) are left out.
        """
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
    """Returns the key by which subscriptions are grouped into cohorts.

    The key must contain every field of a subscription that `unaffected_until` and `changes_nothing` read.
    These functions run for one member only, and their answer is used for the whole cohort.
    """
    return (
        ended_at,  # a future end need not be here: `uptime_due` reflects it in time
        subscription.uptime_due,
        next(reversed(subscription.months), None),
        next(reversed(subscription.outage_credits), None),
        *subscription.targets.values,
        *subscription.targets.days[1:],  # the first targets also apply before their start date
    )
