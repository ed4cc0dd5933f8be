"""Finds the conditions of the locations that report over HTTPS."""

from __future__ import annotations

from collections.abc import Iterator

from garant.client.conditions import ConditionCase
from garant.events import TargetConfigured
from garant.time import MINUTE, SECOND
from services.status.history.projection import ProjectionState
from services.status.locations.location_view import AGENT_SILENT_MS, LocationViews
from services.status.targets.latest_results import LatestResults
from services.status.targets.target_locations import kafka_locations
from shared.conditions.declarations import Finding

_SETUP_MS = 15 * MINUTE
"""How long staff may take to install a location."""


def find_in_locations(
    state: ProjectionState, views: LocationViews, results: LatestResults, now: int
) -> Iterator[Finding]:
    """Finds locations that are silent or refused, and reports that wait for staff. It must run in the
    projection's thread."""
    if state.locations and views.unreadable:
        yield "locations_unreadable", ConditionCase(detail=views.unreadable)
        return
    shown = {name: views.describe_fully(one, now) for name, one in state.locations.items()}
    heard_at = kafka_locations(state, results) | {
        name: now for name in shown if shown[name].state == "reporting"
    }

    def is_measured(target: TargetConfigured) -> bool:
        since = now - AGENT_SILENT_MS - target.interval_s * SECOND
        return any(heard_at.get(one, 0) > since for one in views.steady_voters(target))

    for name, one in shown.items():
        is_overdue = one.state == "new" and one.targets and now - state.locations[name].added_at > _SETUP_MS
        if one.state == "silent" or is_overdue:
            unmeasured = sum(not is_measured(target) for target in views.targets_of(name).values())
            condition = "last_location_not_calling" if unmeasured else "location_not_calling"
            yield condition, ConditionCase(subject=name, value=unmeasured)
        if one.problem:
            yield "location_call_wrong", ConditionCase(subject=name, detail=one.problem)
        if count := sum(each.state == "down" and not each.target for each in one.names):
            yield "outage_without_target", ConditionCase(subject=name, value=count)
        if count := len(one.suggestions):
            yield "correction_suggested", ConditionCase(subject=name, value=count, stage=count)
