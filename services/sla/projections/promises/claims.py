"""Finds the outage whose end starts the claim period, under `claim: {from: outage}`."""

from __future__ import annotations

from datetime import date

from msgspec.structs import replace

from garant.terms import PerDay
from garant.time import HOUR, MINUTE
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    Availability,
    Span,
    SubscriptionView,
    availability_between,
)
from services.sla.projections.measures.credit_amounts import DownSpan, clip, total_ms
from services.sla.projections.measures.periods import period_bounds
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.promises.outages import find_outages


def ends_of_counted_downtime(
    view: SubscriptionView,
    month: date,
    spans: list[Span],
    outages: list[list[DownSpan]],
    ends: dict[int, int],
) -> list[int]:
    """Returns the end (ms) of each outage, and of each span of failed requests, that counts in `month`'s
    period. `spans`, `outages` and `ends` are the fields of `Findings`.

    The claim deadline is counted from the last of these ends. Long outages are included, although they earn
    separate credits. Otherwise, a correction that lengthens an outage could bring the deadline forward.
    """
    bounds, uptime = period_bounds(view, month), view.terms_of(month).terms.uptime
    minutes = uptime.credit.longer_than_minutes if uptime and isinstance(uptime.credit, PerDay) else 0
    counting = (one for one in outages if total_ms(one) > minutes * MINUTE and clip(one, *bounds))
    failing = clip(_failed_requests(spans), *bounds)
    return [ends.get(one[0][0], one[-1][1]) for one in counting] + [end - 1 for _, end in failing]


def end_of_removed_downtime(view: SubscriptionView, month: date, now: int) -> int | None:
    """Returns the original end (ms) of the period's last outage that a correction or an exclusion has
    shortened or removed, or None. The customer may have relied on a claim deadline counted from that end."""
    timelines = {name: view.timeline(name) for name in all_targets(view.subscription)}
    unrelieved = {
        name: replace(its, exclusions={}, corrections=[one for one in its.corrections if one.state == "down"])
        for name, its in timelines.items()
    }
    if unrelieved == timelines:
        return None
    (start, end), uptime = period_bounds(view, month), view.terms_of(month).terms.uptime
    # After the close, `ClosedMonth.claim_from` keeps the deadline from moving back.
    until = min(end + (uptime.close_after_hours * HOUR if uptime else 0), now)
    other = replace(view, targets=unrelieved, cache=view.cache.setdefault(("unrelieved",), {}))
    before, after = (availability_between(one, start, until) for one in (other, view))
    removed = {*before} - {*after}  # a month can have thousands of counts, and few of them differ
    still_down = [span[:2] for span in after if span[2] in DOWN_STATES]
    stretches = [(one.down_spans[-1][1], one.down_spans) for one in find_outages(before, True)]
    stretches += [(span[1] - 1, [span]) for span in clip(_failed_requests([*removed]), start, end)]
    for ended_at, spans in sorted(stretches, reverse=True):
        if spans[0][0] < end and sum(total_ms(clip(still_down, *span)) for span in spans) < total_ms(spans):
            return ended_at
    return None


def is_corrected(view: SubscriptionView, month: date) -> bool:
    """Whether a correction of any of the subscription's targets touches the period that contains `month`."""
    start, end = period_bounds(view, month)
    corrections = (one for name in all_targets(view.subscription) for one in view.timeline(name).corrections)
    return any(max(start, one.starts_at) < min(end, one.ends_at) for one in corrections)


def _failed_requests(spans: list[Span]) -> list[DownSpan]:
    return [(start, end) for start, end, state in spans if state is Availability.FAILING]
