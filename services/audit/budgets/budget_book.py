"""Caches all current error budgets. A budget is recomputed only when an event concerns it, a target is down,
or the passing of time changes it. Subscriptions that differ only in price share one computation."""

from __future__ import annotations

import time
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from datetime import date
from functools import cached_property
from typing import Any

from garant import events
from garant.errors import Unavailable
from garant.terms import PerDay
from garant.time import MINUTE
from services.audit.budgets.budget_causes import group_by_cause
from services.audit.budgets.budget_prices import Payer, payer_under
from services.audit.budgets.budgets import BudgetGroup, TimeBudget, compute_budgets, dates_that_matter
from services.audit.figures.present_timelines import measurement_overdue_at
from services.audit.replay.replica import JournalReplica
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.subscriptions import SubscriptionHistory, all_targets
from services.sla.projections.measures.timeline import NEVER, TimelineState
from services.sla.projections.promises.late_credits import growing_since
from shared import calendar

_SLICE_S = 0.01
_WHILE_UNMEASURED_MS = 10 * MINUTE
"""How often a budget is recomputed while a target is unmeasured. The budget changes slowly then. With a
promise of 99.9 %, ten unmeasured minutes lower the allowed downtime by only 0.6 s."""
_WHILE_GROWING_MS = 5 * MINUTE
"""How often a budget is recomputed while it can drift without events. That happens while an overdue ticket's
credit grows towards a cap on credits, or while a request count covers time that is still to come."""
_ABOUT_A_TARGET = (
    events.TargetStateChanged,
    events.DowntimeCorrected,
    events.RequestsCounted,
    events.MaintenanceAnnounced,
    events.MaintenanceCancelled,
)
_ABOUT_A_SUBSCRIPTION = (
    events.SubscriptionStarted,
    events.SubscriptionChanged,
    events.SubscriptionCancelled,
    events.UsageCharged,
)
_USING_CAPS = (events.CreditGranted, events.ResponseMissed, events.ResponseMet)


class _Cohort:
    """Subscriptions of one partition whose budgets are computed together. They have the same targets, plans
    and exclusions, and are in service on the same days of the range `dates`."""

    def __init__(self, key: Hashable, partition: int, dates: tuple[date, date], targets: set[str]) -> None:
        self.key, self.partition, self.dates, self.targets = key, partition, dates, tuple(targets)
        self.members: dict[str, Payer] = {}
        self.payers: list[Payer] = []
        """The `members` sorted by subscription id. The list is emptied whenever they change."""
        self.group: BudgetGroup | None = None
        self.until = 0
        """When `group` must be recomputed even if no event arrives (ms)."""
        self.watched: tuple[str, ...] = ()
        """The targets whose overdue probe reports can change `group`."""
        self.overdue_at = NEVER
        """When the next probe report on a watched target becomes overdue, as of the last check (ms)."""

    @property
    def due_at(self) -> int:
        return min(self.until, self.overdue_at)


class SortedGroups(list[BudgetGroup]):
    """An immutable, thread-safe list of all budget groups at one moment, the most used budget first."""

    def __init__(self, groups: Iterable[BudgetGroup]) -> None:
        super().__init__(sorted(groups, key=_tightness))
        self._down = [group for group in self if group.is_down]

    @cached_property
    def causes(self) -> list[list[BudgetGroup]]:
        """The groups, bundled by cause (the target that is using up their budget), the most urgent first."""
        return group_by_cause(self)

    @cached_property
    def accounts(self) -> dict[TimeBudget, set[str]]:
        """The accounts that share each time budget."""
        sharing = defaultdict(set)
        for group in self:
            for payer in group.payers:
                sharing[group.time_budget].add(payer.account)
        return sharing

    def list_tight(self, used_percent: int, *, or_down: bool) -> list[BudgetGroup]:
        """Returns the groups that have used at least `used_percent` of their budget. With `or_down`, the
        remaining groups with a target that is down are appended. It avoids a scan of all groups."""
        end = bisect_right(self, -used_percent, key=lambda group: -group.time_budget.used_percent)
        return self[:end] + [
            one for one in self._down if or_down and one.time_budget.used_percent < used_percent
        ]


class BudgetBook:
    """All current error budgets. One thread calls `update` every few seconds, and any may call `groups`."""

    def __init__(self, replica: JournalReplica) -> None:
        self._replica = replica
        self._generation: int | None = None
        self._groups: SortedGroups | None = None
        self.as_of = 0
        """The time of the last update (ms)."""
        self._forget()
        replica.listen(self._note_entry)

    def groups(self) -> SortedGroups:
        """Returns all budget groups without blocking, the most used first. The same object is returned until
        a budget changes. Raises Unavailable."""
        groups, is_current = self._groups, self._generation == self._replica.generation
        if groups is None or not is_current or self._replica.problem:
            problem = self._replica.problem or "they are still being computed"
            raise Unavailable(f"Error budgets are not available: {problem}. Try again in a minute.")
        return groups

    def update(self, now: int) -> None:
        """Updates the budgets to `now` (ms), pausing to let others read the replica. Raises Unavailable."""
        self.as_of = now
        try:
            self._update(now)
        except Exception:
            self._generation = None  # a half-done update would look current, so the next one starts over
            raise

    def _update(self, now: int) -> None:
        if self._generation != self._replica.generation:
            with self._replica.reading() as histories:
                self._groups, self._generation = None, self._replica.generation
                self._forget()
                for number, history in histories.items():
                    self._unplaced.update((number, name) for name in history.subscriptions)
        elif self._groups is not None and not self._unplaced and now < self._next_due:
            return
        histories_now: dict[int, History] = {}
        steps, is_done = self._steps(histories_now, now), False
        while not is_done:
            with self._replica.reading() as histories:
                if self._generation != self._replica.generation:
                    return
                histories_now.update(histories)
                pause_at = time.monotonic() + _SLICE_S
                is_done = all(time.monotonic() < pause_at for _ in steps)
            time.sleep(0 if is_done else _SLICE_S / 5)  # the lock is not fair, so let its waiters in
        found = [cohort.group for cohort in self._cohorts.values() if cohort.group is not None]
        if self._groups is None or set(found) != set(self._groups):
            for group in found:
                _ = group.stakes  # so that no page waits for the sums
            self._groups = SortedGroups(found)

    def _forget(self) -> None:
        self._cohorts: dict[Hashable, _Cohort] = {}
        self._cohort_of: dict[tuple[int, str], _Cohort] = {}
        self._by_target: dict[tuple[int, str], set[_Cohort]] = defaultdict(set)
        self._silent: dict[int, set[str]] = defaultdict(set)
        """By partition, the targets whose reports are overdue."""
        self._unplaced: set[tuple[int, str]] = set()
        self._next_due = 0

    def _note_entry(
        self, history: History, entry: events.DecodedEntry | None, emitted: Sequence[events.EmittedEvent]
    ) -> None:
        if self._generation != self._replica.generation:
            return
        for name in (each.subscription for each in emitted if isinstance(each, _USING_CAPS)):
            if (cohort := self._cohort_of.get((history.partition, name))) and cohort.members[name].is_limited:
                self._unplaced.add((history.partition, name))
        if entry is None:
            return
        event, partition = entry.event, history.partition
        if isinstance(event, _ABOUT_A_TARGET):
            self._target_changed(partition, event.target)
        elif isinstance(event, events.DowntimeExcluded | events.ExclusionWithdrawn):  # it can split a cohort
            for affected in self._by_target.get((partition, event.target), ()):
                self._unplaced.update((partition, name) for name in affected.members)
        elif isinstance(event, events.TargetsObserved | events.TargetObserved):
            if silent := self._silent[partition]:
                names = event.targets if isinstance(event, events.TargetsObserved) else (event.target,)
                for name in silent.intersection(names):
                    silent.remove(name)
                    self._target_changed(partition, name)
        elif isinstance(event, _ABOUT_A_SUBSCRIPTION) and event.subscription in history.subscriptions:
            self._unplaced.add((partition, event.subscription))
        elif isinstance(event, events.TermsPublished | events.RulesCorrected):
            self._unplaced.update((partition, name) for name in history.subscriptions)

    def _target_changed(self, partition: int, target: str) -> None:
        for cohort in self._by_target.get((partition, target), ()):
            cohort.until = self._next_due = 0

    def _steps(self, histories: Mapping[int, History], now: int) -> Iterator[None]:
        """Recomputes the budgets that are due, and yields wherever the caller may unlock the replica. If
        journal entries are applied during such a pause, their changes are noted for the next update."""
        self._next_due = 0
        dates: dict[Hashable, tuple[date, date]] = {}
        time_budgets: dict[Any, TimeBudget] = {}

        def dates_of(history: History, subscription: SubscriptionHistory) -> tuple[date, date]:
            key = history.partition, history.position, _targets_and_plans(subscription), subscription.ends_on
            if key not in dates:
                dates[key] = dates_that_matter(history, subscription, now)
            return dates[key]

        while True:
            while self._unplaced:
                partition, name = self._unplaced.pop()
                subscription = histories[partition].subscriptions[name]
                self._place(histories[partition], subscription, dates_of(histories[partition], subscription))
                yield
            for cohort in [each for each in self._cohorts.values() if each.due_at <= now]:
                history = histories[cohort.partition]
                if cohort.until <= now or not self._watch_reports(cohort, history, now):
                    cohort.payers = cohort.payers or [cohort.members[name] for name in sorted(cohort.members)]
                    if dates_of(history, cohort.payers[0].source) == cohort.dates:
                        yield from self._compute(cohort, history, now, time_budgets)
                    else:
                        self._unplaced.update((cohort.partition, name) for name in cohort.members)
                yield
            if not self._unplaced:
                break
        self._next_due = min((each.due_at for each in self._cohorts.values()), default=NEVER)

    def _place(self, history: History, subscription: SubscriptionHistory, dates: tuple[date, date]) -> None:
        partition, name = history.partition, subscription.subscription
        if (before := self._cohort_of.get((partition, name))) is not None:
            del before.members[name]
            before.payers, before.until = [], 0
            if not before.members:
                del self._cohorts[before.key]
                for target in before.targets:
                    self._by_target[partition, target].remove(before)
        window = max(subscription.starts_on, dates[0]), min(subscription.ends_on or date.max, dates[1])
        exclusions = SubscriptionView(subscription, history.targets, history.terms).own_exclusions
        key = partition, dates, window, _targets_and_plans(subscription), exclusions
        if (cohort := self._cohorts.get(key)) is None:
            cohort = self._cohorts[key] = _Cohort(key, partition, dates, all_targets(subscription))
            for target in cohort.targets:
                self._by_target[partition, target].add(cohort)
        cohort.members[name] = payer_under(history.terms, subscription, *dates)
        cohort.payers, cohort.until = [], 0
        self._cohort_of[partition, name] = cohort

    def _compute(
        self, cohort: _Cohort, history: History, now: int, time_budgets: dict[Any, TimeBudget]
    ) -> Iterator[None]:
        """Recomputes a cohort's budgets from a few members that stand for the rest. Gives up if one of these
        members has changed since it joined the cohort, because it can no longer stand for the rest."""
        if (cohort.partition, cohort.payers[0].subscription) in self._unplaced:
            return
        group = compute_budgets(history, cohort.payers, cohort.dates, now, time_budgets)
        cohort.watched = cohort.targets if group else ()
        cohort.until = _holds_until(group, history, now)
        self._watch_reports(cohort, history, now)
        cache: dict[Any, Any] = {}
        for payer in cohort.payers:
            if group is not None and payer.rates not in group.time_budget.credits:
                if (cohort.partition, payer.subscription) in self._unplaced:
                    return
                group.time_budget.add_rates(history, payer, cache)
                yield
        cohort.group = group

    def _watch_reports(self, cohort: _Cohort, history: History, now: int) -> bool:
        """Sets the cohort's `overdue_at`, and returns True if no watched target's probe report is overdue."""
        cohort.overdue_at, are_all_probed = NEVER, True
        for name in cohort.watched:
            timeline = history.targets.get(name)
            if timeline is not None and (overdue_at := measurement_overdue_at(timeline)) > now:
                cohort.overdue_at = min(cohort.overdue_at, overdue_at)
            else:
                self._silent[cohort.partition].add(name)
                are_all_probed = False
        return are_all_probed


def _targets_and_plans(subscription: SubscriptionHistory) -> Hashable:
    """Returns a key that is equal for subscriptions with the same history of targets and plans. The key omits
    when the first targets and the first plan began, because they also apply to all earlier dates."""
    targets, plans = subscription.targets, subscription.plans
    return *targets.values, *targets.days[1:], plans and (*plans.values, *plans.days[1:])


def _holds_until(group: BudgetGroup | None, history: History, now: int) -> int:
    """Returns when the budgets must be recomputed even if no event arrives (ms). That is the next midnight at
    the latest, because prices, targets, plans and terms can change then."""
    zone = history.terms.zone
    midnight = calendar.next_day_start(calendar.local_date(now, zone), zone)
    if group is None:
        return midnight
    if group.down_targets:
        return now + 1
    instants, time_budget = [midnight], group.time_budget
    if any(state is not TimelineState.UP for state in group.states.values()):
        instants.append(now + _WHILE_UNMEASURED_MS)
    late = (each.source for each in group.payers if each.is_limited and each.source.late_tickets)
    if any(growing_since(SubscriptionView(each, {}, history.terms)) < now for each in late):
        instants.append(now + _WHILE_GROWING_MS)
    # After these instants, a new outage would run past `limit` and so cost a different amount.
    limit = midnight if isinstance(time_budget.promise.credit, PerDay) else time_budget.ends_at
    instants += [now + limit - each.until + 1 for each in (time_budget.breach, time_budget.next_step) if each]
    for timeline in filter(None, map(history.targets.get, group.states)):
        instants += [at + 1 for at in timeline.changed_at[-2:]]
        if timeline.counts and timeline.counts[-1].ends_at > now:
            instants.append(now + _WHILE_GROWING_MS)
        if timeline.corrected_until >= now:
            instants += [at + 1 for each in timeline.corrections for at in (each.starts_at, each.ends_at)]
    return min(at for at in instants if at > now)


def _tightness(group: BudgetGroup) -> tuple[int, int, str]:
    return -group.time_budget.used_percent, group.time_budget.left_ms, group.payers[0].subscription
