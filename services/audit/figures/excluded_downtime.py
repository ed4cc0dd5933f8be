"""What exclusions have taken out of a subscription's figures, and what they have cost its customer."""

from __future__ import annotations

from collections.abc import Iterator
from copy import deepcopy
from datetime import date
from itertools import groupby

from msgspec.structs import replace

from garant.client.status.account_month import ExclusionCost
from garant.client.status.explanations import ExcludedDowntime
from garant.time import Instant
from services.audit.figures.consequences import period_key, recent_months
from services.audit.figures.present_timelines import forecast_timeline
from services.sla.late_facts.outcomes import NO_FIGURES
from services.sla.projections.engine.credits import update_credits
from services.sla.projections.measures import availability
from services.sla.projections.measures.availability import Availability, Span, SubscriptionView
from services.sla.projections.measures.credit_amounts import clip, total_ms
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.periods import has_window
from services.sla.projections.measures.sorted_dict import set_by_key
from services.sla.projections.measures.subscriptions import ClosedMonth, all_targets
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.outages import Outage, find_outages
from services.sla.projections.promises.worst_target import with_only

_MEASURED_DOWN = (*availability.DOWN_STATES, *availability.EXCUSED_STATES, Availability.EXCLUDED_DOWN)


def find_measured_outages(spans: list[Span], window_is_over: bool) -> list[tuple[Outage, int]]:
    """Like `find_outages`, but counts excluded downtime as down. Returns (outage, excluded ms) pairs."""
    excused = {span[:2] for span in spans if span[2] is Availability.EXCUSED_DOWN}
    measured = [(*span[:2], Availability.DOWN) if span[:2] in excused else span for span in spans]
    return [(one, total_ms(excused & {*one.down_spans})) for one in find_outages(measured, window_is_over)]


def find_excluded(
    view: SubscriptionView, start: int = 0, end: int = NEVER, *, cut: bool = False
) -> Iterator[ExcludedDowntime]:
    """Yields the exclusions in force that overlap an outage. Only outages that reach into [start, end) (ms)
    are considered. With `cut`, downtime outside that interval is ignored."""
    name = view.subscription.subscription
    for target in sorted(one for one in all_targets(view.subscription) if view.timeline(one).exclusions):
        alone = with_only(view, target)
        since, until = (start, end) if cut else (0, availability.known_until(alone))
        spans = availability.availability_without_limit(alone, since, until)
        runs = ([*run] for is_down, run in groupby(spans, lambda span: span[2] in _MEASURED_DOWN) if is_down)
        outages = [whole for run in runs if clip([whole := (run[0][0], run[-1][1])], start, end)]
        failing = [span[:2] for span in spans if span[2] is Availability.EXCUSED_FAILING]
        for id, one in view.timeline(target).exclusions.items():
            if one.applies_to(name) and (part := clip(outages, *(stated := (one.starts_at, one.ends_at)))):
                down = [outage for outage in outages if clip([outage], *stated)]
                # Failed requests have a duration but no exact time, so use the exclusion's times.
                known = max(start, spans[0][0]), min(end, spans[-1][1])
                around = clip(failing, *stated) and clip([stated], *known)
                times = *_extent(down, around), *_extent(part, around)
                yield ExcludedDowntime(name, target, *times, id, one.cause, one.author, Instant(one.at))


def _extent(spans: list[tuple[int, int]], around: list[tuple[int, int]]) -> tuple[Instant, Instant, int]:
    edges = [Instant(at) for span in spans + around for at in span]
    return min(edges), max(edges), total_ms(spans)


def compute_cost(view: SubscriptionView, month: date, start: int, end: int, now: int) -> ExclusionCost:
    """Compares the credits with and without exclusions, for the period of `month` and the outages in [start,
    end). An open period is forecast from `now`, as for its error budget. Times are in ms."""
    period, currency, totals = view.period(month), view.subscription.currency, []
    # Earlier months that are still open will use the caps first.
    months = {*recent_months(start, view.zone), *period.months} - view.subscription.months.keys()
    open_months = [one for one in months if has_window(view, one) and view.terms_of(one).terms.uptime]
    is_open = any(one >= period.first for one in open_months)
    since = min([start, *(availability.month_bounds(view, one)[0] for one in open_months)])
    timelines = {name: view.timeline(name) for name in all_targets(view.subscription)}
    if is_open:
        timelines = {name: forecast_timeline(one, now) for name, one in timelines.items()}
    for targets in timelines, {name: replace(one, exclusions={}) for name, one in timelines.items()}:
        closed = SubscriptionView(deepcopy(view.subscription), targets, view.terms)
        for one in open_months if is_open else ():
            set_by_key(closed.subscription.months, one, ClosedMonth(0, NO_FIGURES))
        update_credits(closed, since, now)
        credits = dict(granted_credits(closed))
        keys = [period_key(view, month), *(k for k in credits if k.cause == "outage" and start <= k.at < end)]
        totals.append(sum(credits[key].total for key in keys if key in credits))
    return ExclusionCost(
        period=period.name, currency=currency, credit=totals[0], credit_without=totals[1], is_expected=is_open
    )
