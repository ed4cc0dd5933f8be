"""Finds the downtime whose only evidence is an untrusted monitor or an expired report. Times are in ms."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from garant.time import HOUR
from services.audit.figures.present_timelines import lasting_until
from services.audit.figures.reported_spans import ReportedSpan
from services.status.page.history.projection import ProjectionState
from shared.calendar import local_date

LoneVotes = Mapping[tuple[str, int], tuple[int, Collection[str]]]
"""The outages that agents saw at first, but that later only monitors reported. Maps (target, start of the
outage) to (when an agent last saw the outage, the monitors that still reported it)."""
Expired = Collection[tuple[str, int, str]]
"""Outages that a monitor stopped reporting without saying that they were over: (target, start, monitor)."""


def find_reported_spans(
    state: ProjectionState, lone: LoneVotes, now: int = 0, expired: Expired = ()
) -> list[ReportedSpan]:
    """Returns the downtime whose only evidence is an untrusted monitor or an expired report, in time order
    for each target. Corrected time is included. If `now` is given, an ongoing outage lasts until then, as in
    the figures of an open period."""
    concerned = {target for target, _ in lone}
    spans: list[ReportedSpan] = []
    for target, history in state.targets.items():
        for span in (
            _walk(state, target, lone, now, expired) if history.monitors or target in concerned else ()
        ):
            if spans and (spans[-1].target, spans[-1].ends_at) == (target, span.starts_at):
                before = spans.pop()
                span = before._replace(ends_at=span.ends_at, monitors={*before.monitors, *span.monitors})
            spans.append(span)
    return spans


def _walk(
    state: ProjectionState, target: str, lone: LoneVotes, now: int, expired: Expired
) -> Iterator[ReportedSpan]:
    history, terms = state.targets[target], state.terms
    line, last = history.timeline, None  # `last` is the latest downtime, or None once the target is up
    ends = [*line.changed_at, lasting_until(line, now).observed_until][1:]
    monitors: Collection[str] = ()
    has_expired = False
    for at, end, seen, causes in zip(line.changed_at, ends, line.states, history.causes, strict=True):
        if seen != "down":
            last = None if seen == "up" else last
            if last and has_expired and at < end:
                last = last._replace(starts_at=at, ends_at=end)
                yield last
            continue
        # A change without any votes continues the outage that unmeasured time has interrupted.
        first = monitors if last and not causes else history.monitors.get(at)
        since, monitors = (at, first) if first else lone.get((target, at), (at, ()))
        has_expired = any((target, at, monitor) in expired for monitor in monitors)
        is_doubtful = has_expired or state.trusted.isdisjoint(monitors)
        span = ReportedSpan(target, since, end, monitors if is_doubtful else ())
        # Short unmeasured time counts as down only because of the downtime on both of its sides.
        if last and (beside := last.monitors or (span.monitors if since == at else ())):
            bridge_ms = terms.bridge_hours(local_date(last.ends_at, terms.zone)) * HOUR
            if 0 < at - last.ends_at <= bridge_ms:
                yield ReportedSpan(target, last.ends_at, at, beside)
        if span.monitors and since < end:
            yield span
        last = span
