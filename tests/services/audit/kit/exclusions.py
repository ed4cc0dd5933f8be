"""Exclusions for a story."""

from garant import events
from tests.services.sla.kit.story import instant

CAUSE = "Power cut at <our> provider"


def excluded(start, end, *subscriptions, id="X-1", target="app", cause=CAUSE):
    times = instant(start), instant(end)
    return events.DowntimeExcluded(id, target, *times, cause, "olga", times[0], subscriptions or None)


def withdrawn(at, id="X-1", target="app"):
    return events.ExclusionWithdrawn(id, target, "olga", instant(at))
