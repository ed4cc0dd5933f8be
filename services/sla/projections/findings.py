"""What availability says about months and outages, before any price: the same for many subscriptions."""

from __future__ import annotations

from datetime import date

from msgspec import Struct

from services.sla.projections.availability import (
    Availability,
    Span,
    SubscriptionView,
    availability_between,
    known_since,
    known_until,
    month_bounds,
)
from services.sla.projections.credit_amounts import DownSpan
from services.sla.projections.outages import down_spans_to_credit, find_outages, is_long
from services.sla.projections.subscriptions import MonthFigures
from services.sla.projections.uptime import Shortfall, closed_until, month_figures, month_shortfall
from shared import calendar


class Findings(Struct, frozen=True):
    """A stretch of availability that begins with a month, outside of any outage."""

    spans: list[Span]
    long_outages: list[list[DownSpan]]
    """The down spans of each outage that earns a credit of its own."""
    _months: dict[tuple[date, int], tuple[MonthFigures, Shortfall | None]] = {}
    """By month and the number of its terms."""

    def of_month(self, view: SubscriptionView, month: date) -> tuple[MonthFigures, Shortfall | None]:
        """The figures of a closed month, and what it earns a credit for."""
        terms = view.terms_of(month)
        if (found := self._months.get((month, terms.number))) is None:
            figures = month_figures(view, month, self.spans, terms.version)
            found = figures, month_shortfall(view, month, figures, self.spans, self.long_outages)
            self._months[month, terms.number] = found
        return found


def findings_since(view: SubscriptionView, since: int, now: int) -> tuple[date, int, Findings]:
    """Returns the first month that a change from `since` on can affect, its first instant, and the findings
    from there on, as of `now` (all in ms)."""
    key = "findings", view.coverage, since, now, next(reversed(view.subscription.months), None)
    if (found := view.cache.get(key)) is None:
        month, start = _first_month_affected(view, max(since, view.window_start))
        view.cache[key] = found = month, start, _findings(view, start, now)
    return found


def _first_month_affected(view: SubscriptionView, since: int) -> tuple[date, int]:
    """The month of `since`, or an earlier one if an outage may have begun there, and its first instant."""
    month = calendar.month_of(calendar.local_date(since, view.zone))
    first = max(view.window_start, known_since(view))
    while True:
        start = month_bounds(view, month)[0]
        if start <= first:
            return month, start
        before = availability_between(view, start - 1, start)
        if not before or before[0][2] in (Availability.UP, Availability.UNMEASURED):
            return month, start
        month = calendar.add_months(month, -1)


def _findings(view: SubscriptionView, start: int, now: int) -> Findings:
    """Subscriptions that began before `start` share these, whenever they began."""
    window_is_over, closed_end = now >= view.window_end, closed_until(view)
    spans = availability_between(view, start, max(known_until(view), now, closed_end or now) + 1)
    key = id(spans), window_is_over, closed_end  # `spans` stays in the cache, so its id is not used again
    if (findings := view.cache.get(key)) is None:
        outages = down_spans_to_credit(find_outages(spans, window_is_over), closed_end)
        view.cache[key] = findings = Findings(spans, [each for each in outages if is_long(view, each)])
    return findings
