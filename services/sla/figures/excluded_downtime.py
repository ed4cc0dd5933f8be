"""What exclusions have taken out of a subscription's figures, and what they have cost its customer."""

from __future__ import annotations

from collections.abc import Iterator
from copy import deepcopy
from datetime import date

from msgspec.structs import replace

from garant.client.status.account_month import ExcludedTime, ExclusionCost
from services.sla.figures.consequences import period_key, recent_months
from services.sla.figures.present_timelines import forecast_timeline
from services.sla.late_facts.outcomes import NO_FIGURES
from services.sla.projections.engine.credits import update_credits
from services.sla.projections.measures import availability
from services.sla.projections.measures.availability import Availability, Span, SubscriptionView
from services.sla.projections.measures.credit_amounts import total_ms
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.periods import has_window
from services.sla.projections.measures.sorted_dict import set_by_key
from services.sla.projections.measures.subscriptions import ClosedMonth, all_targets
from services.sla.projections.promises.outages import Outage, find_outages
from shared.terms.plans import ByDate


def find_measured_outages(spans: list[Span], window_is_over: bool) -> list[tuple[Outage, int]]:
    """Like `find_outages`, but each outage includes its excluded downtime, and comes with that time (ms)."""
    excused = {span[:2] for span in spans if span[2] is Availability.EXCUSED_DOWN}
    measured = [(*span[:2], Availability.DOWN) if span[:2] in excused else span for span in spans]
    return [(one, total_ms(excused & {*one.down_spans})) for one in find_outages(measured, window_is_over)]


def list_exclusions(view: SubscriptionView, start: int, end: int) -> Iterator[ExcludedTime]:
    """The subscription's exclusions that cover any downtime of their own target in [start, end) (ms)."""
    subscription = view.subscription
    for target in sorted(all_targets(subscription)):
        for one in view.timeline(target).exclusions.values():
            since, until = max(one.starts_at, start), min(one.ends_at, end)
            if since >= until or not one.applies_to(subscription.subscription):
                continue
            only = [(target,) if target in names else () for names in subscription.targets.values]
            alone = replace(subscription, targets=ByDate(subscription.targets.days, only))
            spans = availability.availability_without_limit(replace(view, subscription=alone), since, until)
            if ms := total_ms(span[:2] for span in spans if span[2] in availability.EXCUSED_STATES):
                since, until = spans[0][0], spans[-1][1]
                yield ExcludedTime(target=target, starts_at=since, ends_at=until, down_ms=ms, cause=one.cause)


def compute_cost(view: SubscriptionView, month: date, start: int, end: int, now: int) -> ExclusionCost:
    """The credits for the uptime period of `month` and for the outages in [start, end), with and without the
    exclusions. An open period is closed as its error budget would close it at `now` (all ms)."""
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
