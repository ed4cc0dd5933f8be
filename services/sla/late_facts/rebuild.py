"""Rebuilds timelines, subscriptions and terms as they would be if some events had not been backdated.

These events are called withheld. A withheld event counts no earlier than when it was recorded. Some kinds do
not count at all if withheld: exclusions, corrections, request counts, and states or observations that do not
come from the probes. With nothing withheld, the result equals the projection's, because events that the
projection rejects are skipped here too.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Container, Iterable
from contextlib import suppress
from datetime import date, timedelta

from msgspec.structs import replace

from garant import events
from garant.money import Amount
from garant.time import Instant
from services.sla.late_facts.facts import Fact
from services.sla.projections.engine.history import History
from services.sla.projections.measures import timeline
from services.sla.projections.measures.exclusions import check_exclusion, record_exclusion
from services.sla.projections.measures.failed_requests import add_count
from services.sla.projections.measures.spans import clip_states
from services.sla.projections.measures.subscriptions import (
    SubscriptionHistory,
    change_subscription,
    charge_usage,
    start_subscription,
)
from services.sla.projections.measures.timeline import Timeline
from shared.calendar import local_date
from shared.terms.plans import ByDate
from shared.terms.versions import TermsRejected, TermsVersions, publish_terms

Withheld = Container[int]
"""The journal offsets of events to treat as not backdated. They take effect once recorded, or not at all."""


def rebuild_timeline(
    facts: Iterable[Fact], withheld: Withheld, through: int, probed_through: int, true: History
) -> Timeline:
    """Rebuilds a target's timeline up to `through` (ms), as if the `withheld` events had not been backdated.
    If a `TargetsObserved` event is withheld, the timeline ends with the probes' data, at `probed_through`.
    The history `true` gives the position of the marker `RulesCorrected`."""
    target, corrected = Timeline(through=through), False
    for fact in facts:
        if true.rules_corrected and not corrected and fact.offset > true.marker_offset:
            timeline.correct_open_maintenance(target, true.marker_at)
            corrected = True
        counts, recorded_at = fact.offset not in withheld, Instant(fact.recorded_at)
        match event := fact.event:
            case events.TargetStateChanged() if counts:
                timeline.record_state(target, event.at, event.state)
            case events.TargetsObserved() if not counts:
                target.through = probed_through
            case events.DowntimeCorrected() if counts:
                timeline.add_correction(target, event)
            case events.RequestsCounted() if counts:
                add_count(target, event)
            case events.DowntimeExcluded() | events.ExclusionWithdrawn() if counts:
                if not check_exclusion(target, event):
                    record_exclusion(target, event)
            case events.MaintenanceAnnounced():
                event = event if counts else replace(event, announced_at=recorded_at)
                if counts or _changes_only_later_time(target, event, corrected=corrected):
                    timeline.announce_maintenance(target, event, corrected=corrected)
            case events.MaintenanceCancelled() if event.maintenance in target.maintenance:
                timeline.cancel_maintenance(target, event if counts else replace(event, at=recorded_at))
    if true.rules_corrected and not corrected:
        timeline.correct_open_maintenance(target, true.marker_at)
    return target


def _changes_only_later_time(
    target: Timeline, event: events.MaintenanceAnnounced, *, corrected: bool
) -> bool:
    """Whether an announcement leaves all earlier time as it was, as extending a running maintenance does."""
    old, at = target.maintenance.get(event.maintenance), event.announced_at
    if old is None or not corrected or event.starts_at >= at:
        return event.starts_at >= at
    return clip_states(old.notices, 0, at) == clip_states(
        timeline.change_maintenance(old, event).notices, 0, at
    )


def rebuild_subscription(facts: Iterable[Fact], withheld: Withheld, zone: str) -> SubscriptionHistory:
    """Rebuilds a subscription as if the `withheld` events had not been backdated, without months and credits.
    `facts` must begin with the subscription's start.

    A withheld event takes effect the day after it was recorded. A withheld start takes effect on that day
    itself, because it can take nothing away from the customer. If a cut in a usage fee is withheld, the month
    keeps at least the old fee. Otherwise a small later rise, which is never withheld, would hide the cut.
    """
    first, *others = facts
    lowered_from: list[tuple[date, Amount]] = []
    assert isinstance(first.event, events.SubscriptionStarted)  # noqa: S101
    true, own = start_subscription(first.event), start_subscription(first.event)
    if first.offset in withheld:
        own.targets = _splice(
            ByDate([own.starts_on], [()]), true.targets, local_date(first.recorded_at, zone)
        )
    for fact in others:
        event, since = fact.event, _day_after(fact, zone) if fact.offset in withheld else None
        if isinstance(event, events.SubscriptionCancelled) and (event.ends_on or date.max) >= own.starts_on:
            if since and own.ends_on and max(own.ends_on, since) < (event.ends_on or date.max):
                _interrupt(own, own.ends_on, since)
                own.ends_on = event.ends_on
            else:
                own.ends_on = min(own.ends_on or since, since) if since else event.ends_on
        elif isinstance(event, events.UsageCharged):
            if since and own.usage:
                lowered_from.append((event.first_day, own.usage[event.first_day].amount))
            charge_usage(own, event)
        elif isinstance(event, events.SubscriptionChanged) and (event.price or 0) >= 0:
            change_subscription(true, event)
            if since is None:
                change_subscription(own, event)
                continue
            own.prices = _splice(own.prices, true.prices, since)
            own.targets = _splice(own.targets, true.targets, since)
            own.plans = true.plans and _splice(
                own.plans or ByDate([own.starts_on], [None]), true.plans, since
            )
    for month, amount in lowered_from:
        if own.usage and own.usage[month].amount < amount:
            own.usage[month] = replace(own.usage[month], amount=amount)
    return own


def _interrupt(subscription: SubscriptionHistory, first: date, end: date) -> None:
    """Leaves the subscription without targets and without a fee in [first, end), as if it had ended."""
    if first < end:
        targets, prices = subscription.targets, subscription.prices
        subscription.targets = _splice(_splice(targets, ByDate([first], [()]), first), targets, end)
        subscription.prices = _splice(_splice(prices, ByDate([first], [Amount(0)]), first), prices, end)


def _splice[T](before: ByDate[T], after: ByDate[T], day: date) -> ByDate[T]:
    """The values of `before` until `day`, and those of `after` from then on."""
    old, new = bisect_left(before.days, day), bisect_left(after.days, day)
    spliced = ByDate(before.days[:old] + after.days[new:], before.values[:old] + after.values[new:])
    if not spliced.days or spliced.on(day) != after.on(day):
        spliced.change(day, after.on(day))
    return spliced


def rebuild_terms(facts: Iterable[Fact], withheld: Withheld, true: TermsVersions) -> TermsVersions:
    """Rebuilds the terms' versions. A withheld version cannot apply until the day after it was recorded."""
    terms, dated, withheld_at = TermsVersions(), [], None
    for fact in facts:
        assert isinstance(fact.event, events.TermsPublished)  # noqa: S101
        with suppress(TermsRejected):
            publish_terms(terms, fact.event, fact.recorded_at)
            new = terms.accepted[-1]
            # An evidence file repeats a publication for each further plan. Withhold the repeats with it.
            withheld_at = fact.recorded_at if fact.offset in withheld else withheld_at
            earliest = _day_after(fact, terms.zone) if fact.recorded_at == withheld_at else date.min
            dated.append((max(earliest, new.effective_on), new))
    in_force = dict(sorted(dated, key=lambda one: (one[0], one[1].effective_on)))
    versions = [replace(one, effective_on=day) for day, one in in_force.items()]
    return replace(true, versions=versions, accepted=terms.accepted)


def _day_after(fact: Fact, zone: str) -> date:
    return local_date(fact.recorded_at, zone) + timedelta(days=1)
