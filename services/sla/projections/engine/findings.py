"""What availability says about months and outages, before any price: the same for many subscriptions."""

from __future__ import annotations

from collections.abc import Hashable
from datetime import date

from msgspec import Struct

from garant.time import DAY
from services.sla.projections.measures.availability import (
    Availability,
    Span,
    SubscriptionView,
    availability_between,
    known_since,
    known_until,
    month_bounds,
)
from services.sla.projections.measures.credit_amounts import DownSpan, clip
from services.sla.projections.measures.periods import ends_period, idle_time
from services.sla.projections.measures.sorted_dict import keys_since
from services.sla.projections.measures.spans import overlay
from services.sla.projections.measures.subscriptions import MonthFigures
from services.sla.projections.promises.outages import (
    counted_downtime,
    down_spans_to_credit,
    find_outages,
    is_long,
)
from services.sla.projections.promises.uptime import Shortfall, month_figures, month_shortfall
from shared import calendar


class Findings(Struct, frozen=True):
    """A stretch of availability that begins with a period, outside of any outage."""

    spans: list[Span]
    """Downtime that does not count, because of the minimum or the step of outages, is up here."""
    long_outages: list[list[DownSpan]]
    """The down spans of each outage that earns a credit of its own."""
    _months: dict[Hashable, tuple[MonthFigures, Shortfall | None]] = {}
    """By the month and all that its period depends on."""
    outages: list[list[DownSpan]] = []
    """The down spans that count of each outage, long or short."""
    ends: dict[int, int] = {}
    """By the start of an outage that does not count in full, its real end (ms)."""

    def of_month(self, view: SubscriptionView, month: date) -> tuple[MonthFigures, Shortfall | None]:
        """The figures of a closed month, and what the period that ends with it earns a credit for."""
        first, length = view.period(month)
        terms = view.terms_on(view.first_day(first))
        uptime = terms.terms.uptime
        idle_ms = uptime and uptime.whole_period and idle_time(view, month, uptime)
        key = month, terms.number, terms.plan, length, length != "month" and ends_period(view, month), idle_ms
        if (found := self._months.get(key)) is None:
            figures = month_figures(view, month, self.spans, terms.version)
            shortfall = month_shortfall(view, month, figures, self.spans, self.long_outages, self.outages)
            found = self._months[key] = figures, shortfall
        return found


class Review(Struct, frozen=True):
    """What `findings_since` returns, with the figures and the shortfall of each closed month in it."""

    first_month: date
    start: int
    findings: Findings
    months: list[tuple[date, MonthFigures, Shortfall | None]]


def findings_since(view: SubscriptionView, since: int, now: int) -> tuple[date, int, Findings]:
    """Returns the first month that a change from `since` on can affect, its first instant, and the findings
    from there on, as of `now` (all in ms)."""
    key = "findings", view.coverage, since, now, next(reversed(view.subscription.months), None)
    if (found := view.cache.get(key)) is None:
        month, start = _first_month_affected(view, max(since, view.window_start))
        view.cache[key] = found = month, start, _findings(view, start, now)
    return found


def review_since(view: SubscriptionView, since: int, now: int) -> Review:
    """Returns what months and credits are computed from at `now`, after a change from `since` on (ms)."""
    months = view.subscription.months
    key = "review", view.coverage, since, now, tuple(months)
    if (review := view.cache.get(key)) is None:
        first, start, findings = findings_since(view, since, now)
        closed = [(month, *findings.of_month(view, month)) for month in keys_since(months, first)]
        view.cache[key] = review = Review(first, start, findings, closed)
    return review


def _first_month_affected(view: SubscriptionView, since: int) -> tuple[date, int]:
    """The first month of the period of `since`, or of an earlier one if an outage may have begun there, and
    its first instant."""
    month = calendar.month_of(calendar.local_date(since, view.zone))
    first = max(view.window_start, known_since(view))
    while True:
        month = view.period(month).first
        start = month_bounds(view, month)[0]
        if start <= first:
            return month, start
        if view.uses.windows:  # every month can begin in one
            before = availability_between(view, start - 7 * DAY, start)
            before = [span for span in before if span[2] is not Availability.EXCLUDED] or before
        else:
            before = availability_between(view, start - 1, start)
        if not before or before[-1][2] in (Availability.UP, Availability.UNMEASURED):
            return month, start
        month = calendar.add_months(month, -1)


def _findings(view: SubscriptionView, start: int, now: int) -> Findings:
    """Subscriptions that began before `start` share these, whenever they began."""
    window_is_over, closed_end = now >= view.window_end, _judged_until(view)
    end = max(known_until(view), now, closed_end or now) + 1
    if view.uses.windows or view.uses.requests:  # a report with a mistyped year would bring decades of them
        end = min(end, now + 366 * DAY)
    spans = availability_between(view, start, end)
    key = id(spans), window_is_over, closed_end  # `spans` stays in the cache, so its id is not used again
    if (findings := view.cache.get(key)) is None:
        outages = down_spans_to_credit(find_outages(spans, window_is_over), closed_end)
        view.cache[key] = findings = count_outages(view, spans, outages)
    return findings


def _judged_until(view: SubscriptionView) -> int | None:
    """The end of the last closed month (ms), not counting those at the end that have lost their promise: had
    that been known in time, they would not have closed."""
    month = next(reversed(view.subscription.months), None)
    while month is not None and view.terms_of(month).terms.uptime is None:
        month = calendar.add_months(month, -1) if month > view.subscription.starts_on else None
    return None if month is None else month_bounds(view, month)[1]


def count_outages(view: SubscriptionView, spans: list[Span], outages: list[list[DownSpan]]) -> Findings:
    """Applies the minimum and the step to `outages`, which are the down spans of those in `spans`."""
    counted, forgiven, ends = [], list[DownSpan](), {}
    for outage in outages:
        if kept := counted_downtime(view, outage):
            counted.append(kept)
        if kept != outage:
            forgiven += clip(outage, kept[-1][1], outage[-1][1]) if kept else outage
            ends[outage[0][0]] = outage[-1][1]
    if forgiven:
        spans = overlay(spans, forgiven, Availability.UP)
    return Findings(spans, [each for each in counted if is_long(view, each)], outages=counted, ends=ends)
