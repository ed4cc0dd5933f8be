"""Lists the measured outages of an incident, and others around that time."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from garant.client.status.incidents import IncidentOutage
from garant.time import DAY
from services.audit.figures.present_timelines import lasting_until
from services.sla.projections.measures.timeline import TimelineState, spans_between
from services.status.page.content.model import Incident
from services.status.page.history.projection import PageProjection
from services.status.page.history.target_name import name_of_target
from services.status.page.incidents.customers import incident_targets
from services.status.page.incidents.outage_rule import NEAR_MS, belongs_to
from services.status.registry.targets.target_view import TargetViews

_NEARBY_MS = DAY
"""Outages within this time of an incident are offered to staff, who can add them to it."""


def find_outages(
    projection: PageProjection,
    views: TargetViews,
    incident: Incident,
    now: int,
    among: Collection[str],
    others: Iterable[Incident] = (),
) -> Iterator[IncidentOutage]:
    """Yields the outages within a day of the incident, and marks those that belong to the incident. Only the
    targets in `among` are searched. Call this in the projection's thread.

    An outage that ended before the incident was opened is not marked if it belongs to an earlier incident in
    `others`. Otherwise both incidents would show its cost.
    """
    earlier = [
        (one, incident_targets(projection.config, one))
        for one in others
        if one.opened_at < incident.opened_at and (one.resolved_at or now) > incident.opened_at - _NEARBY_MS
    ]
    state, targets = projection.state, incident_targets(projection.config, incident)
    times = [
        incident.opened_at,
        incident.resolved_at or now,
        *(one.starts_at for one in incident.outage_choices),
    ]
    start, end = min(times) - _NEARBY_MS, min(max(times) + _NEARBY_MS, now)
    for target in state.targets.keys() & among:
        timeline = state.targets[target].timeline
        spans = spans_between(lasting_until(timeline, now), start, end, lambda _: 0)
        if all(span[2] is not TimelineState.DOWN for span in spans):
            continue  # most targets were up, and their history takes a while to compute
        exclusions = [one for one in timeline.exclusions.values() if one.withdrawn_at is None]
        for outage in views.history(target, now).outages:
            if outage.starts_at < end and start < (until := outage.ends_at or now):
                is_taken = any(belongs_to(*one, outage) for one in earlier)
                yield IncidentOutage.model_validate(
                    {
                        "target": target,
                        "name": name_of_target(state, target) or target,
                        "starts_at": outage.starts_at,
                        "ends_at": outage.ends_at,
                        "down_ms": outage.down_ms,
                        "gap_ms": outage.gap_ms,
                        "maintenance": outage.maintenance,
                        "is_included": belongs_to(incident, targets, outage, 0 if is_taken else NEAR_MS),
                        "has_exclusion": any(
                            one.starts_at < until and outage.starts_at < one.ends_at for one in exclusions
                        ),
                    }
                )
