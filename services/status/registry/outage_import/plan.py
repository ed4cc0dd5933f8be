"""Plans the import of a former monitor's history, as an ordered list of corrections to publish.

Time that Garant measured or a person corrected is kept, and history that is already imported is skipped. An
import can therefore be repeated or resumed. Instants are in ms, and spans are half-open.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from msgspec.structs import replace

from garant.time import DAY, HOUR
from services.audit.figures.present_timelines import REPORT_OVERDUE_MS
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import NEVER, Timeline, TimelineState, spans_between
from shared import calendar
from shared.imports.outages.run_import import ImportPlan, KeptSpan, TargetPlan
from shared.imports.outages.spans import ObservedSpan
from shared.terms.versions import TermsVersions

CorrectionKey = tuple[str, int, int, int]
"""Identifies a correction by its target, start, end, and the time at which it was made."""
_LONG_MS = 3 * DAY
_STATES = {TimelineState.UP: "up", TimelineState.DOWN: "down"}


def plan_import(
    spans: Iterable[ObservedSpan],
    timelines: Mapping[str, Timeline],
    terms: TermsVersions,
    imported: Collection[CorrectionKey],
    now: int,
) -> ImportPlan:
    """Plans the import of `spans`, which must not overlap within a target. `imported` identifies the
    corrections in `timelines` that came from earlier imports. No other correction may be replaced."""
    by_target: dict[str, list[ObservedSpan]] = defaultdict(list)
    for span in sorted(spans, key=lambda each: (each.target, each.starts_at)):
        if span.state != "unmeasured" and span.starts_at < span.ends_at:
            _append(by_target[span.target], span)
    targets, ups, downs = [], list[ObservedSpan](), list[ObservedSpan]()
    for target, wanted in by_target.items():
        timeline = timelines.get(target) or Timeline()
        by_people = merge_overlaps(
            (each.starts_at, each.ends_at)
            for each in timeline.corrections
            if (target, each.starts_at, each.ends_at, each.at) not in imported
        )
        targets.append(_plan_target(wanted, timeline, terms, by_people, now, ups, downs))
    # Publish all observed time as up before the first outage. Otherwise an outage could be all that is known
    # of an unmeasured month, which would mean 0 % uptime and a credit for everybody.
    return ImportPlan(targets, [*ups, *_in_safe_order(downs, terms.zone)])


def _plan_target(
    wanted: Sequence[ObservedSpan],
    timeline: Timeline,
    terms: TermsVersions,
    by_people: Sequence[tuple[int, int]],
    now: int,
    ups: list[ObservedSpan],
    downs: list[ObservedSpan],
) -> TargetPlan:
    """Summarises the import of one target. Appends its "up" corrections to `ups`, its outages to `downs`."""

    def bridge_ms(instant: int) -> int:
        return terms.bridge_hours(calendar.local_date(instant, terms.zone)) * HOUR

    start, end = wanted[0].starts_at, wanted[-1].ends_at
    reported = spans_between(replace(timeline, corrections=[]), start, end, bridge_ms)
    measured = [(begins, ends) for begins, ends, state in reported if state in _STATES]
    if timeline.observed_until > now - REPORT_OVERDUE_MS and timeline.states[-1] != "unmeasured":
        measured.append((timeline.observed_until, NEVER))  # the next probe report will cover this time
        timeline = replace(timeline, through=max(timeline.through, end))
    present = spans_between(timeline, start, end, bridge_ms)
    edges = sorted({int(edge) for each in (*present, *measured, *by_people) for edge in (each[0], each[1])})
    kept: list[KeptSpan] = []
    new_ms = replaced_ms = 0
    for piece in _cut(wanted, edges):
        at, length = piece.starts_at, piece.ends_at - piece.starts_at
        state = _STATES.get(present[bisect_right(present, at, key=lambda each: each[0]) - 1][2])
        is_corrected = _covers(by_people, at)
        if is_corrected or _covers(measured, at):
            differs_ms = 0 if state == piece.state else length
            _keep(kept, KeptSpan(at, piece.ends_at, "corrected" if is_corrected else "measured", differs_ms))
        elif state != piece.state:
            new_ms += length
            replaced_ms += length if state else 0
            if state != "up":
                _append(ups, replace(piece, state="up", reason=""))
            if piece.state == "down":
                _append(downs, piece)
    outages = [each.ends_at - each.starts_at for each in wanted if each.state == "down"]
    long = [each for each in wanted if each.state == "down" and each.ends_at - each.starts_at > _LONG_MS]
    return TargetPlan(wanted[0].target, len(outages), sum(outages), new_ms, replaced_ms, kept, long)


def _in_safe_order(outages: Iterable[ObservedSpan], zone: str) -> list[ObservedSpan]:
    """Orders outages so that an interrupted import avoids granting credits that are taken back later.

    Overlapping outages of several targets form a group, because a subscription with all those targets sees
    one outage. Within a group the earliest outage comes first, because its start is part of the credit's id.
    Within a month the longest group comes first. A half-imported group may still be too short for an outage
    credit, and then counts towards the month's credit. So the order cannot prevent every reversal.
    """
    groups: list[tuple[int, int, list[ObservedSpan]]] = []
    for outage in sorted(outages, key=lambda each: (each.starts_at, -each.ends_at, each.target)):
        start, end, members = outage.starts_at, outage.ends_at, list[ObservedSpan]()
        if groups and outage.starts_at <= groups[-1][1]:
            start, end, members = groups.pop()
        members.append(outage)
        groups.append((start, max(end, outage.ends_at), members))
    groups.sort(key=lambda each: (calendar.month_of(calendar.local_date(each[0], zone)), each[0] - each[1]))
    return [outage for _, _, members in groups for outage in members]


def _cut(spans: Iterable[ObservedSpan], edges: Sequence[int]) -> Iterator[ObservedSpan]:
    for span in spans:
        inside = edges[bisect_right(edges, span.starts_at) : bisect_right(edges, span.ends_at - 1)]
        for begins, ends in pairwise((span.starts_at, *inside, span.ends_at)):
            yield replace(span, starts_at=begins, ends_at=ends)


def _covers(spans: Sequence[tuple[int, int]], instant: int) -> bool:
    index = bisect_right(spans, (instant, NEVER)) - 1
    return index >= 0 and instant < spans[index][1]


def _append(spans: list[ObservedSpan], span: ObservedSpan) -> None:
    """Appends `span`, or merges it into the last span if they adjoin and have the same target and state."""
    last = spans[-1] if spans else None
    if last and (last.target, last.ends_at, last.state) == (span.target, span.starts_at, span.state):
        spans[-1] = replace(last, ends_at=span.ends_at, reason=last.reason or span.reason)
    else:
        spans.append(span)


def _keep(kept: list[KeptSpan], span: KeptSpan) -> None:
    if kept and (kept[-1].ends_at, kept[-1].because) == (span.starts_at, span.because):
        kept[-1] = replace(kept[-1], ends_at=span.ends_at, differs_ms=kept[-1].differs_ms + span.differs_ms)
    else:
        kept.append(span)
