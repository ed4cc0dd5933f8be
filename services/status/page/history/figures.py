"""The figures of a component's days, months and longer periods, under the base terms (no plan).

A day shows all downtime. A month counts downtime as credits do: it ignores short outages and rounds outages
down if the terms say so, and leaves out standing maintenance windows and exclusions. The terms' option
`whole_period` is ignored, because it concerns only the days before or after a subscription.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable
from datetime import date

from msgspec.structs import replace

from garant.terms import Terms, Tiers, UptimeTerms
from services.audit.figures.present_timelines import staying_up
from services.sla.projections.engine.findings import count_outages
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    EXCLUDED_STATES,
    EXCUSED_STATES,
    UNMEASURED_STATES,
    Availability,
    Span,
    SubscriptionView,
    TermsUse,
    availability_between,
    month_bounds,
)
from services.sla.projections.measures.maintenance import maintenance_rule
from services.sla.projections.measures.periods import ends_period, period_bounds
from services.sla.projections.measures.spans import join_equal
from services.sla.projections.promises.outages import find_outages
from services.sla.projections.promises.uptime import figures_between
from services.status.page.content.model import ExcludedDowntime, Figure, Month, Quarter
from shared import calendar
from shared.terms.rules import LONGER_PERIODS, excluded_is_up
from shared.terms.versions import TermsVersions


def promises(terms: TermsVersions) -> list[UptimeTerms]:
    """The uptime promise in the base terms of each version that has one."""
    return [one.terms.uptime for one in terms.since(date.min) if one.terms.uptime is not None]


def first_month_needed(terms: TermsVersions, month: date) -> date:
    """The first month that the figures of `month` may depend on, apart from an outage that began earlier."""
    periods: set[str] = {one.period for one in promises(terms)}
    periods |= {one.maintenance.limit.per for one in promises(terms) if one.maintenance.limit is not None}
    return calendar.period_containing(
        month, next((one for one in LONGER_PERIODS if one in periods), "month")
    ).first


def changes_earlier_months(terms: TermsVersions) -> bool:
    """Whether events in one month can change the figures of an earlier month."""
    return any(one.period != "month" or one.min_outage_minutes or one.step_minutes for one in promises(terms))


def first_month_changed(view: SubscriptionView, day: date) -> date:
    """The first month whose figures can change with what happens on `day`."""
    first = calendar.month_of(view.subscription.starts_on)
    if any(one.min_outage_minutes or one.step_minutes for one in promises(view.terms)):
        return first
    longest = calendar.period_containing(day, view.uses.longest_period).first
    return max(first, longest) if changes_earlier_months(view.terms) else calendar.month_of(day)


def without_old_counts(view: SubscriptionView, month: date) -> SubscriptionView:
    """Returns the view without the counts of HTTP requests that are too old to affect `month` or later
    months. One extra month is kept, because a week of maintenance can begin in the month before."""
    since = month_bounds(view, calendar.add_months(first_month_needed(view.terms, month), -1))[0]
    recent = {
        name: replace(timeline, counts=[one for one in timeline.counts if one.ends_at > since])
        for name, timeline in view.targets.items()
    }
    return replace(view, targets=recent, cache={})


def without_windows(view: SubscriptionView) -> SubscriptionView:
    """The view as if no terms had standing (recurring) maintenance windows."""
    return replace(view, cache={TermsUse: replace(view.uses, windows=frozenset())})


def shown_spans(view: SubscriptionView, start: int, end: int) -> list[Span]:
    """The availability as the status page shows it. Excluded downtime still appears as downtime. So does
    downtime in standing maintenance windows, because only the SLA page announces those windows."""
    if has_exclusions(view):
        measured = {name: replace(timeline, exclusions={}) for name, timeline in view.targets.items()}
        view = replace(view, targets=measured, cache={})
    spans = availability_between(view, start, end)
    if not view.uses.windows:
        return spans
    plain = availability_between(without_windows(view), start, end)
    return join_equal(
        part
        for span in spans
        for part in (clip_spans(plain, *span[:2]) if span[2] in EXCLUDED_STATES else [span])
    )


def has_exclusions(view: SubscriptionView) -> bool:
    return any(timeline.exclusions for timeline in view.targets.values())


def excluded_downtime(view: SubscriptionView, spans: list[Span]) -> ExcludedDowntime | None:
    """How much downtime in `spans` is under the view's exclusions, and why. None if there is none."""
    parts = [span for span in spans if span[2] in EXCUSED_STATES]
    exclusions = (one for timeline in view.targets.values() for one in timeline.exclusions.values())
    causes = {one.cause for one in exclusions if parts and clip_spans(parts, one.starts_at, one.ends_at)}
    down_ms = sum(end - start for start, end, _ in parts)
    return ExcludedDowntime(down_ms, tuple(sorted(causes))) if parts else None


def decides_credits(terms: Terms, public_plans: Iterable[str]) -> bool:
    """Whether the page's uptime figures are counted like those that decide credits. That must hold for the
    base terms and every public plan. Private plans are ignored, so that the answer reveals nothing about
    them."""
    if terms.uptime is None or any(terms.for_plan(plan).uptime != terms.uptime for plan in public_plans):
        return False
    return terms.uptime.credit != Tiers(()) or terms.outage is not None


def counted_spans(view: SubscriptionView, spans: list[Span], until: int) -> list[Span]:
    """Returns `spans` with the downtime that does not count, such as too short outages, turned into uptime.
    An ongoing outage is cut off at `until`."""
    if not any(one.min_outage_minutes or one.step_minutes for one in promises(view.terms)):
        return spans
    so_far = clip_spans(spans, view.window_start, until)
    return count_outages(view, so_far, [one.down_spans for one in find_outages(so_far, False)]).spans


def figure_between(view: SubscriptionView, spans: list[Span], month: date, start: int, end: int) -> Figure:
    """The total, excluded, unmeasured and down time in [start, end), under the terms of `month`."""
    totals = dict.fromkeys(Availability, 0)
    for begins, ends, status in clip_spans(spans, start, end):
        totals[status] += ends - begins
    excluded_ms, version = sum(totals[status] for status in EXCLUDED_STATES), view.terms_of(month)
    return Figure(
        sum(totals.values()),
        excluded_ms,
        sum(totals[status] for status in UNMEASURED_STATES),
        sum(totals[status] for status in DOWN_STATES),
        # The page explains this flag, which is needless while neither terms nor staff exclude anything.
        excluded_is_up(version.terms.uptime) if excluded_ms else maintenance_rule(version).counts_as_up,
    )


def judge_month(
    view: SubscriptionView,
    spans: list[Span],
    counted: list[Span],
    month: date,
    today: date,
    until: int,
    settled: int,
) -> Month:
    """Judges the month's uptime up to `until` (ms) against the promise, which may cover a quarter or year.
    `counted` comes from `counted_spans`. Whatever has ended by `settled` (ms) is marked as over."""
    start, end = month_bounds(view, month)
    figure = figure_between(view, counted, month, start, min(end, until))
    excluded = excluded_downtime(view, clip_spans(spans, start, min(end, until)))
    judged_by = view.terms_of(month)
    if (uptime := judged_by.terms.uptime) is None:
        return Month(month, figure, None, None, settled >= end, excluded=excluded)
    all_of_it = figure if counted is spans else figure_between(view, spans, month, start, min(end, until))
    # Pretend that the subscription ends this month, so that the current period is judged up to now.
    so_far = replace(view.subscription, ends_on=calendar.next_month(calendar.month_of(today)))
    first, last = period_bounds(view, month)
    in_period = clip_spans(counted, first, min(last, until))
    length = view.period(month).length
    ends_longer = length != "month" and ends_period(replace(view, subscription=so_far), month)
    percent, met = figures_between(in_period, first, last, uptime)[4:]
    met, longer = met if ends_longer or length == "month" else None, None
    if (
        can_recover := met is False
        and until < last
        and _is_met_at_best(view, month, uptime, in_period, until)
    ):
        met = None
    if ends_longer:
        longer = Quarter(percent, met, settled >= last, can_recover)
    return Month(
        month,
        figure,
        str(uptime.target_percent),
        None if longer else met,
        settled >= end,
        per_quarter=length != "month",
        quarter=longer,
        length=length,
        uncounted_ms=all_of_it.down_ms - figure.down_ms,
        can_recover=can_recover and not longer,
        by_requests=uptime.measure == "requests",
        has_windows=uptime.maintenance.windows is not None,
        excluded=excluded,
    )


def _is_met_at_best(
    view: SubscriptionView, month: date, uptime: UptimeTerms, so_far: list[Span], until: int
) -> bool:
    """Whether the uptime promise for the period containing `month` can still be met. Like an error budget, it
    assumes that the targets stay up from `until` on. Announced maintenance cannot improve on that."""
    rising = {name: staying_up(timeline, until) for name, timeline in view.targets.items()}
    best = SubscriptionView(view.subscription, rising, view.terms, {})
    first, last = period_bounds(view, month)
    return bool(figures_between(so_far + availability_between(best, until, last), first, last, uptime)[5])


def clip_spans(spans: list[Span], start: int, end: int) -> list[Span]:
    first = max(bisect_right(spans, start, key=lambda span: span[0]) - 1, 0)
    found = []
    for begins, ends, status in map(spans.__getitem__, range(first, len(spans))):
        if begins >= end or start >= end:
            break
        if ends > start:
            found.append((max(begins, start), min(ends, end), status))
    return found
