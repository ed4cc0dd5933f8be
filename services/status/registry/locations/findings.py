"""Finds operational problems ("conditions") of the locations that report over HTTPS."""

from __future__ import annotations

from collections.abc import Iterator

from garant.client.conditions import ActiveCondition, ConditionCase
from garant.events import TargetConfigured
from garant.time import MINUTE, SECOND
from services.status.page.history.projection import ProjectionState
from services.status.registry.locations.location_view import AGENT_SILENT_MS, LocationViews
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.target_locations import kafka_locations
from shared.conditions.declarations import Finding, group_findings, read_declarations

_SETUP_MS = 15 * MINUTE
"""How long staff have to install a new location before its silence is reported."""
_MOST_VALUE = 2**32
"""The cap on the number that an agent sends with a problem. A larger one cannot be formatted as a time."""


def find_in_locations(
    state: ProjectionState, views: LocationViews, results: LatestResults, now: int
) -> Iterator[Finding]:
    """Yields the locations' problems, such as silence, refused calls, or a suggested correction that awaits
    staff. It must run in the projection's thread."""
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
            unmeasured = [each.name for each in views.targets_of(name).values() if not is_measured(each)]
            condition = "last_location_not_calling" if unmeasured else "location_not_calling"
            yield (
                condition,
                ConditionCase(subject=name, value=len(unmeasured), detail=", ".join(unmeasured[:10])),
            )
        if one.problem:  # Leave out the problem's text: no public process may put text into an alert.
            yield "location_call_wrong", ConditionCase(subject=name)
        unmatched = (each for each in one.names if not (each.target or each.is_passed_test))
        if count := sum(each.state == "down" for each in unmatched):
            yield "outage_without_target", ConditionCase(subject=name, value=count)
        if count := len(one.suggestions):
            yield "correction_suggested", ConditionCase(subject=name, value=count, stage=count)
        if one.untested_targets and one.state != "new":
            yield "targets_untested", ConditionCase(subject=name, value=len(one.untested_targets))


def list_agents_conditions(state: ProjectionState, views: LocationViews, now: int) -> list[ActiveCondition]:
    """The operational problems that agents have sent in. Agents behind firewalls cannot be polled for them.
    An agent can only report predefined problems, and only about itself or its own targets."""
    kinds, found = read_declarations("services.probe"), list[Finding]()
    for name, location in state.locations.items():
        heard = views.heard.last_call(location)
        if heard is None or not heard.conditions or now - (heard.at or 0) > AGENT_SILENT_MS:
            continue
        targets = views.targets_of(name)
        for one in heard.conditions:
            if one.name in kinds and (one.subject in targets or not one.subject):
                value, where = min(max(one.value, 0), _MOST_VALUE), f"at the location {name}"
                case = ConditionCase(subject=one.subject or name, value=value, stage=one.stage, detail=where)
                found.append((one.name, case))
    return group_findings(kinds, found)
