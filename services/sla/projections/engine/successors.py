"""Links subscriptions to their successors, whose quota pays for the work that is done after the change.

Only a subscription with work after its end is linked. There are few of these, so an account can have
thousands of subscriptions without making its events slow.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from collections.abc import Iterable
from datetime import date, timedelta

from services.sla.projections.engine.history import History
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from services.sla.projections.promises import quota
from shared import calendar
from shared.terms.successors import Service, list_successors, takes_over


class Successors:
    """Keeps `successors` and `predecessors` of one journal partition's subscriptions up to date. The methods
    emit nothing: the caller must recount the quota of the subscriptions that they return."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._candidates: dict[tuple[str, date], list[str]] = defaultdict(list)
        """By account and end date, the sorted ids of the subscriptions that start in time to follow it."""
        self._linked: dict[str, set[str]] = defaultdict(set)
        """By account, the subscriptions that have had work after their end."""
        for subscription in history.subscriptions.values():
            self.add(subscription)

    def add(self, subscription: SubscriptionHistory) -> None:
        """Makes a subscription known. Call this once, when it has started."""
        account, starts_on = subscription.account, subscription.starts_on
        for ends_on in (starts_on, starts_on + timedelta(days=1)):
            insort(self._candidates[account, ends_on], subscription.subscription)
        if subscription.successors is not None:
            self._linked[account].add(subscription.subscription)

    def update(self, changed: SubscriptionHistory) -> set[str]:
        """Corrects the links after `changed` started, changed or was cancelled. Returns the ids of the
        subscriptions that gained or lost work."""
        subscriptions, new = self._history.subscriptions, _service(changed)
        affected = self.link_if_worked(changed)
        for name in self._linked.get(changed.account, ()):
            chain = name, *(subscriptions[name].successors or ())
            if new.subscription in chain or any(
                one.successor == new.subscription or takes_over(_service(one), new)
                for one in map(subscriptions.__getitem__, chain)
                if one.ends_on and one.successor not in chain
            ):
                affected |= self._link(subscriptions[name])
        return affected

    def link_if_worked(self, subscription: SubscriptionHistory, times: Iterable[int] = ()) -> set[str]:
        """Links the subscription if it is not linked yet, and has work after its end. Only the work done at
        `times` (ms) is looked at, or by default all of it. Returns the ids of its new successors."""
        history, ends_on = self._history, subscription.ends_on
        if not history.rules_corrected or ends_on is None or subscription.successors is not None:
            return set()
        tickets = quota.list_own_tickets(subscription, history.tickets)
        times = times or (entry.at for _, ticket in tickets for entry in ticket.work.values())
        if all(calendar.local_date(at, history.terms.zone) < ends_on for at in times):
            return set()
        self._linked[subscription.account].add(subscription.subscription)
        return self._link(subscription)

    def _link(self, subscription: SubscriptionHistory) -> set[str]:
        known, tickets, zone = self._history.subscriptions, self._history.tickets, self._history.terms.zone

        def list_candidates(ends_on: date, named: str | None) -> Iterable[Service]:
            names = self._candidates.get((subscription.account, ends_on), [])
            if named:
                names = names[bisect_left(names, named) : bisect_right(names, named)]
            return (_service(known[name]) for name in names)

        found = list_successors(_service(subscription), list_candidates)
        before, subscription.successors = subscription.successors or (), tuple(found)
        return {
            name
            for name in {*before, *found}
            if quota.take_over_work(known[name], subscription, found.get(name), tickets, zone)
        }


def _service(one: SubscriptionHistory) -> Service:
    return Service(one.starts_on, one.ends_on, one.targets, one.subscription, one.successor)
