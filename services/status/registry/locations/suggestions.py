"""Suggests corrections of downtime when a monitor's calls arrived late or were lost. Times are in ms."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from garant.events import LocationConfigured, MonitorReported, TargetConfigured
from garant.time import MINUTE, SECOND, Instant
from services.sla.projections.measures.timeline import Timeline, TimelineState, spans_between
from services.status.page.history.target_history import TargetHistory, is_corrected
from shared.locations.monitors import LATE_MS, MissedSpan, find_missed_spans

_SAME_CHANGE_MS = 10 * MINUTE
"""How far back to check the history after a lost call. Other locations may see a change this much sooner."""


def suggest_corrections(
    location: LocationConfigured,
    alerts: Sequence[MonitorReported],
    target: TargetConfigured,
    history: TargetHistory,
    now: int,
) -> Iterator[MissedSpan]:
    """Yields the periods in which the monitor saw a state that the target's history lacks, because its calls
    were late or lost. Periods that staff have already corrected or dismissed are left out."""
    timeline = replace(history.timeline, through=now)  # an unchanged state is confirmed only once an hour
    interval_ms = target.interval_s * SECOND
    for alert in alerts:
        counted = _date_by_history(alert, target, timeline) if len(target.locations) == 1 else alert
        for span in find_missed_spans(counted, location.added_at, interval_ms):
            start, end = span.starts_at, span.ends_at
            if start is None:
                call_before = max((one.received_at for one in alert.changes if one.at < end), default=0)
                if call_before <= location.cleared.get(alert.name, -1) <= end:
                    continue
                start = max(end - _SAME_CHANGE_MS, call_before + interval_ms)
            if start >= end or span.id in location.dismissed:
                continue
            # The end of one alert says nothing about the target while another alert lasts.
            if span.state == "up" and any(_was_down(one, start, end) for one in alerts if one is not alert):
                continue
            states = spans_between(timeline, start, end, lambda _: 0)
            agreeing = (
                (TimelineState.UP, TimelineState.NO_DATA) if span.state == "up" else (TimelineState.DOWN,)
            )
            otherwise_ms = sum(until - since for since, until, state in states if state not in agreeing)
            # All of a short span must be missing, and it must be long enough to have changed the state.
            least_ms = max(end - start, target.confirm_down * interval_ms)
            is_missing = otherwise_ms >= (end - start if span.starts_at is None else min(least_ms, LATE_MS))
            if is_missing and not is_corrected(history, start, end):  # last, because it reads all corrections
                yield span


def _date_by_history(alert: MonitorReported, target: TargetConfigured, timeline: Timeline) -> MonitorReported:
    """Returns the alert with `received_at` of each delayed outage moved to when the timeline first shows it.
    Even a punctual webhook call from a monitor can take effect late: the call is ignored while the reported
    name matches no target, or while the monitor counts as silent."""
    usual_ms, changes = LATE_MS + target.confirm_down * target.interval_s * SECOND, []
    since = min(timeline.through - 1, *(one.received_at for one in alert.changes))
    spans = spans_between(timeline, since, timeline.through, lambda _: 0)
    outages = [(start, end) for start, end, state in spans if state == TimelineState.DOWN]
    for one in alert.changes:
        if one.state == "down" and one.received_at < timeline.through:
            ended = bisect_right(outages, int(one.received_at), key=lambda outage: outage[1])
            shown_at = outages[ended][0] if ended < len(outages) else timeline.through
            if shown_at - one.received_at > usual_ms:
                changes.append(replace(one, received_at=Instant(shown_at)))
                continue
        changes.append(one)
    return replace(alert, changes=tuple(changes))


def _was_down(alert: MonitorReported, start: int, end: int) -> bool:
    at_start = [one for one in alert.changes if one.at <= start][-1:]
    return any(one.state == "down" for one in alert.changes if one in at_start or start < one.at < end)
