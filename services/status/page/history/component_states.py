"""The status of a component at each instant, and the changes and outages that follow from it.

A component is down if any of its targets is down, else unmeasured if any target is not known to be up, else
up. Credits follow the same rule, except that the page also shows downtime during excluded maintenance.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from hashlib import sha256

from garant.client.status.targets import UptimeStatus
from services.audit.figures.measured_outages import MeasuredOutage, combine_outages
from services.sla.projections.measures.availability import (
    Availability,
    Span,
    SubscriptionView,
    availability_between,
)
from services.sla.projections.measures.credit_amounts import clip
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import NEVER
from services.status.page.content.model import SHORT_GAP_MS, ComponentOutage, FailureCause, StatusChange
from services.status.page.history.target_history import (
    CorrectionIndex,
    TargetHistory,
    causes_between,
    index_staff_corrections,
    is_imported,
    shown_causes,
    state_index,
)

StatusSpan = tuple[int, int, UptimeStatus]
"""The start and end (ms, half-open) of a component's status. Adjacent spans have different statuses."""

_STATUS = {
    Availability.UP: UptimeStatus.UP,
    Availability.UNMEASURED: UptimeStatus.UNMEASURED,
    Availability.NO_DATA: UptimeStatus.UNMEASURED,
    Availability.NO_DATA_SINCE_DOWN: UptimeStatus.UNMEASURED,
    Availability.DOWN: UptimeStatus.DOWN,
}


def public_id(*parts: object) -> str:
    """An id hashed from `parts`, so it is stable and does not reveal them."""
    return sha256("\0".join(map(str, parts)).encode()).hexdigest()[:20]


def statuses_between(view: SubscriptionView, start: int, end: int) -> list[StatusSpan]:
    """A component's statuses from `start` to `end`. The status is "silent" until the first data arrives.
    Remove maintenance from the timelines in `view` first, or else it would hide downtime from the page."""
    spans: list[StatusSpan] = []
    for begins, ends, availability in availability_between(view, start, end):
        status = _STATUS[availability]
        if not spans and availability is Availability.NO_DATA:
            status = UptimeStatus.SILENT
        if spans and spans[-1][2] is status:
            begins = spans.pop()[0]
        spans.append((begins, ends, status))
    return spans


def without_short_gaps(spans: Sequence[StatusSpan], targets: Sequence[TargetHistory]) -> list[StatusSpan]:
    """Merges each short gap in monitoring into the preceding status, for the page's list of changes. A gap
    that staff have corrected is kept. Figures still count the gap."""
    kept: list[StatusSpan] = []
    corrections = index_staff_corrections(targets)
    for begins, ends, status in spans:
        is_short_gap = (
            status is UptimeStatus.UNMEASURED
            and ends - begins <= SHORT_GAP_MS
            and ends < spans[-1][1]
            and not any(corrections.between(begins, ends))
        )
        if kept and (is_short_gap or kept[-1][2] is status):
            kept[-1] = kept[-1][0], ends, kept[-1][2]
        else:
            kept.append((begins, ends, status))
    return kept


def status_changes(
    component: str,
    spans: Sequence[StatusSpan],
    since: int,
    targets: Sequence[TargetHistory],
    outages: Sequence[MeasuredOutage],
) -> list[StatusChange]:
    """Returns the component's changes of status from `since` on, oldest first. Before the first of the
    `spans`, the status is taken to be "silent". `outages` are those of the `targets`."""
    by_age = sorted(index_staff_corrections(targets).all, key=lambda one: one.at)
    corrected_at = {int(edge): int(one.at) for one in by_age for edge in (one.starts_at, one.ends_at)}
    imports = [(target, CorrectionIndex(target.imported)) for target in targets if target.imported]

    def make_change(at: int, status: UptimeStatus, before: UptimeStatus, planned: bool) -> StatusChange:
        confirmed_at, causes = corrected_at.get(at, 0), set[FailureCause]()
        for target in targets:
            if (index := state_index(target, at)) is not None:
                confirmed_at = max(confirmed_at, target.confirmed_at[index])
                causes.update(target.causes[index])
        return StatusChange(
            public_id(component, at, status),
            component,
            at,
            status,
            before,
            confirmed_at or at,
            shown_causes(causes) if status is UptimeStatus.DOWN else (),
            at in corrected_at,
            at not in corrected_at and any(is_imported(target, at, own) for target, own in imports),
            planned,
        )

    starts = list(_mark_planned(spans, outages))
    return [
        make_change(at, status, starts[index - 1][1] if index else UptimeStatus.SILENT, planned)
        for index, (at, status, planned) in enumerate(starts)
        if at >= since and status is not UptimeStatus.SILENT
    ]


def _mark_planned(
    spans: Sequence[StatusSpan], outages: Sequence[MeasuredOutage]
) -> Iterator[tuple[int, UptimeStatus, bool]]:
    """Yields the start, status and `StatusChange.planned` of each span. Planned downtime is split where
    it overruns or another target has an outage, because subscribers must hear of that outage."""
    unplanned = merge_overlaps(
        (one.unplanned_from, one.ends_at or NEVER) for one in outages if one.maintenance != "within"
    )
    edges = [at for span in unplanned for at in span]
    any_planned, planned = any(one.maintenance for one in outages), False
    for begins, ends, status in spans:
        if status is UptimeStatus.DOWN and any_planned:
            first = bisect_right(edges, begins)
            for passed, at in enumerate([begins, *edges[first : bisect_left(edges, ends)]], first):
                planned = passed % 2 == 0  # after an even number of edges, no unplanned outage is going on
                yield at, status, planned
        else:
            yield begins, status, planned
            planned &= status is not UptimeStatus.UP


def component_outages(
    component: str, spans: list[Span], targets: Sequence[TargetHistory], outages: Sequence[MeasuredOutage]
) -> list[ComponentOutage]:
    """The component's outages, the oldest first, from its targets' `outages` and its availability `spans`. An
    outage that has just been reported has length zero, until the figures reach its start."""
    corrections = index_staff_corrections(targets)
    imports = CorrectionIndex(one for target in targets for one in target.imported)
    counted = [span[:2] for span in spans if span[2] is Availability.DOWN]
    unreported = [span[:2] for span in spans if span[2] is Availability.NO_DATA_SINCE_DOWN]
    for at in (one.starts_at for one in outages if one.ends_at is None):
        counted += [(at, at)] if clip(unreported, at, at + 1) else []

    def make_outage(outage: MeasuredOutage) -> ComponentOutage:
        start, end = outage.starts_at, outage.down_spans[-1][1]
        causes = {cause for each in targets for cause in causes_between(each, start, max(end - 1, start))}
        return ComponentOutage(
            public_id(component, "outage", start),
            component,
            start,
            outage.ends_at,
            outage.down_ms,
            shown_causes(causes),
            any(corrections.between(start - 1, end + 1)),
            any(imports.between(start, end)),
            gap_ms=outage.gap_ms,
            maintenance=outage.maintenance,
        )

    return [make_outage(one) for one in combine_outages(outages, sorted(counted))]
