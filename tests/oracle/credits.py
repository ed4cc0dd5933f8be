"""Months and credits of one subscription as a function of its history."""

from dataclasses import dataclass
from datetime import date, timedelta
from fractions import Fraction
from typing import Any

from tests.oracle.clock import DAY, HOUR, month_first, next_day, next_month, parse, show
from tests.oracle.fees import daily_rate, fee_of, repeated, rounded, share
from tests.oracle.history import History, starts_on, terms_of, window
from tests.oracle.periods import (
    Period,
    days_with_targets,
    first_day,
    month_terms,
    months_in_service,
    period_named,
    period_of,
)
from tests.oracle.support import ResponsePlan
from tests.oracle.support_hours import MINUTE
from tests.oracle.terms import Terms
from tests.oracle.timeline import FAR_AHEAD, LONG_AGO, Outage, Stretch, find_outages, subscription_stretches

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

    def rules(self) -> tuple[Any, str]:
        """Whether, and within how many days, it has to be claimed, and what becomes of it at the end."""
        rules = self.terms.body.get("credits", {})
        return rules.get("claim"), rules.get("at_end", "owed")

    def conditions(self) -> dict[str, Any]:
        """What billing reads in the calculation: `plan`, `claim`, `at_end`, `uncapped`, where they apply."""
        rules, conditions = self.terms.body.get("credits", {}), dict[str, Any]()
        if self.terms.plan is not None:
            conditions["plan"] = self.terms.plan
        if rules.get("claim") is not None:
            days = rules["claim"]["within_days"]
            until = None if days is None else (self.last_day + timedelta(days=days)).isoformat()
            conditions["claim"] = {"until": until}
        if rules.get("at_end") == "forfeited":
            conditions["at_end"] = "forfeited"
        if self.uncapped:
            conditions["uncapped"] = money(self.uncapped)
        return conditions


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
    """One subscription as seen at journal time `now` with the months in `closed` closed."""

    def __init__(self, history: History, subscription: str, now: int, end: int, closed: set[date]) -> None:
        self.history, self.subscription, self.closed = history, subscription, sorted(closed)
        self.stretches: list[Stretch] = subscription_stretches(history, subscription, now, end)
        ends = window(history, subscription)[1]
        outages = map(self._counted, find_outages(self.stretches, ends is not None and ends <= now))
        self.outages = [outage for outage in outages if outage is not None]
        self.figures: dict[Period, dict[str, Any]] = {}
        self.failing = [(one.start, one.end) for one in self.stretches if one.state == "failing"]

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
        figures = {**self._figures(Period(first, 1), terms), "terms": terms.version}
        if period.months > 1:
            figures["met"] = None
            if self.is_judged_with(period, first):
                figures[period.kind] = self._figures(period, terms)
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
            met = self._figures(period, terms)["met"] if self.is_judged_with(period, first) else None
            if met is False or (met and terms.body["uptime"]["credit"].get("even_if_met")):
                total, last_day = rounded(self._uptime_credit(period, terms)), period.days()[-1]
                if terms.body["uptime"].get("period") == "year":
                    last_day = date(last_day.year, 12, 31)
                credits[f"{self.subscription}/uptime/{period.name}"] = Credit(
                    total, terms, last_day, self._last_instant(period)
                )
                if met and total:
                    self.history.reached.add("even if met")
        return credits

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
        outages = [outage for outage in self.outages if not outage.has_own_credit()]
        counted = self._inside(period, [part for outage in outages for part in outage.parts] + self.failing)
        first_rate = self._rate(first_day(self.history, self.subscription, period))
        if rule["rule"] == "exact":
            return self._to_the_millisecond(counted, rule)
        if rule["rule"] == "per-day":
            longer = [one for one in outages if _length(one.parts) > rule["longer_than_minutes"] * MINUTE]
            parts = self._inside(period, [part for outage in longer for part in outage.parts])
            days = {day for day, _ in self._by_date(parts)}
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


def _length(parts: Parts) -> int:
    return sum(end - start for start, end in parts)


def _measured(figures: dict[str, Any], uptime: dict[str, Any]) -> int:
    is_subtracted = uptime["maintenance"]["excluded"] and not uptime["maintenance"].get("counts_as_up")
    excluded = figures["excluded_ms"] if is_subtracted else 0
    return int(figures["window_ms"] - excluded - figures["unmeasured_ms"])
