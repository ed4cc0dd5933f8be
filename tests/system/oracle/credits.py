"""Months and credits of one subscription as a function of its history."""

from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from functools import cached_property
from typing import Any

from tests.system.oracle.claims import claim_deadline, with_all_downtime
from tests.system.oracle.clock import DAY, HOUR, month_first, next_day, next_month, parse, show
from tests.system.oracle.fees import daily_rate, fee_of, repeated, rounded, share
from tests.system.oracle.history import History, starts_on, targets_ever, terms_of, window
from tests.system.oracle.periods import (
    Period,
    days_with_targets,
    first_day,
    month_terms,
    months_in_service,
    period_named,
    period_of,
    targets_in,
)
from tests.system.oracle.support import ResponsePlan
from tests.system.oracle.support_hours import MINUTE
from tests.system.oracle.terms import Terms
from tests.system.oracle.timeline import (
    FAR_AHEAD,
    LONG_AGO,
    Outage,
    Stretch,
    find_outages,
    subscription_stretches,
)

Parts = list[tuple[int, int]]


def money(hundredths: int) -> str:
    sign = "-" if hundredths < 0 else ""
    return f"{sign}{abs(hundredths) // 100}.{abs(hundredths) % 100:02d}"


@dataclass(frozen=True)
class Credit:
    """The whole of one credit, in hundredths of the currency unit."""

    total: int
    terms: Terms
    last_day: date  # of its period or outage
    at: int  # the instant to which it belongs under caps
    uncapped: int | None = None  # where a cap lowered it
    target: str | None = None  # that earned it, where targets are judged apart

    def rules(self) -> tuple[Any, str]:
        """Whether, and by when, it has to be claimed, and what becomes of it at the end."""
        rules = self.terms.body.get("credits", {})
        return rules.get("claim") and {"from": "period", **rules["claim"]}, rules.get("at_end", "owed")

    def restrictions(self) -> dict[str, Any]:
        """`plan`, `claim`, `at_end`, `uncapped` and `target` of the calculation, where they apply."""
        rules, restrictions = self.terms.body.get("credits", {}), dict[str, Any]()
        if self.terms.plan is not None:
            restrictions["plan"] = self.terms.plan
        if rules.get("claim") is not None:
            until = claim_deadline(rules["claim"], self.last_day)
            restrictions["claim"] = {"until": until and until.isoformat()}
        if rules.get("at_end") == "forfeited":
            restrictions["at_end"] = "forfeited"
        if self.uncapped:
            restrictions["uncapped"] = money(self.uncapped)
        if self.target:
            restrictions["target"] = self.target
        return restrictions


@dataclass(frozen=True)
class CountedOutage:
    """What the minimum and the step leave of an outage."""

    parts: Parts
    ended_at: int
    terms: Terms

    def has_own_credit(self) -> bool:
        rule = self.terms.body["outage"]
        if rule is None:
            return False
        return (
            _length(self.parts)
            > rule["longer_than_hours"] * HOUR + rule.get("longer_than_minutes", 0) * MINUTE
        )


class SubscriptionView:
    """One subscription as seen at journal time `now` with the months in `closed` closed.

    With `target`, it is seen as if it had no other target.
    """

    def __init__(
        self,
        history: History,
        subscription: str,
        now: int,
        end: int,
        closed: set[date],
        target: str | None = None,
    ) -> None:
        self.history, self.subscription, self.closed = history, subscription, sorted(closed)
        self.now, self.end, self.target = now, end, target
        self.stretches: list[Stretch] = subscription_stretches(history, subscription, now, end, target)
        ends = window(history, subscription)[1]
        outages = map(self._counted, find_outages(self.stretches, ends is not None and ends <= now))
        self.outages = [outage for outage in outages if outage is not None]
        self.figures: dict[Period, dict[str, Any]] = {}
        self.failing = [(one.start, one.end) for one in self.stretches if one.state == "failing"]
        self.credited = [part for one in self.outages if one.has_own_credit() for part in one.parts]
        self._of_target: dict[str, SubscriptionView] = {}

    def judged_views(self, period: Period, terms: Terms) -> list[SubscriptionView]:
        """A view for each target, by name, where the period judges them apart; otherwise only this view."""
        if (terms.body["uptime"] or {}).get("targets") != "worst":
            return [self]
        targets = targets_in(self.history, self.subscription, period)
        if not targets or len(targets_ever(self.history, self.subscription)) < 2:
            return [self]
        for target in set(targets) - self._of_target.keys():
            view = SubscriptionView(
                self.history, self.subscription, self.now, self.end, {*self.closed}, target
            )
            view.credited, self._of_target[target] = self.credited, view
        return [self._of_target[target] for target in targets]

    def deciding_view(self, period: Period, terms: Terms) -> SubscriptionView:
        """The view with the highest credit, and among equals the one with the lowest uptime."""
        if (views := self.judged_views(period, terms)) == [self]:
            return self
        minimum = Fraction(terms.body.get("credits", {}).get("minimum", 0)) * 100
        paid = {view: total for view in views if (total := view._earned(period, terms)) > minimum}
        highest = [view for view in views if paid.get(view, 0) == max(paid.values(), default=0)]
        winner = _lowest_uptime(highest, period, terms)
        if paid:
            cases = {
                f"worst of a {period.kind}": True,
                "worst by requests": bool(winner._inside(period, winner.failing)),
                "worst among equal credits": len(highest) > 1,
                "worst without the lowest uptime": winner is not _lowest_uptime(views, period, terms),
                "worst beside a long outage": bool(self._inside(period, self.credited)),
            }
            self.history.reached.update(filter(cases.get, cases))
        return winner

    def _counted(self, outage: Outage) -> CountedOutage | None:
        parts = list(outage.parts)
        if outage.is_lasting:
            parts = outage.until(self._judged_until())
        terms = self._terms_at(outage.start)
        uptime, length = terms.body["uptime"] or {}, _length(parts)
        if length < uptime.get("min_outage_minutes", 0) * MINUTE:
            return None
        if step := uptime.get("step_minutes", 0) * MINUTE:
            length = length // step * step
        kept: Parts = []
        for start, end in parts:
            if left := length - _length(kept):
                kept.append((start, min(end, start + left)))
        return CountedOutage(kept, parts[-1][1], terms) if kept else None

    def _judged_until(self) -> int:
        """The end of the last month with a promise of uptime, of those up to the last closed one."""
        until, first = LONG_AGO, month_first(starts_on(self.history, self.subscription))
        while self.closed and first <= self.closed[-1]:
            if month_terms(self.history, self.subscription, first).body["uptime"] is not None:
                until = self.history.day_start(next_month(first))
            first = next_month(first)
        return until

    def _terms_at(self, instant: int) -> Terms:
        return terms_of(self.history, self.subscription, self.history.local_date(instant))

    def _inside(self, period: Period, parts: Parts) -> Parts:
        opens, closes = self.history.day_start(period.first), self.history.day_start(period.after)
        return [
            (max(start, opens), min(end, closes)) for start, end in parts if start < closes and opens < end
        ]

    def month_figures(self, first: date) -> dict[str, Any]:
        """The fields of MonthClosed from `window_ms` on."""
        terms = month_terms(self.history, self.subscription, first)
        period = period_of(self.history, self.subscription, first)
        if period.months == 1:
            return {**self.deciding_view(period, terms)._figures(period, terms), "terms": terms.version}
        month = Period(first, 1)
        views = [one for one in self.judged_views(period, terms) if one._figures(month, terms)["window_ms"]]
        lowest = _lowest_uptime(views or [self], month, terms)
        figures = {**lowest._figures(month, terms), "met": None, "terms": terms.version}
        if self.is_judged_with(period, first):
            figures[period.kind] = self.deciding_view(period, terms)._figures(period, terms)
        return figures

    def is_judged_with(self, period: Period, first: date) -> bool:
        """A quarter or a year is judged with the last of its months that has a window."""
        if period.months == 1:
            return True
        days = days_with_targets(self.history, self.subscription, period)
        return bool(days) and month_first(days[-1]) == first

    def _figures(self, period: Period, terms: Terms) -> dict[str, Any]:
        if period not in self.figures:
            self.figures[period] = self._measure(period, terms)
        return self.figures[period]

    def _measure(self, period: Period, terms: Terms) -> dict[str, Any]:
        uptime = terms.body["uptime"]

        def time(parts: Parts) -> int:
            return 0 if uptime is None else _length(self._inside(period, parts))

        figures: dict[str, Any] = {
            "window_ms": time([(one.start, one.end) for one in self.stretches if one.state != "none"]),
            "excluded_ms": time([(one.start, one.end) for one in self.stretches if one.state == "excluded"]),
            "unmeasured_ms": time(
                [(one.start, one.end) for one in self.stretches if one.state == "unmeasured"]
            ),
            "down_ms": time([part for outage in self.outages for part in outage.parts] + self.failing),
            "uptime_percent": None,
            "met": None,
        }
        if figures["window_ms"] and uptime.get("whole_period"):
            opens, ends = window(self.history, self.subscription)
            if out_of_service := time([(LONG_AGO, opens), (ends or FAR_AHEAD, FAR_AHEAD)]):
                self.history.reached |= {"whole period", f"whole {period.kind}"}
                figures["window_ms"] += out_of_service
        if uptime is not None and (measured := _measured(figures, uptime)) > 0:
            reached = Fraction(measured - figures["down_ms"], measured)
            thousandths = reached * 100_000 // 1
            figures["uptime_percent"] = f"{thousandths // 1000}.{thousandths % 1000:03d}"
            figures["met"] = reached >= Fraction(uptime["target_percent"]) / 100
        return figures

    def uptime(self, period: Period, terms: Terms) -> Fraction | None:
        """In percent; None where nothing was measured."""
        figures = self._figures(period, terms)
        if figures["met"] is None:
            return None
        return 100 - Fraction(100 * figures["down_ms"], _measured(figures, terms.body["uptime"]))

    def expected_credits(self) -> dict[str, Credit]:
        """Every credit for downtime that may not be zero, by its id, before the minimum and the caps."""
        credits: dict[str, Credit] = {}
        for outage in filter(CountedOutage.has_own_credit, self.outages):
            rule = outage.terms.body["outage"]["credit"]
            if rule["rule"] == "exact":
                exact = self._to_the_millisecond(outage.parts, rule)
            else:
                exact = sum(map(self._rate, self._started_days(outage.parts)), Fraction(0))
            credits[f"{self.subscription}/outage/{show(outage.parts[0][0])}"] = Credit(
                rounded(exact), outage.terms, self.history.local_date(outage.ended_at), outage.parts[0][0]
            )
        for first in self.closed:
            terms = month_terms(self.history, self.subscription, first)
            period = period_of(self.history, self.subscription, first)
            if not self.is_judged_with(period, first):
                continue
            view = self.deciding_view(period, terms)
            if not view._has_shortfall(period, terms):
                continue
            runs_from = self._claim_runs_from(period, terms, first)
            if total := view._earned(period, terms):
                credits[f"{self.subscription}/uptime/{period.name}"] = Credit(
                    total,
                    terms,
                    runs_from,
                    self._last_instant(period),
                    target=view.target,
                )
                if view._figures(period, terms)["met"]:
                    self.history.reached.add("even if met")
        return credits

    def _has_shortfall(self, period: Period, terms: Terms) -> bool:
        met = self._figures(period, terms)["met"]
        return met is False or bool(met and terms.body["uptime"]["credit"].get("even_if_met"))

    def _earned(self, period: Period, terms: Terms) -> int:
        return rounded(self._uptime_credit(period, terms)) if self._has_shortfall(period, terms) else 0

    def _claim_runs_from(self, period: Period, terms: Terms, closed_with: date) -> date:
        last_day = period.days()[-1]
        if terms.body["uptime"].get("period") == "year":
            last_day = date(last_day.year, 12, 31)
        if (terms.body.get("credits", {}).get("claim") or {}).get("from") != "outage":
            return last_day
        counted, lost = [], []
        views = self.judged_views(period, terms)
        corrections = [one for view in views for one in self.history.corrections.get(view.target, ())]
        corrected = self._inside(
            period, [(parse(one["starts_at"]), parse(one["ends_at"])) for one in corrections]
        )
        for view in views:
            lost += (own := view._ends_of_lost_downtime(period, terms))
            if own or _length(corrected) or view._has_shortfall(period, terms):
                counted += view._ends_of_downtime(period, terms)
        if counted and max(counted + lost) > max(counted) + DAY:
            self.history.reached.add("claim from lost downtime")
        if not counted + lost:
            return last_day
        days = self.history.claims_ran_from.setdefault((self.subscription, closed_with), set())
        days.update(map(self.history.local_date, counted + lost))
        return max(days)

    def _ends_of_downtime(self, period: Period, terms: Terms) -> list[int]:
        """When each outage ended that counts for the credit, and the last instants with failed requests."""
        longer_than = terms.body["uptime"]["credit"].get("longer_than_minutes", 0) * MINUTE
        outages = [one for one in self.outages if _length(one.parts) > longer_than]
        ends = [one.ended_at for one in outages if self._inside(period, one.parts)]
        return ends + [end - 1 for _, end in self._inside(period, self.failing)]

    def _ends_of_lost_downtime(self, period: Period, terms: Terms) -> list[int]:
        """The same for what corrections and exclusions have taken away, in whole or in part."""
        down = [(one.start, one.end) for one in self.stretches if one.state in ("down", "failing")]
        start, end = self.history.day_start(period.days()[0]), self.history.day_start(period.after)
        close = end + terms.body["uptime"]["close_after_hours"] * HOUR
        outages = [
            [(max(a, start), min(b, close)) for a, b in one.parts if a < close and b > start]
            for one in find_outages(self._all_downtime, window_over=True)
            if self._inside(period, [*one.parts])
        ]
        failing = [(one.start, one.end) for one in self._all_downtime if one.state == "failing"]
        ends = [parts[-1][1] for parts in outages if _without(parts, down)]
        return ends + [part[1] - 1 for part in self._inside(period, failing) if _without([part], down)]

    @cached_property
    def _all_downtime(self) -> list[Stretch]:
        history = with_all_downtime(self.history)
        return subscription_stretches(history, self.subscription, self.now, self.end, self.target)

    def _last_instant(self, period: Period) -> int:
        ends = window(self.history, self.subscription)[1]
        return min(self.history.day_start(period.after), ends or FAR_AHEAD) - 1

    def locate_credit(self, cause: str, name: str) -> tuple[Terms, int]:
        """The terms and the instant of a credit, also of one that is none any more. `name` ends its id."""
        if cause == "outage":
            return self._terms_at(parse(name)), parse(name)
        if cause == "response":
            return self.history.tickets[name].terms, ResponsePlan(self.history.tickets[name]).due
        period = period_named(name)
        first = month_first(first_day(self.history, self.subscription, period))
        return month_terms(self.history, self.subscription, first), self._last_instant(period)

    def _uptime_credit(self, period: Period, terms: Terms) -> Fraction:
        """Of a period that missed its promise, or whose rule pays all the same."""
        uptime = terms.body["uptime"]
        rule = uptime["credit"]
        down = [part for outage in self.outages for part in outage.parts] + self.failing
        counted = _without(self._inside(period, down), self.credited)
        first_rate = self._rate(first_day(self.history, self.subscription, period))
        if rule["rule"] == "exact":
            return self._to_the_millisecond(counted, rule)
        if rule["rule"] == "per-day":
            longer = [
                one for one in self.outages if _length(one.parts) > rule["longer_than_minutes"] * MINUTE
            ]
            parts = self._inside(period, [part for outage in longer for part in outage.parts])
            days = {day for day, _ in self._by_date(_without(parts, self.credited))}
            fee = self._fee(period, terms)
            return sum((share(rule, fee, self._rate(day)) for day in days), Fraction(0))
        if rule["rule"] == "tiers":
            measured = _measured(self._figures(period, terms), uptime)
            reached = Fraction(100 * (measured - _length(counted)), measured)
            tiers = [tier for tier in rule["tiers"] if reached < Fraction(tier["below_percent"])]
            if not tiers:
                return Fraction(0)
            tier = min(tiers, key=lambda one: Fraction(one["below_percent"]))
            return share(tier, self._fee(period, terms), first_rate)
        if rule["rule"] == "blocks":
            blocks = self._full_blocks(period, terms, _length(counted))
            return repeated(share(rule, self._fee(period, terms), first_rate), blocks)
        return -(-_length(counted) // DAY) * first_rate

    def _full_blocks(self, period: Period, terms: Terms, counted_ms: int) -> int:
        """Long outages are not in `counted_ms`, but they are the first to use up what the target allows."""
        uptime, figures = terms.body["uptime"], self._figures(period, terms)
        rule, paid = uptime["credit"], Fraction(counted_ms)
        if rule.get("beyond_allowance"):
            allowed = _measured(figures, uptime) * (1 - Fraction(uptime["target_percent"]) / 100)
            paid = min(paid, figures["down_ms"] - allowed)
        if blocks := paid // (rule["minutes"] * MINUTE):
            case = "blocks beyond the allowance" if rule.get("beyond_allowance") else "blocks"
            self.history.reached |= {case, f"blocks by {uptime.get('measure', 'time')}"}
            if counted_ms < figures["down_ms"]:
                self.history.reached.add(f"{case} beside a long outage")
        return blocks

    def _fee(self, period: Period, terms: Terms) -> Fraction:
        """What a percentage in `uptime.credit` is of."""
        fee, uptime = (
            fee_of(self.history, self.subscription, period.days(), terms.fee_basis),
            terms.body["uptime"],
        )
        if uptime.get("share_of") != "month":
            return fee
        months = months_in_service(self.history, self.subscription, period)
        rules = uptime["credit"].get("tiers", [uptime["credit"]])
        if fee and months > 1 and all("percent_of_fee" in one for one in rules):
            self.history.reached.add(f"mean fee of a {'partial ' * (months < period.months)}{period.kind}")
        return fee / months

    def _rate(self, day: date) -> Fraction:
        return daily_rate(self.history, self.subscription, day)

    def _by_date(self, parts: Parts) -> list[tuple[date, int]]:
        """The parts cut at local midnights, as (date, milliseconds)."""
        pieces = []
        for start, end in parts:
            while start < end:
                day = self.history.local_date(start)
                stop = min(end, self.history.day_start(next_day(day)))
                pieces.append((day, stop - start))
                start = stop
        return pieces

    def _to_the_millisecond(self, parts: Parts, rule: dict[str, Any]) -> Fraction:
        total = Fraction(0)
        for day, ms in self._by_date(parts):
            whole = self.history.day_start(next_day(day)) - self.history.day_start(day)
            total += self._rate(day) * Fraction(ms, whole)
        return total * Fraction(rule.get("times", "1"))

    def _started_days(self, parts: Parts) -> list[date]:
        """The local date on which each started 24 hours of down time begins."""
        days: list[date] = []
        passed = 0
        for start, end in parts:
            while len(days) * DAY < passed + end - start:
                days.append(self.history.local_date(start + len(days) * DAY - passed))
            passed += end - start
        return days


def _lowest_uptime(views: list[SubscriptionView], period: Period, terms: Terms) -> SubscriptionView:
    """A view in which nothing was measured comes last. The order decides only between equal figures."""

    def rank(view: SubscriptionView) -> tuple[Any, ...]:
        uptime, figures = view.uptime(period, terms), view._figures(period, terms)
        times = -figures["down_ms"], -figures["window_ms"], figures["unmeasured_ms"], figures["excluded_ms"]
        return uptime is None, uptime, times

    return min(views, key=rank)


def _without(parts: Parts, others: Parts) -> Parts:
    for since, until in others:
        sides = [
            side for start, end in parts for side in ((start, min(end, since)), (max(start, until), end))
        ]
        parts = [(start, end) for start, end in sides if start < end]
    return parts


def _length(parts: Parts) -> int:
    return sum(end - start for start, end in parts)


def _measured(figures: dict[str, Any], uptime: dict[str, Any]) -> int:
    is_subtracted = uptime["maintenance"]["excluded"] and not uptime["maintenance"].get("counts_as_up")
    excluded = figures["excluded_ms"] if is_subtracted else 0
    return int(figures["window_ms"] - excluded - figures["unmeasured_ms"])
