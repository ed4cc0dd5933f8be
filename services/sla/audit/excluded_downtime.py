"""Lists what each exclusion has taken out of a subscription's outages, for explanations and evidence."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from msgspec import Struct

from garant.text import blank_unprintable
from garant.time import Instant
from services.sla.audit.format_values import format_local_time
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    EXCUSED_STATES,
    Availability,
    SubscriptionView,
    availability_without_limit,
    known_until,
)
from services.sla.projections.measures.credit_amounts import clip, total_ms
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.measures.timeline import NEVER
from shared.locales.durations import format_duration

_MEASURED_DOWN = (*DOWN_STATES, *EXCUSED_STATES, Availability.EXCLUDED_DOWN)


class ExcludedDowntime(Struct, frozen=True):
    """The whole outages of a target that one exclusion touches, and the part of them that it excludes."""

    subscription: str
    target: str
    down_from: Instant
    down_until: Instant
    down_ms: int
    starts_at: Instant
    ends_at: Instant
    excluded_ms: int
    exclusion: str
    cause: str
    author: str
    at: Instant


def find_excluded(view: SubscriptionView, start: int = 0, end: int = NEVER) -> Iterator[ExcludedDowntime]:
    """Yields each exclusion in force that touches an outage which reaches into [start, end) (ms)."""
    name = view.subscription.subscription
    for target in sorted(one for one in all_targets(view.subscription) if view.timeline(one).exclusions):
        alone = SubscriptionView(view.subscription, {target: view.timeline(target)}, view.terms)
        spans = availability_without_limit(alone, view.window_start, known_until(alone))
        runs = ([*run] for is_down, run in groupby(spans, lambda span: span[2] in _MEASURED_DOWN) if is_down)
        outages = [whole for run in runs if clip([whole := (run[0][0], run[-1][1])], start, end)]
        for id, one in view.timeline(target).exclusions.items():
            if one.applies_to(name) and (part := clip(outages, one.starts_at, one.ends_at)):
                down = [outage for outage in outages if clip([outage], one.starts_at, one.ends_at)]
                times = *_extent(down), *_extent(part)
                yield ExcludedDowntime(name, target, *times, id, one.cause, one.author, Instant(one.at))


def _extent(spans: list[tuple[int, int]]) -> tuple[Instant, Instant, int]:
    return Instant(spans[0][0]), Instant(spans[-1][1]), total_ms(spans)


def describe_excluded(one: ExcludedDowntime, zone: str) -> Iterator[str]:
    """Yields a line each for the whole outage, its excluded part and the cause."""
    for what, ms, *span in (
        (f"{one.subscription}, {one.target} down", one.down_ms, one.down_from, one.down_until),
        ("  excluded", one.excluded_ms, one.starts_at, one.ends_at),
    ):
        yield f"{what}: {format_duration(ms)}, {' to '.join(format_local_time(at, zone) for at in span)}"
    yield blank_unprintable(f"  cause: {one.cause}" + (f" (by {one.author})" if one.author else ""))
