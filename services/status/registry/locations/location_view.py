"""Describes remote locations (agents and third-party monitors that report over HTTPS) for staff."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from msgspec.structs import replace

from garant.client.status.locations import RemoteLocation, RemoteLocationDetails
from garant.events import LocationConfigured, LocationHeard, MonitorReported, TargetConfigured
from garant.time import MINUTE
from services.status.page.history.projection import PageProjection
from services.status.page.history.target_history import TargetHistory
from services.status.registry.locations.suggestions import suggest_corrections
from shared.locations.formats import FORMATS
from shared.locations.heard import HeardLocations
from shared.locations.monitors import (
    explain_silence,
    find_latest_alerts,
    has_expired,
    is_down,
    match_names,
    remove_test_prefix,
    without_monitors,
)

AGENT_SILENT_MS = 5 * MINUTE
_PROBLEM_KEPT_MS = 15 * MINUTE
"""An error in a location's HTTP request stays visible at least this long. A later good report does not prove
that the error is fixed, because that report may be about something else that the monitor watches."""


class LocationViews:
    """Builds API responses about remote locations. Use it only in the projection's thread. Times are ms."""

    def __init__(self, projection: PageProjection, heard: HeardLocations) -> None:
        self._projection, self.heard = projection, heard

    @property
    def unreadable(self) -> str:
        """The reason why the locations' reports cannot be read, or "" if they can."""
        return self.heard.problem or ("" if self.heard.is_read else "the topic is still being read")

    def targets_of(self, name: str) -> dict[str, TargetConfigured]:
        configured = self._projection.state.configured
        return {target: one.event for target, one in configured.items() if name in one.event.locations}

    def steady_voters(self, target: TargetConfigured) -> list[str]:
        """The locations that have a say while the target is up. Some monitors count only during outages."""
        added = self._projection.state.locations
        agents = without_monitors(added, target.locations)
        return [one for one in target.locations if not agents or one in agents or added[one].silent_after_s]

    def _list_untested(self, location: LocationConfigured, targets: dict[str, TargetConfigured]) -> list[str]:
        if not location.monitor or self.unreadable:
            return []
        tested = find_latest_alerts(self.heard.alerts(location).values(), location, targets)
        return sorted(targets.keys() - {*tested, *location.dismissed})

    def describe(self, location: LocationConfigured, now: int) -> RemoteLocation:
        """The location's summary for lists. It is "silent" while reports cannot be read from Kafka."""
        heard = self.heard.last_call(location) or LocationHeard(location.location)
        targets, refused_at = self.targets_of(location.location), heard.problem_at or 0
        if (heard.reported_at or 0) > refused_at and now - refused_at > _PROBLEM_KEPT_MS:
            heard = replace(heard, problem=None, problem_at=None)
        # This service may learn of a call up to a minute after the receiver.
        is_overdue = explain_silence(location, heard, now - MINUTE) or (
            not location.monitor and now - (heard.at or 0) > AGENT_SILENT_MS
        )
        state = "new" if heard.at is None else "silent" if is_overdue else "reporting"
        unknown = self.unreadable and f"Its calls cannot be read from Kafka: {self.unreadable}"
        fields = {
            "location": location.location,
            "monitor": location.monitor,
            "trusted": location.trusted,
            "silent_after_minutes": location.silent_after_s and location.silent_after_s // 60,
            "repeats_every_minutes": location.repeats_every_s and location.repeats_every_s // 60,
            "state": "silent" if unknown else state,
            "heard_at": heard.at,
            "reported_at": heard.reported_at,
            "problem": unknown or heard.problem,
            "problem_at": now if unknown else heard.problem_at,
            "targets": sorted(targets),
            "untested_targets": self._list_untested(location, targets),
            "author": location.author,
            "added_at": location.added_at,
        }
        return RemoteLocation.model_validate(fields)

    def describe_fully(self, location: LocationConfigured, now: int) -> RemoteLocationDetails:
        """The location's summary, its monitor's checks, and suggestions for correcting the downtime."""
        alerts, targets = self.heard.alerts(location).values(), self.targets_of(location.location)
        matched = match_names({one.name for one in alerts}, location, targets)
        originals = match_names({remove_test_prefix(one.name) for one in alerts}, location, targets)
        passed_tests = {one.name for one in alerts if remove_test_prefix(one.name) in originals} - {*matched}
        by_name, by_target = defaultdict(list), defaultdict(list)
        for alert in sorted(alerts, key=lambda one: -one.changes[-1].received_at):
            if alert.name in passed_tests and not is_down(alert, location):
                continue  # a finished test needs no target
            by_name[alert.name].append(alert)
            if alert.name in matched:
                by_target[matched[alert.name]].append(alert)
        histories = self._projection.state.targets
        suggestions = [
            {**span._asdict(), "location": location.location, "target": target}
            for target, own in by_target.items()
            for span in suggest_corrections(
                location, own, targets[target], histories.get(target, TargetHistory()), now
            )
        ]
        names = [_describe_name(location, own, matched.get(name), now) for name, own in by_name.items()]
        details = {
            "names": [one | {"is_passed_test": one["name"] in passed_tests} for one in names],
            "suggestions": sorted(suggestions, key=lambda one: -one["ends_at"]),
            "how_to_test": FORMATS[location.monitor].how_to_test if location.monitor in FORMATS else None,
        }
        return RemoteLocationDetails.model_validate(self.describe(location, now).model_dump() | details)


def _describe_name(
    location: LocationConfigured, alerts: list[MonitorReported], target: str | None, now: int
) -> dict[str, Any]:
    """Describes one check of a third-party monitor, under the monitor's name for it. The check is down while
    any of its `alerts` is down. `alerts` must be sorted newest first."""
    name, last = alerts[0].name, [one.changes[-1] for one in alerts]
    outages = [one for one in alerts if is_down(one, location)]
    ends = (one.at if one.state == "up" else location.cleared.get(name, 0) for one in last)
    state, since = ("down", min(one.changes[-1].at for one in outages)) if outages else ("up", max(ends))
    return {
        "name": name,
        "target": target,
        "state": state,
        "since": since,
        "received_at": alerts[0].repeated_at or last[0].received_at,
        "has_expired": bool(outages) and all(has_expired(one, location, now) for one in outages),
    }
