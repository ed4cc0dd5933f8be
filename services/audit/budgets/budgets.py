"""Computes the current period's error budgets. Subscriptions that differ only in price share the work."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from datetime import date
from fractions import Fraction
from functools import cached_property
from itertools import chain
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from garant.client.answer import pydantic_model
from garant.client.status.budgets import Budget, CurrentUptime, NextCredit, OngoingOutage, TargetDowntime
from garant.errors import NotFound
from garant.events import DowntimeCorrected, QuarterFigures
from garant.events.subscriptions import MAX_PRICE
from garant.time import Instant
from services.audit.budgets.budget_prices import (
    Payer,
    UnitCredits,
    before_rounding,
    payer_under,
    pending_credits,
    within_caps,
)
from services.audit.budgets.budget_scenarios import Scenarios, WorstTargetScenarios
from services.audit.figures.consequences import awaits_usage
from services.audit.figures.present_timelines import forecast_timeline, lasting_until, measurement_overdue_at
from services.audit.replay.replica import JournalReplica
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import (
    Availability,
    Span,
    SubscriptionView,
    availability_between,
    target_periods,
)
from services.sla.projections.measures.credit_amounts import (
    CreditAmount,
    DownSpan,
    clip,
    credit_amount,
    total_ms,
)
from services.sla.projections.measures.credit_keys import CreditKey, outage_key
from services.sla.projections.measures.exclusions import excuse_downtime, excused_time
from services.sla.projections.measures.failed_requests import counts_between
from services.sla.projections.measures.periods import idle_time, last_month_served, period_bounds
from services.sla.projections.measures.subscriptions import SubscriptionHistory, all_targets, is_active
from services.sla.projections.measures.timeline import (
    NEVER,
    Timeline,
    TimelineState,
    add_correction,
    spans_between,
)
from services.sla.projections.promises.caps import granted_totals
from services.sla.projections.promises.outages import counted_downtime, outage_credit, terms_of_outage
from services.sla.projections.promises.uptime import figures_between
from services.sla.projections.promises.worst_target import rank, target_views
from shared import calendar
from shared.terms.credit_periods import read_period
from shared.terms.rules import pays_even_if_met

# A page has up to a thousand budgets, so resolve the pydantic models once.
_Budget: type[Budget] = pydantic_model(Budget)
_TargetDowntime: type[TargetDowntime] = pydantic_model(TargetDowntime)
_NextCredit: type[NextCredit] = pydantic_model(NextCredit)

_LONG_AGO = date(1970, 1, 1)


class Credits(Struct, frozen=True):
    """The credits at stake in a budget. `expected` is what the period earns without further downtime,
    `breach` what it earns if the promise is only just missed, and `next_step` what it earns at the next
    higher step of the credit rule. `outage` is the separate credit for the ongoing outage."""

    expected: UnitCredits
    breach: UnitCredits
    next_step: UnitCredits
    outage: UnitCredits


class TimeBudget:
    """The part of an error budget that depends only on availability and terms, not on names or prices."""

    def __init__(self, view: SubscriptionView, month: date, now: int, scenarios: Scenarios) -> None:
        present, self.promise = scenarios.present, scenarios.promise
        self.as_of, self.plan = now, view.terms_of(month).plan
        self.forfeits = view.terms_of(month).terms.credits.at_end == "forfeited"
        self.period = view.period(month).name
        self.starts_at, period_end = period_bounds(view, month)
        self.ends_at = min(period_end, view.window_end)
        self.present, self.shown = present, scenarios.shown
        self.allowed_ms = present.allowed_ms(self.promise.target_percent)
        self.used_ms = total_ms(present.down_spans)
        self.left_ms = max(self.allowed_ms - self.used_ms, 0)
        self.is_missed = self.used_ms > self.allowed_ms
        failing = ((begins, ends) for begins, ends, state in present.spans if state is Availability.FAILING)
        self.failing = clip(failing, self.starts_at, self.ends_at)
        """The spans of downtime that represent failed requests."""
        self.failed_requests_ms = total_ms(self.failing)
        # The days after the service ends are still ahead, so they do not count in the uptime so far.
        endless = replace(view, subscription=replace(view.subscription, ends_on=None))
        _, self._idle_ms = idle_time(endless, month, self.promise)
        self.used_percent = self.used_ms * 100 // self.allowed_ms if self.allowed_ms else 100 * self.is_missed
        self.breach = None if self.is_missed else scenarios.first_below(self.promise.target_percent)
        self.longest_outage_ms = max(scenarios.further_ms(self.breach) - 1, 0) if self.breach else None
        earning = present if self.is_missed or pays_even_if_met(self.promise) else self.breach
        self.next_step = earning and scenarios.next_step(earning)
        self.next_step_ms = scenarios.further_ms(self.next_step) if self.next_step else 0
        self.last_down_at = present.down_spans[-1][1] if present.down_spans else None
        """When the last downtime that counts ended (ms)."""
        self.outage = scenarios.outage_until(now)
        """The down spans of the outage that has not ended."""
        self.threshold_ms: int | None = None
        self.earns_credit_at: int | None = None
        self._credited: list[DownSpan] = []
        version = terms_of_outage(view, self.outage[0][0]) if self.outage else None
        if version and view.terms.is_promised(version.version) and (rule := version.terms.outage):
            self.threshold_ms = rule.longer_than_ms
            self.earns_credit_at = scenarios.counts_more_at(self.threshold_ms)
            if self.earns_credit_at is not None:
                self._credited = counted_downtime(
                    view, scenarios.outage_until(max(self.earns_credit_at, now))
                )
        self.credits: dict[Hashable, Credits] = {}
        """The credits at stake, by `Payer.rates`."""
        self._unit_credits: dict[Hashable, list[list[tuple[CreditKey, CreditAmount, Fraction]]]] = {}

    def uptime_until(self, now: int, accounts: list[str]) -> CurrentUptime | None:
        """Returns the period's uptime until `now` (ms), or None while nothing is measured. If targets are
        judged alone, the lowest uptime is returned."""
        # After `as_of` the spans are a forecast, in which an ongoing outage has ended.
        bounds = self.starts_at, min(self.as_of if self.outage else now, self.ends_at)
        found = [
            figures_between(each.spans, *bounds, self.promise, self._idle_ms)
            for each in self.present.by_target or [self.present]
        ]
        if found[1:]:
            found.sort(key=lambda each: rank(0, QuarterFigures(*each), self.promise))
        *_, percent, met = found[0]
        if percent is None:
            return None
        return CurrentUptime(
            accounts=accounts,
            period=self.period,
            uptime_percent=percent,
            target_percent=str(self.promise.target_percent),
            is_below=not met,
            is_missed=self.is_missed,
        )

    def add_rates(self, history: History, payer: Payer, cache: dict[Any, Any] | None = None) -> None:
        """Computes the credits at stake and stores them under `payer.rates`, so that payers with equal rates
        reuse them. The payers of a `BudgetGroup` can share a `cache`."""
        if payer.rates in self.credits:
            return
        view = SubscriptionView(payer.unit, history.targets, history.terms, {} if cache is None else cache)
        if not payer.is_limited:
            self.credits[payer.rates] = Credits(*(before_rounding(one.values()) for one in self._earn(view)))
            return
        if len(payer.cap_cache) > 8:  # it would grow with each day that has an outage
            payer.cap_cache.clear()
        earned = self._earn_at_price(view, payer.unlimited or payer)
        pending, granted = pending_credits(view, self.as_of), granted_totals(view)
        capped = (within_caps(view, each, pending, granted, payer.cap_cache) for each in earned)
        self.credits[payer.rates] = Credits(*capped)

    def _earn(self, view: SubscriptionView) -> list[dict[CreditKey, CreditAmount]]:
        """The credits before caps, for each field of `Credits`."""
        closings, own = (self.present, self.breach, self.next_step), self._credited
        earned = [each.credits_by_key(view) if each else {} for each in closings]
        return [*earned, {outage_key(own[0][0]): outage_credit(view, own)} if own else {}]

    def _earn_at_price(self, view: SubscriptionView, payer: Payer) -> list[dict[CreditKey, CreditAmount]]:
        """Returns the credits before caps at the payer's price, by scaling a cached result of `_earn`."""
        if (units := self._unit_credits.get(payer.rates)) is None:
            units = self._unit_credits[payer.rates] = [
                [*zip(each, each.values(), before_rounding(each.values()), strict=True)]
                for each in self._earn(replace(view, subscription=payer.unit))
            ]
        earned = [
            {key: credit_amount(exact * payer.factor, one.terms, {}, one.rules) for key, one, exact in each}
            for each in units
        ]
        # A credit for blocks stops growing with the price at `MAX_PRICE`.
        is_huge = any(one.total >= MAX_PRICE for each in earned for one in each.values())
        return self._earn(view) if is_huge else earned


class BudgetGroup:
    """The error budgets of `payers`, which differ only in price. It is immutable and so thread-safe."""

    def __init__(
        self,
        time_budget: TimeBudget,
        payers: Sequence[Payer],
        states: Mapping[str, TimelineState],
        used_by: Counter[str],
        is_in_maintenance: bool,
        unmeasured_targets: Sequence[str] = (),
        failed_at: Mapping[str, int] | None = None,
        is_excluded: bool = False,
        judged_alone: Sequence[str] = (),
    ) -> None:
        self.judged_alone = judged_alone
        """The targets whose uptime is judged separately, in the order of `Closing.by_target`."""
        self.target = judged_alone[time_budget.shown] if judged_alone else None
        self.time_budget, self.payers, self.is_in_maintenance = time_budget, payers, is_in_maintenance
        self.unmeasured_targets, self.is_excluded = unmeasured_targets, is_excluded
        self.failed_at = failed_at
        """The end (ms) of each target's latest downtime that was due to failed requests."""
        self.states = states
        """The current state of each target that the subscriptions have now."""
        self.used_by = sorted((+used_by).items(), key=lambda each: (-each[1], each[0]))
        """Pairs of a target and its counted downtime (ms), the most downtime first."""
        self.down_targets = [name for name, state in states.items() if state is TimelineState.DOWN]
        self.is_down = bool(self.down_targets) and not is_in_maintenance and not is_excluded
        suspects = self.down_targets if self.is_down else list(+used_by)
        if self.target and suspects:
            suspects = [self.target]
        self.cause = min(suspects, key=lambda name: (-used_by[name], name), default=None)
        """The target that is using the budget now, or else has used most of it."""
        self.runs_out_at = time_budget.breach.until - 1 if time_budget.breach and self.down_targets else None

    def left_ms(self, target: str) -> int:
        """Returns the downtime (ms) left in the budget of `target`, which must be a current target."""
        if not self.judged_alone:
            return self.time_budget.left_ms
        own = self.time_budget.present.by_target[self.judged_alone.index(target)]
        return max(own.allowed_ms(self.time_budget.promise.target_percent) - total_ms(own.down_spans), 0)

    def budgets(self) -> Iterator[Budget]:
        return map(self.budget, self.payers)

    def budget(self, payer: Payer) -> Budget:
        time_budget = self.time_budget
        expected, breach, further = self._amounts(payer)
        is_before_breach = time_budget.next_step_ms <= (time_budget.longest_outage_ms or 0)
        outage = None
        if time_budget.outage and self.down_targets:
            own = time_budget.credits[payer.rates].outage
            outage = OngoingOutage(
                starts_at=time_budget.outage[0][0],
                down_ms=total_ms(time_budget.outage),
                threshold_ms=time_budget.threshold_ms,
                earns_credit_at=time_budget.earns_credit_at,
                credit=payer.total(own) if own else None,
            )
        period = read_period(time_budget.period) if payer.source.usage else None
        return _Budget(
            account=payer.account,
            subscription=payer.subscription,
            plan=time_budget.plan,
            period=time_budget.period,
            ends_at=time_budget.ends_at,
            as_of=time_budget.as_of,
            target_percent=str(time_budget.promise.target_percent),
            allowed_ms=time_budget.allowed_ms,
            used_ms=time_budget.used_ms,
            left_ms=time_budget.left_ms,
            used_percent=time_budget.used_percent,
            is_missed=time_budget.is_missed,
            longest_outage_ms=time_budget.longest_outage_ms,
            targets=list(self.states),
            used_by=[_TargetDowntime(target=name, down_ms=down_ms) for name, down_ms in self.used_by],
            down_targets=self.down_targets,
            unmeasured_targets=list(self.unmeasured_targets),
            is_in_maintenance=self.is_in_maintenance,
            is_excluded=self.is_excluded,
            runs_out_at=self.runs_out_at,
            currency=payer.currency,
            expected_credit=expected,
            breach_credit=breach if time_budget.breach else None,
            next_credit=_NextCredit(after_ms=time_budget.next_step_ms, credit=further)
            if further > (0 if is_before_breach else breach)
            else None,
            outage=outage,
            failed_requests_ms=time_budget.failed_requests_ms,
            may_lapse=time_budget.forfeits and payer.source.ends_on is not None,
            target=self.target,
            awaits_usage=period is not None and awaits_usage(payer.source, period),
        )

    @cached_property
    def stakes(self) -> dict[str, tuple[int, int, int]]:
        """By currency, the totals (hundredths) for `Stake`: expected_credit, breach_credit, first_credit."""
        sums: dict[str, tuple[int, int, int]] = {}
        for payer in self.payers:
            expected, breach, further = self._amounts(payer)
            before = sums.get(payer.currency, (0, 0, 0))
            sums[payer.currency] = before[0] + expected, before[1] + breach, before[2] + (breach or further)
        return sums

    def _amounts(self, payer: Payer) -> tuple[int, int, int]:
        """Returns the expected credit, and what a narrow miss or the next credit tier would add to it."""
        credits = self.time_budget.credits[payer.rates]
        expected = payer.total(credits.expected)
        breach, further = payer.total(credits.breach), payer.total(credits.next_step)
        return expected, max(breach - expected, 0), max(further - expected, 0)


def dates_that_matter(history: History, subscription: SubscriptionHistory, now: int) -> tuple[date, date]:
    """Returns the dates [first, end) that can affect the budget at `now`, including the forecast. They depend
    on the subscription's targets and plans, but not on when it began."""
    timelines = {name: lasting_until(each, now) for name, each in _timelines(history, subscription).items()}
    view = SubscriptionView(replace(subscription, starts_on=_LONG_AGO, months={}), timelines, history.terms)
    month = calendar.month_of(calendar.local_date(now, view.zone))
    longest = calendar.period_containing(month, view.uses.longest_period)
    first = longest.first
    # An outage can have begun in an earlier period, and can last into the next one.
    since = min(first, findings_since(view, calendar.day_start(first, view.zone), now)[0])
    if view.uses.maintenance_limit and (
        view.uses.windows or any(each.maintenance for each in timelines.values())
    ):
        since = _limit_counts_from(view, since)
    return calendar.period_containing(since, longest.length).first, calendar.next_month(longest.end)


def _limit_counts_from(view: SubscriptionView, month: date) -> date:
    """Returns the month from which maintenance must be added up to check the maintenance limit in `month`.
    Under a yearly limit, for example, that is January."""
    firsts = {
        "week": calendar.add_months(month, -1),
        "month": month,
        "quarter": calendar.quarter_of(month),
        "year": month.replace(month=1),
    }
    return min(firsts[per] for per in view.uses.limit_periods)


def compute_budgets(
    history: History,
    payers: Sequence[Payer],
    dates: tuple[date, date],
    now: int,
    shared: dict[Any, TimeBudget],
) -> BudgetGroup | None:
    """Computes the budgets of payers that have the same targets, plans and days in service within `dates`.
    Returns None if they have no uptime promise at `now`.

    The result has no credits until the caller calls `add_rates` for each payer. Calls with the same `now` can
    share the cache `shared`. That saves work, as even different targets mostly have the same availability.
    """
    subscription, zone = payers[0].source, history.terms.zone
    today, timelines = calendar.local_date(now, zone), _timelines(history, subscription)
    rising = {name: forecast_timeline(each, now) for name, each in timelines.items()}
    view = SubscriptionView(subscription, rising, history.terms)
    if not is_active(subscription, today) or (month := _closing_month(view, today)) is None:
        return None
    start, end = (calendar.day_start(day, zone) for day in dates)
    states = {
        name: spans_between(rising[name], now - 1, now, view.bridge_ms)[0][2]
        for name in subscription.targets.on(today)
    }
    failing = [name for name, state in states.items() if state is TimelineState.DOWN]
    if (alone := target_views(view, month)) and not failing:
        # A target that nobody measures has no allowance, so its imagined outage would be a breach at once.
        failing = [name for name in alone if measurement_overdue_at(timelines[name]) > now]
    falling = rising | {name: _staying_down(rising[name], now, end) for name in failing or rising}

    def up_and_down(one: SubscriptionView) -> tuple[list[Span], list[Span]]:
        fallen = SubscriptionView(one.subscription, falling, history.terms)
        return availability_between(one, start, end), availability_between(fallen, start, end)

    (up, down), *apart = map(up_and_down, [view, *alone.values()])
    plans = subscription.plans and (*subscription.plans.values, *subscription.plans.days[1:])
    key = month, len(history.terms.accepted), plans, *map(tuple, chain((up, down), *apart))
    if (time_budget := shared.get(key)) is None:
        whole = view, month, now, up, down
        scenarios = WorstTargetScenarios(*whole, apart) if apart else Scenarios(*whole)
        time_budget = shared[key] = TimeBudget(view, month, now, scenarios)
    ahead = {name for *_, names in target_periods(view, now, time_budget.ends_at) for name in names}
    unmeasured = sorted(name for name in ahead if measurement_overdue_at(timelines[name]) <= now)
    if not time_budget.present.measured_ms and not unmeasured:
        return None
    present = [state for begins, ends, state in up if begins < now <= ends]
    planned, excused = Availability.EXCLUDED_DOWN in present, Availability.EXCUSED_DOWN in present
    shown = [*alone.values()][time_budget.shown] if alone else view
    used_by = _used_by(shown, {*time_budget.present.down_spans}.difference(time_budget.failing))
    failed_at = {}
    for begins, ends in time_budget.failing:
        worst = _worst_target(shown, begins)
        used_by[worst] += ends - begins
        failed_at[worst] = ends
    return BudgetGroup(
        time_budget, payers, states, used_by, planned, unmeasured, failed_at or None, excused, tuple(alone)
    )


def read_account_budgets(replica: JournalReplica, account: str, now: int) -> list[Budget]:
    """Returns the error budgets of an account's subscriptions, the most used first. Raises NotFound for an
    account without any subscription or ticket, and Unavailable."""
    with replica.reading() as histories:
        if not (owned := replica.ids_of(account)):
            raise NotFound(f"account {account} has no subscription and no ticket")
        found = [
            budget_of(histories[number], histories[number].subscriptions[name], now)
            for number, ids in owned.items()
            for name in ids.subscriptions
        ]
    return sorted(filter(None, found), key=lambda each: (-each.used_percent, each.left_ms, each.subscription))


def budget_of(history: History, subscription: SubscriptionHistory, now: int) -> Budget | None:
    """Returns a subscription's error budget at `now`. Returns None if it is not in service then, or has no
    uptime promise or no target in the period."""
    dates = dates_that_matter(history, subscription, now)
    payer = payer_under(history.terms, subscription, *dates)
    if (group := compute_budgets(history, [payer], dates, now, {})) is None:
        return None
    group.time_budget.add_rates(history, payer)
    return group.budget(payer)


def _timelines(history: History, subscription: SubscriptionHistory) -> dict[str, Timeline]:
    return {name: history.targets.get(name) or Timeline() for name in all_targets(subscription)}


def _closing_month(view: SubscriptionView, today: date) -> date | None:
    """The last month in service of the period that contains `today`. None if that period is not judged."""
    month = calendar.month_of(today)
    version = view.terms_of(view.period(month).first)
    if version.terms.uptime is None or not view.terms.is_promised(version.version):
        return None
    last = last_month_served(view, month)
    return None if last == date.min else last


def _staying_down(timeline: Timeline, now: int, end: int) -> Timeline:
    future = replace(timeline, corrections=list(timeline.corrections))
    add_correction(future, DowntimeCorrected("", Instant(now), Instant(end), "down", "", "", Instant(NEVER)))
    return future


def _used_by(view: SubscriptionView, counted: set[DownSpan]) -> Counter[str]:
    used: Counter[str] = Counter()
    for start, end in counted:
        for since, until, names in target_periods(view, start, end):
            for name in names:
                spans = spans_between(view.timeline(name), since, until, view.bridge_ms)
                excused = excused_time(view.timeline(name), view.subscription.subscription, since, until)
                spans = excuse_downtime(spans, excused)
                used[name] += total_ms((a, b) for a, b, state in spans if state is TimelineState.DOWN)
    return used


def _worst_target(view: SubscriptionView, at: int) -> str:
    """The target with the highest share of failed requests at an instant (ms)."""

    def failed_share(name: str) -> list[Fraction]:
        counts = counts_between(view.timeline(name), at, at + 1, view.zone, view.terms_of)
        excused = excused_time(view.timeline(name), view.subscription.subscription, at, at + 1)
        return [Fraction(each.failed, each.total) for each in counts if not excused]

    ((*_, names),) = target_periods(view, at, at + 1)
    return max(names, key=failed_share) if names[1:] else names[0]
