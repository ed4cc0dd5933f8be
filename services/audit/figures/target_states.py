"""Finds whether each target of a subscription currently counts as up, down or unmeasured."""

from __future__ import annotations

from garant.events import State
from services.sla.projections.measures.availability import SubscriptionView, target_periods
from services.sla.projections.measures.timeline import TimelineState, spans_between

_STATES: dict[TimelineState, State] = {TimelineState.UP: "up", TimelineState.DOWN: "down"}


def present_states(view: SubscriptionView, start: int, end: int, now: int) -> dict[str, State]:
    """Returns each target's state just before `now`, or {} if that instant is outside [start, end)."""
    if not start < now <= end:
        return {}
    return {
        name: _STATES.get(state, "unmeasured")
        for *_, names in target_periods(view, now - 1, now)
        for name in names
        for *_, state in spans_between(view.timeline(name), now - 1, now, view.bridge_ms)
    }
