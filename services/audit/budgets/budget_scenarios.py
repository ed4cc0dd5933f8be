"""Forecasts how an open period would close after just one more outage, from now until a given instant."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from datetime import date
from decimal import Decimal
from fractions import Fraction

from msgspec import Struct
from msgspec.structs import replace

from garant.terms import Blocks, Exact, PerDay, Tiers, UptimeTerms
from garant.time import HOUR, MINUTE
from services.audit.figures.consequences import period_key
from services.sla.projections.engine.findings import count_outages
from services.sla.projections.measures.availability import DOWN_STATES, Availability, Span, SubscriptionView
from services.sla.projections.measures.credit_amounts import CreditAmount, DownSpan, clip, total_ms
from services.sla.projections.measures.credit_keys import CreditKey, outage_key
from services.sla.projections.measures.periods import period_bounds
from services.sla.projections.measures.spans import join_equal
from services.sla.projections.promises.outages import (
    counted_downtime,
    find_outages,
    outage_credit,
    terms_of_outage,
)
from services.sla.projections.promises.uptime import Shortfall, shortfall_credit
from shared.terms.rules import allowed_downtime, excluded_is_up, measured_time

_MAX_ESTIMATES = 8


class Closing(Struct, frozen=True):
    """A forecast of the period at its close, without prices, if an outage lasts from now to `until` (ms)."""

    until: int
    month: date
    """The month with which the period closes."""
    measured_ms: int
    down_spans: list[DownSpan]
    """The downtime that counts in the period."""
    shortfall: Shortfall | None
    """The downtime that earns the period's uptime credit; None if the period earns no such credit."""
    long_outages: list[list[DownSpan]]
    """The outages that touch the period and earn a credit of their own."""
    spans: list[Span] = []
    """The availability as the terms count it. It is set only in the forecast without further downtime."""
    by_target: Sequence[Closing] = ()
    """Under `uptime.targets: worst`, a forecast for each target. The other fields describe the target with
    the lowest uptime, or in `Scenarios.present` the most urgent target."""

    @property
    def down_share(self) -> Fraction:
        """The downtime as a share of the measured time; -1 if no time is measured."""
        return Fraction(total_ms(self.down_spans), self.measured_ms) if self.measured_ms else Fraction(-1)

    def allowed_ms(self, percent: Decimal) -> int:
        """Returns the most downtime that still leaves an uptime of at least `percent`."""
        return allowed_downtime(self.measured_ms, percent) // 1

    def credits(self, view: SubscriptionView) -> list[CreditAmount]:
        """What the period's downtime earns at the prices of a subscription."""
        return [*self.credits_by_key(view).values()]

    def credits_by_key(self, view: SubscriptionView) -> dict[CreditKey, CreditAmount]:
        """What the period's downtime earns at the prices of a subscription, by credit key and before caps."""
        earned = {outage_key(each[0][0]): outage_credit(view, each) for each in self.long_outages}
        if shortfalls := [each.shortfall for each in self.by_target or [self] if each.shortfall]:
            earned[period_key(view, self.month)] = _highest_credit(view, self.month, shortfalls)
        return earned


def _highest_credit(view: SubscriptionView, month: date, shortfalls: list[Shortfall]) -> CreditAmount:
    """The highest credit that any of `shortfalls` earns. Amounts are compared before rounding, because the
    result is reused for subscriptions with other prices, which round differently."""
    credits = [shortfall_credit(view, month, each) for each in shortfalls]
    return max(credits, key=lambda each: Fraction(each.calculation["exact"])) if credits[1:] else credits[0]


class Scenarios:
    """Forecasts the period that closes with `month`, for outages of different lengths from `now` on. `up` is
    the availability if the targets stay up from `now` on, and `down` if they stay down."""

    shown = 0
    """If targets are judged alone: the index of the one that `present`, the forecast as of now, shows."""

    def __init__(
        self, view: SubscriptionView, month: date, now: int, up: list[Span], down: list[Span]
    ) -> None:
        self._view, self._month, self._now, self._up, self._down = view, month, now, up, down
        self._start, self._end = period_bounds(view, month)
        promise = view.terms_of(month).terms.uptime
        assert promise is not None  # noqa: S101 - or there would be no budget
        self.promise: UptimeTerms = promise
        outages = (each.down_spans for each in find_outages(down, True))
        self.outage: list[DownSpan] = next((each for each in outages if each[-1][1] >= now), [])
        """The outage that is ongoing or begins now, assuming that the targets never recover."""
        self.present = self.closing(now)

    def closing(self, until: int, long_outages: list[list[DownSpan]] | None = None) -> Closing:
        """Forecasts the period's close if the outage lasts until `until` (ms). For a target that is judged
        alone, pass the `long_outages` of its whole subscription."""
        view = self._view
        spans = join_equal(
            [(begins, min(ends, until), state) for begins, ends, state in self._down if begins < until]
            + [(max(begins, until), ends, state) for begins, ends, state in self._up if ends > until]
        )
        findings = count_outages(view, spans, [each.down_spans for each in find_outages(spans, True)])
        if long_outages is not None:
            findings = replace(findings, long_outages=long_outages)
        figures, shortfall = findings.of_month(view, self._month)
        judged = figures.longer or figures
        down = [(begins, ends) for begins, ends, state in findings.spans if state in DOWN_STATES]
        return Closing(
            until,
            self._month,
            measured_time(judged, excluded_is_up(self.promise)),
            clip(down, self._start, self._end),
            shortfall,
            [each for each in findings.long_outages if clip(each, self._start, self._end)],
            findings.spans if until == self._now else [],
        )

    def further_ms(self, closing: Closing) -> int:
        """How much more downtime, counted from now, the forecast `closing` assumes."""
        return total_ms(clip(self.outage, self._now, closing.until))

    def first_below(self, percent: Decimal) -> Closing | None:
        """Forecasts the shortest outage that takes uptime below `percent`. None if the period ends first."""
        if not self.outage:
            return None
        own = counted_downtime(self._view, so_far) if (so_far := self.outage_until(self._now)) else []
        of_others_ms = total_ms(self.present.down_spans) - total_ms(clip(own, self._start, self._end))
        earlier_ms = total_ms(self.outage_until(self._start))

        def exceeding(down_ms: int) -> Closing | None:
            until = self.counts_more_at(earlier_ms + down_ms - of_others_ms)
            return None if until is None else self.closing(until)

        def is_enough(closing: Closing | None) -> bool:
            return closing is None or total_ms(closing.down_spans) > closing.allowed_ms(percent)

        allowed_ms = self.present.allowed_ms(percent)
        for _ in range(_MAX_ESTIMATES):
            if (closing := exceeding(allowed_ms)) and closing.allowed_ms(percent) < allowed_ms:
                # The outage runs through an exclusion that is subtracted, and so lowers the allowance.
                ends = range(closing.until)
                end = bisect_left(ends, True, self._now, key=lambda at: is_enough(self.closing(at)))
                return self.closing(end)
            if closing is None or is_enough(closing):
                return closing
            if closing.allowed_ms(percent) == allowed_ms:
                return None
            # Downtime in place of unmeasured or excluded time is measured time, so it allows a little more.
            allowed_ms = closing.allowed_ms(percent)
        # The estimates converge slowly for a low percentage.
        lengths = range(self._end - self._start)
        shortest = bisect_left(lengths, True, allowed_ms, key=lambda each: is_enough(exceeding(each)))
        return exceeding(shortest) if shortest in lengths else None

    def next_step(self, missed: Closing, behind_ms: int = 0) -> Closing | None:
        """Forecasts the shortest outage that earns a higher credit than the forecast `missed` does. Higher
        means the next tier, day or block, or one more hour under the rule `exact`. Returns None if no outage
        does.

        `missed` may describe another target, which has `behind_ms` more downtime than this target.
        """
        rule, until = self.promise.credit, None
        if isinstance(rule, Tiers):
            down_ms = total_ms(missed.down_spans)
            ahead = [
                each.below_percent for each in rule.tiers if down_ms <= missed.allowed_ms(each.below_percent)
            ]
            return self.first_below(max(ahead)) if ahead else None
        if self.outage and isinstance(rule, PerDay):
            until = self.counts_more_at(rule.longer_than_minutes * MINUTE)
        elif self.outage and isinstance(rule, Exact):
            until = self.counts_more_at(total_ms(self.outage_until(missed.until)) + behind_ms + HOUR - 1)
        elif self.outage and isinstance(rule, Blocks) and missed.shortfall:
            block_ms, so_far = rule.minutes * MINUTE, self.outage_until(missed.until)
            lacking_ms = block_ms - missed.shortfall.calculation["in_blocks_ms"] % block_ms
            counted_ms = total_ms(counted_downtime(self._view, so_far)) if so_far else 0
            until = self.counts_more_at(counted_ms + behind_ms + lacking_ms - 1)
        return self.closing(until) if until is not None and until > missed.until else None

    def outage_until(self, until: int) -> list[DownSpan]:
        return clip(self.outage, 0, until)

    def counts_more_at(self, down_ms: int) -> int | None:
        """The instant at which the outage's counted downtime exceeds `down_ms`, or None if it never does."""
        needed_ms = down_ms + 1
        if (rules := terms_of_outage(self._view, self.outage[0][0]).terms.uptime) is not None:
            needed_ms += -needed_ms % (rules.step_minutes * MINUTE or 1)
            needed_ms = max(needed_ms, rules.min_outage_minutes * MINUTE)
        for begins, ends in self.outage:
            if needed_ms <= ends - begins:
                return begins + needed_ms
            needed_ms -= ends - begins
        return None


class WorstTargetScenarios(Scenarios):
    """The forecasts when each target is judged alone. `targets` has an (`up`, `down`) pair for each target.

    The forecast as of now (`present`) shows the most urgent target. A missed promise ranks first, then being
    down, then the lowest uptime among the targets in service. Breaches and credits consider all targets.
    """

    def __init__(
        self,
        view: SubscriptionView,
        month: date,
        now: int,
        up: list[Span],
        down: list[Span],
        targets: Sequence[tuple[list[Span], list[Span]]],
    ) -> None:
        self._targets = [Scenarios(view, month, now, *spans) for spans in targets]
        super().__init__(view, month, now, up, down)
        closings = self.present.by_target

        def urgency(index: int) -> tuple[bool, bool, bool, Fraction]:
            one = closings[index]
            states = [state for begins, ends, state in targets[index][0] if begins < now <= ends]
            is_missed = total_ms(one.down_spans) > one.allowed_ms(self.promise.target_percent)
            is_current = any(a <= now < b for a, b, state in one.spans if state is not Availability.NO_TARGET)
            return is_missed, Availability.DOWN in states, is_missed or is_current, one.down_share

        self.shown = max(range(len(closings)), key=urgency)
        self.present = replace(closings[self.shown], by_target=closings)

    def closing(self, until: int, long_outages: list[list[DownSpan]] | None = None) -> Closing:
        together = super().closing(until, long_outages)
        closings = [each.closing(until, together.long_outages) for each in self._targets]
        return replace(max(closings, key=lambda each: each.down_share), by_target=closings)

    def first_below(self, percent: Decimal) -> Closing | None:
        return self._earliest(each.first_below(percent) for each in self._targets)

    def next_step(self, missed: Closing, behind_ms: int = 0) -> Closing | None:
        """Forecasts the shortest outage that raises the credit. Only the worst target's downtime counts."""
        worst = max(missed.by_target, key=lambda each: each.down_share)
        return self._earliest(
            each.next_step(worst, behind_ms + max(total_ms(worst.down_spans) - total_ms(own.down_spans), 0))
            for each, own in zip(self._targets, missed.by_target, strict=True)
        )

    def _earliest(self, closings: Iterable[Closing | None]) -> Closing | None:
        until = min((each.until for each in closings if each), default=None)
        return None if until is None else self.closing(until)
