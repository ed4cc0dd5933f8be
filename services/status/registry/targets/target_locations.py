"""Tells apart the two kinds of probe location: those that publish to Kafka, and those that staff have
added."""

from __future__ import annotations

from garant.time import MINUTE
from services.status.page.history.projection import ProjectionState
from services.status.registry.targets.latest_results import LatestResults


def kafka_locations(state: ProjectionState, results: LatestResults) -> dict[str, int]:
    """Maps each location that publishes directly to Kafka to its latest probe time (ms). Locations that staff
    added are left out. After such a location is removed, its leftover results are ignored too."""
    return {
        name: slot
        for name, slot in results.locations.items()
        if name not in state.locations and slot > state.former_locations.get(name, 0) + MINUTE
    }
