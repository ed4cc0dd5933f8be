"""Exclusions: downtime that was measured correctly, but that people have excused because of its cause.

Excused downtime is treated like downtime during excluded maintenance, except that it applies under any terms
and uses up no limit. Time in which the target was up or unmeasured stays as it is.
"""

from __future__ import annotations

from msgspec.structs import replace

from garant.events import DowntimeExcluded, ExclusionWithdrawn
from services.sla.projections.measures.maintenance import ExcludedSpans
from services.sla.projections.measures.spans import clip_states, merge_overlaps, overlay
from services.sla.projections.measures.timeline import Exclusion, Timeline, TimelineSpan, TimelineState

ExclusionEvent = DowntimeExcluded | ExclusionWithdrawn

_EXCUSED = {
    TimelineState.DOWN: TimelineState.EXCUSED_DOWN,
    TimelineState.FAILING: TimelineState.EXCUSED_FAILING,
}


def check_exclusion(timeline: Timeline, event: ExclusionEvent) -> str | None:
    """Returns the reason why the event cannot be applied to its target's timeline, or None if it can."""
    if isinstance(event, DowntimeExcluded):
        return "an exclusion cannot end before it starts" if event.ends_at < event.starts_at else None
    is_known = event.exclusion in timeline.exclusions
    return None if is_known else f"target {event.target} has no exclusion {event.exclusion}"


def record_exclusion(timeline: Timeline, event: ExclusionEvent) -> int:
    """Applies an event that has passed `check_exclusion`. Returns the first instant (ms) at which the
    downtime that counts may have changed."""
    if isinstance(event, DowntimeExcluded):
        only = event.subscriptions and tuple(sorted(set(event.subscriptions)))
        new = Exclusion(
            int(event.starts_at), int(event.ends_at), event.cause, event.author, int(event.at), only
        )
    elif (new := timeline.exclusions[event.exclusion]).withdrawn_at is None:
        new = replace(new, withdrawn_at=int(event.at), withdrawn_by=event.author)
    old = timeline.exclusions.get(event.exclusion, new)
    timeline.exclusions = timeline.exclusions | {event.exclusion: new}  # copies of a timeline share the dict
    return min(old.starts_at, new.starts_at)


def excused_time(timeline: Timeline, subscription: str, start: int, end: int) -> ExcludedSpans:
    """Returns the time within [start, end) (ms) in which the target's downtime does not count for the
    subscription: ascending, without overlaps."""
    applying = (one for one in timeline.exclusions.values() if one.applies_to(subscription))
    spans = ((max(one.starts_at, start), min(one.ends_at, end)) for one in applying)
    return merge_overlaps(span for span in spans if span[0] < span[1])


def excuse_downtime(spans: list[TimelineSpan], excused: ExcludedSpans) -> list[TimelineSpan]:
    """Returns a target's states, with its downtime during the `excused` time marked as excused."""
    if parts := [part for start, end in excused for part in clip_states(spans, start, end)]:
        for measured, state in _EXCUSED.items():
            spans = overlay(spans, [part[:2] for part in parts if part[2] is measured], state)
    return spans
