"""Tracks when a subscription had each target. A customer's evidence file has no data on a target outside
these times, so a late fact must not depend on such data, or the file and the journal would disagree."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from garant import events
from garant.time import Instant
from services.sla.late_facts.rule import Candidate
from services.sla.projections.measures.availability import SubscriptionView, target_periods
from services.sla.projections.measures.credit_amounts import clip, cut_out
from services.sla.projections.measures.exclusions import ExclusionEvent
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.subscriptions import SubscriptionHistory, is_active
from services.sla.projections.measures.timeline import NEVER
from shared.calendar import local_date
from shared.terms.versions import TermsVersions

Times = dict[str, list[tuple[int, int]]]
"""The spans (ms) in which a subscription had each target, in ascending order, by target."""


def extend_times(
    times: Times, recorded_at: int, subscriptions: Iterable[SubscriptionHistory], terms: TermsVersions
) -> Times:
    """Returns `times`, updated after an event. `subscriptions` must already reflect the event. If the event
    backdates a target's removal, the target's span still lasts until `recorded_at`."""
    times = {target: clip(spans, -NEVER, recorded_at) for target, spans in times.items()}
    for target, span in (one for subscription in subscriptions for one in _periods(subscription, terms)):
        times[target] = merge_overlaps([*times.get(target, ()), span])
    return times


def _periods(
    subscription: SubscriptionHistory, terms: TermsVersions
) -> Iterator[tuple[str, tuple[int, int]]]:
    view = SubscriptionView(subscription, {}, terms, {})
    for start, end, targets in target_periods(view, view.window_start, view.window_end):
        yield from ((target, (start, end)) for target in targets)


def hide_other_times(
    times: Times, rebuilt: SubscriptionHistory, true: SubscriptionHistory, terms: TermsVersions
) -> frozenset[events.DowntimeCorrected]:
    """Returns corrections that hide a target's data outside its `times`, as an evidence file does.

    `rebuilt` is the `true` subscription recomputed without backdating. It keeps a removed target until the
    next midnight, but the evidence file has no data on the target after the removal was recorded.
    """
    hidden = set()
    for target, span in _periods(rebuilt, terms):
        outside = [span]
        for since, until in times.get(target, ()):
            outside = cut_out(outside, since, until)
        for start, end in outside:
            day = local_date(start, terms.zone)
            state: events.State = "up" if is_active(true, day) and true.targets.on(day) else "unmeasured"
            hidden.add(
                events.DowntimeCorrected(target, Instant(start), Instant(end), state, "", "", Instant(NEVER))
            )
    return frozenset(hidden)


def cut_to_times(candidates: Iterable[Candidate], spans: list[tuple[int, int]]) -> Iterator[Candidate]:
    """Restricts a target's possible late facts to the `spans` in which the subscription had it. Corrections
    and request counts outside are dropped. `Candidate.is_outside` says which events are only flagged."""
    for one in candidates:
        match event := one.fact.event:
            case (
                events.DowntimeCorrected(starts_at=start, ends_at=end)
                | events.RequestsCounted(since=start, until=end)
            ):
                if inside := clip(spans, start, end):
                    yield one._replace(stated_at=inside[0][0])
            case events.TargetStateChanged() if not any(start < event.at < end for start, end in spans):
                yield one._replace(is_outside=True)
            case events.TargetsObserved():
                yield one._replace(is_outside=True)
            case _:
                yield one


def counts_requests(subscription: SubscriptionHistory, terms: TermsVersions) -> bool:
    """Whether any of the subscription's terms measure uptime by requests. If none do, the customer's evidence
    file may lack request counts. The counts must then not affect the order in which late facts are judged."""
    changes = subscription.plans.days if subscription.plans else []
    return any(
        uptime.measure == "requests"
        for day in (subscription.starts_on, *changes, *(one.effective_on for one in terms.versions))
        if is_active(subscription, day)
        if (uptime := terms.on(day).for_plan(subscription.plan_on(day)).terms.uptime)
    )


def sift_exclusions(
    candidates: list[Candidate],
    spans: list[tuple[int, int]],
    subscription: SubscriptionHistory,
    by_requests: bool,
) -> Iterator[Candidate]:
    """Adapts a target's possible late facts to one subscription. Exclusions that do not cover the
    subscription are dropped. If an edit removes the subscription from an exclusion, the edit counts as a
    withdrawal."""
    own: dict[str, Candidate] = {}
    measured = [one for one in candidates if by_requests or one.kind != "requests"]
    for one in candidates:
        if not isinstance(event := one.fact.event, ExclusionEvent):
            yield one
        elif (
            isinstance(event, events.DowntimeExcluded)
            and (not event.subscriptions or subscription.subscription in event.subscriptions)
            and (inside := clip(spans, event.starts_at, event.ends_at))
        ):
            # Downtime that is entered afterwards is judged first, or neither of the two would show an effect.
            after = (other.fact.offset + 1 for other in measured if _adds_downtime(other, inside))
            one = one._replace(stated_at=inside[0][0], detail="exclusion", cause=event.cause)
            own[event.exclusion] = one._replace(
                not_before=max([own.get(event.exclusion, one).not_before, *after])
            )
            yield own[event.exclusion]
        elif event.exclusion in own:
            yield own[event.exclusion]._replace(fact=one.fact, detail="exclusion_withdrawn")


def _adds_downtime(one: Candidate, spans: list[tuple[int, int]]) -> bool:
    match one.fact.event:
        case events.DowntimeCorrected(state="down", ends_at=end) | events.RequestsCounted(until=end):
            return bool(clip(spans, one.stated_at, end))
        case events.TargetStateChanged(state="down") if not one.is_outside:  # evidence files lack the others
            return one.stated_at < spans[-1][1]
    return False
