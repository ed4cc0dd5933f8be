"""Computes the outages and monthly figures that credits are based on.

These results do not depend on prices, so many subscriptions can share them.
"""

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
    """A subscription's availability and outages from the start of a month, quarter or year on.

    The start is chosen so that no outage runs across it.
    """

    spans: list[Span]
    """The subscription's state over time. Downtime that does not count because of the terms'
    `min_outage_minutes` or `step_minutes` is marked as up."""
    long_outages: list[list[DownSpan]]
    """The down spans of each outage that earns a credit of its own."""
    _months: dict[Hashable, tuple[MonthFigures, Shortfall | None]] = {}
    """The cache of `of_month`. The key is the month and everything else that its result depends on."""
    outages: list[list[DownSpan]] = []
    """The down spans that count in each outage, whether or not the outage earns a credit of its own. The
    terms' `min_outage_minutes` and `step_minutes` are already applied."""
    ends: dict[int, int] = {}
    """The real end (ms) of each outage that `min_outage_minutes` or `step_minutes` has shortened, by the
    outage's start."""

    def of_month(self, view: SubscriptionView, month: date) -> tuple[MonthFigures, Shortfall | None]:
        """Returns the figures of a closed month, and the shortfall of the period that ends with the month.

        The shortfall is the downtime that earns the period's credit, or None if the period earns no credit.
        """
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
    """The data from which a subscription's credits are recomputed after its history changed.

    `first_month` is the first month that the change can affect, and `start` is that month's first instant
    (ms). `months` has each closed month from then on, with its uptime figures and the downtime that earns a
    credit.
    """

    first_month: date
    start: int
    findings: Findings
    months: list[tuple[date, MonthFigures, Shortfall | None]]


def findings_since(view: SubscriptionView, since: int, now: int) -> tuple[date, int, Findings]:
    """Returns the first month that a change from `since` (ms) on can affect, the month's first instant, and
    the findings from that instant on, as they are at `now` (ms)."""
    key = "findings", view.coverage, since, now, next(reversed(view.subscription.months), None)
    if (found := view.cache.get(key)) is None:
        month, start = _first_month_affected(view, max(since, view.window_start))
        view.cache[key] = found = month, start, _findings(view, start, now)
    return found


def review_since(view: SubscriptionView, since: int, now: int) -> Review:
    """Returns the data needed to recompute months and credits at `now`, after the history changed from
    `since` on (both ms)."""
    months = view.subscription.months
    key = "review", view.coverage, since, now, tuple(months)
    if (review := view.cache.get(key)) is None:
        first, start, findings = findings_since(view, since, now)
        closed = [(month, *findings.of_month(view, month)) for month in keys_since(months, first)]
        view.cache[key] = review = Review(first, start, findings, closed)
    return review


def _first_month_affected(view: SubscriptionView, since: int) -> tuple[date, int]:
    """Returns the month from which to recompute after a change at `since`, and its first instant (ms).

    This is the first month of the period that contains `since`. If an outage may run across the start of that
    period, the search goes back one period at a time.
    """
    month = calendar.month_of(calendar.local_date(since, view.zone))
    first = max(view.window_start, known_since(view))
    while True:
        month = view.period(month).first
        start = month_bounds(view, month)[0]
        if start <= first:
            return month, start
        if view.uses.windows:  # every month could begin in a weekly maintenance window
            before = availability_between(view, start - 7 * DAY, start)
            before = [span for span in before if span[2] is not Availability.EXCLUDED] or before
        else:
            before = availability_between(view, start - 1, start)
        if not before or before[-1][2] in (Availability.UP, Availability.UNMEASURED):
            return month, start
        month = calendar.add_months(month, -1)


def _findings(view: SubscriptionView, start: int, now: int) -> Findings:
    """Computes the findings from `start` on, as they are at `now` (both ms).

    Subscriptions that began before `start` can share the cached result, even if their start dates differ.
    """
    window_is_over, closed_end = now >= view.window_end, _judged_until(view)
    end = max(known_until(view), now, closed_end or now) + 1
    if view.uses.windows or view.uses.requests:  # a mistyped year could add decades of spans
        end = min(end, now + 366 * DAY)
    spans = availability_between(view, start, end)
    key = id(spans), window_is_over, closed_end  # `spans` stays in the cache, so its id is not used again
    if (findings := view.cache.get(key)) is None:
        outages = down_spans_to_credit(find_outages(spans, window_is_over), closed_end)
        view.cache[key] = findings = count_outages(view, spans, outages)
    return findings


def _judged_until(view: SubscriptionView) -> int | None:
    """Returns the end (ms) of the last closed month that has an uptime promise; None if there is none.

    A backdated change can remove the promise from months that have already closed. These months are skipped,
    because they would never have closed if the change had been recorded in time.
    """
    month = next(reversed(view.subscription.months), None)
    while month is not None and view.terms_of(month).terms.uptime is None:
        month = calendar.add_months(month, -1) if month > view.subscription.starts_on else None
    return None if month is None else month_bounds(view, month)[1]


def count_outages(view: SubscriptionView, spans: list[Span], outages: list[list[DownSpan]]) -> Findings:
    """Applies `min_outage_minutes` and `step_minutes` to each outage, and returns the findings.

    `outages` has the down spans of each outage in `spans`.
    """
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
