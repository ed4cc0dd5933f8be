"""Plans the events that make a subscription agree with its history at Stripe.

This module reads no clock and no database.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from garant.client.billing.stripe_sync import ProductSla
from garant.client.fields import ID
from garant.errors import OperatorError
from garant.events import SubscriptionCancelled, SubscriptionChanged, SubscriptionEvent, start_event_type
from garant.events.codec import decode_event, encode
from garant.money import Amount, format_amount
from garant.time import SECOND
from services.billing.stripe_sync.coverage import Coverage, Unmapped, find_coverage
from services.billing.stripe_sync.history import History, Phase, list_phases, phase_on
from services.billing.subscriptions.plans import list_plans, match_plan
from services.billing.subscriptions.state import Subscription, apply_event
from shared.calendar import local_date
from shared.imports.customers.report import Change, RowResult
from shared.terms.plans import is_own_plan
from shared.terms.versions import TermsVersions

_KEPT_AFTER_END = timedelta(60)
"""How long after a subscription's end its sync problem is still reported."""


class Rules(Struct, frozen=True):
    """The inputs that the plans of all subscriptions share. `language` is the customers' default language."""

    products: Mapping[str, ProductSla]
    terms: TermsVersions
    zone: str
    today: date
    language: str = "en"


def plan_changes(
    history: History, since: date, before: Subscription | None, rules: Rules, others: Sequence[Subscription]
) -> tuple[RowResult, Subscription | None, list[SubscriptionEvent]]:
    """Plans the events that bring a subscription in line with its `history` at Stripe.

    `before` is the subscription as Garant has it now. `others` are the account's subscriptions that it may
    replace. Dates before `since` are not changed. A problem on one date also blocks later changes, except a
    cancellation. Returns a report for the user, the result (None if it never had an SLA) and the events.
    """
    plan = _Plan(history, before, rules, others)
    if history.is_missing:
        if before is not None and before.ends_on is None:
            plan.result.problems.append(Unmapped("missing").finding)
    elif before is not None and before.payer != (history.account, history.currency):
        if before.ends_on is None:
            plan.result.problems.append(Unmapped("conflict", ", ".join(before.payer)).finding)
    else:
        try:
            plan.follow(since)
        except ValueError, OperatorError:  # a value from Stripe is not valid in an event
            return (
                RowResult(0, history.id, history.account, problems=[Unmapped("values").finding]),
                before,
                [],
            )
    return plan.result, plan.after, plan.events


class _Plan:
    def __init__(
        self, history: History, before: Subscription | None, rules: Rules, others: Sequence[Subscription]
    ) -> None:
        self._history, self._rules, self._others = history, rules, others
        self._phases = list_phases(history, rules.zone)
        self._first_read_on = local_date(history.first_read_at * SECOND, rules.zone)
        self.after, self.events = before, list[SubscriptionEvent]()
        self.result = RowResult(0, history.id, history.account)

    def follow(self, since: date) -> None:
        history, rules, before = self._history, self._rules, self.after
        end = date.max if history.ends_at is None else local_date(history.ends_at * SECOND, rules.zone)
        days, lapsed = self._list_days(since), []
        if before is not None and before.ends_on is not None and before.ends_on < days[0]:
            changed = {before.ends_on, *(one.effective_on for one in before.changes)}
            lapsed = sorted(day for day in changed if before.ends_on <= day < days[0])
        try:
            for day, coverage in self._list_coverage([day for day in days if day < end]):
                if coverage is None:
                    lapsed.append(day)
                    continue
                # A subscription cannot pause, so a gap in its SLA is recorded as a time with a price of 0.
                while lapsed:
                    self._change(lapsed.pop(0), price=Amount(0), targets=coverage.targets and ())
                self._cover(day, coverage)
        except Unmapped as problem:
            if end > rules.today - _KEPT_AFTER_END:
                self.result.problems.append(problem.finding)
        self._end(min([end, *lapsed]))

    def _list_days(self, since: date) -> list[date]:
        """The dates on which anything changes: at Stripe, in Garant or in the terms."""
        days = {*self._phases, *(one.ends_on for one in self._others if one.ends_on)}
        if (known := self.after) is None:
            since = max(since, min(self._phases))
        else:
            # Before the first read, Stripe's history is only assumed, so keep what Garant has recorded.
            since = max(since, self._first_read_on, known.started.starts_on)
            days |= {one.effective_on for one in known.changes}
        days |= {one.effective_on for one in self._rules.terms.since(since)[1:]}
        return [since, *sorted(day for day in days if day > since)]

    def _list_coverage(self, days: list[date]) -> Iterator[tuple[date, Coverage | None]]:
        unmapped = list[date]()
        for day, next_day in zip(days, [*days[1:], date.max], strict=False):
            phase = phase_on(self._phases, day)
            if self.after is None and phase.is_free and not self._continues_paid_time(day, self._others):
                continue
            try:
                coverage = self._find_coverage(phase, day)
            except Unmapped:
                try:  # corrected metadata applies retroactively, from the start of the problem
                    coverage = self._find_coverage(
                        replace(phase, metadata=self._history.latest.metadata), day
                    )
                except Unmapped as problem:
                    if problem.reason == "undecided" or next_day > self._rules.today:
                        raise
                    # There are no earlier values to keep, so this day gets the next values that can be read.
                    if self.after is None:
                        unmapped.append(day)
                    continue
            yield from ((one, coverage) for one in (*unmapped, day))
            unmapped.clear()

    def _continues_paid_time(self, day: date, predecessors: Sequence[Subscription]) -> bool:
        """Whether `day` is in a trial of a customer who was already paying. The customer either paid for this
        subscription before the trial, or began it before a predecessor's last billing period ran out."""
        return phase_on(self._phases, day).is_trial and (
            any(start < day and not one.is_free for start, one in self._phases.items())
            or any(end >= min(self._phases) for one in predecessors for _, end in one.terms())
        )

    def _find_coverage(self, phase: Phase, day: date) -> Coverage | None:
        term, terms = self.after.started.term if self.after else None, self._rules.terms
        coverage = find_coverage(phase, self._rules.products, self._history.currency, term)
        if coverage is None or not coverage.plan:
            return coverage
        if (plan := match_plan(coverage.plan, list_plans(terms, day))) is None:
            raise Unmapped("plan", coverage.plan)
        return replace(coverage, plan=plan if plan in terms.on(day).terms.plans else "")

    def _cover(self, day: date, coverage: Coverage) -> None:
        history, targets = self._history, coverage.targets
        values: dict[str, Any] = {"price": coverage.price, "deployment": coverage.deployment}
        values["plan"] = coverage.plan or None
        if self.after is not None:
            if is_own_plan(self.after.plan_on(day)) and not is_own_plan(coverage.plan):
                del values["plan"]
            self._change(day, targets=targets, **values)
            return
        today = self._rules.today
        twins = [one for one in self._others if not targets or set(targets) & set(one.targets_on(today))]
        is_waiting = phase_on(self._phases, day).is_free and not self._continues_paid_time(day, twins)
        if not is_waiting and not self._is_covered_already(day, twins):
            if targets is None:
                targets = tuple(
                    dict.fromkeys(id for one in twins if one.ends_on == day for id in one.targets_on(day))
                )
            if not re.fullmatch(ID, history.account):  # older accounts may choose their customers' ids
                raise Unmapped("values")
            self.result.is_new = True
            language = history.customer.get("language", self._rules.language)
            values |= {"currency": history.currency, "term": coverage.term, "language": language}
            start = start_event_type(coverage.term)
            self._add(start(history.account, history.id, starts_on=day, targets=targets, **values))

    def _is_covered_already(self, day: date, twins: Sequence[Subscription]) -> bool:
        """Whether one of the `twins`, the customer's other subscriptions for the same targets, still covers
        `day`. This subscription must then start later, or credits would be granted twice. Raises Unmapped if
        its start is unclear: a twin has no end date, or several different end dates are possible."""
        ends = {one.ends_on or date.max: one.id for one in twins}
        if date.max in ends or sum(end > self._first_read_on for end in ends) > 1:
            raise Unmapped("duplicate", ends[max(ends)])
        return any(one.ends_on and day < one.ends_on for one in twins)

    def _change(self, day: date, targets: tuple[str, ...] | None, **wanted: Any) -> None:
        if (known := self.after) is None:
            return
        if targets is not None and set(targets) != set(known.targets_on(day)):
            wanted["targets"] = targets
        values = {name: getattr(known, f"{name}_on")(day) for name in wanted}
        if changed := {name: value for name, value in wanted.items() if value != values[name]}:
            self._add(SubscriptionChanged(self._history.account, known.id, day, **changed))
            self.result.changes += [
                Change(name, _show(values[name]), f"{_show(value) or '–'} ({day})")
                for name, value in changed.items()
            ]

    def _end(self, day: date) -> None:
        if (known := self.after) is None:
            return
        ends_on = None if day == date.max else max(day, known.started.starts_on)
        if ends_on != known.ends_on:
            self._add(SubscriptionCancelled(self._history.account, known.id, ends_on))
            self.result.changes.append(Change("ends_on", _show(known.ends_on), _show(ends_on)))

    def _add(self, event: SubscriptionEvent) -> None:
        self.after = apply_event(self.after, event)
        decode_event(encode(event))  # validates the fields, which only decoding does
        self.events.append(event)


def _show(value: object) -> str:
    if isinstance(value, Amount):
        return format_amount(value)
    return " ".join(value) if isinstance(value, tuple) else str(value or "")
