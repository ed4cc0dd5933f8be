"""What staff call a target."""

from __future__ import annotations

from services.status.history.projection import ProjectionState


def name_of_target(state: ProjectionState, target: str) -> str:
    """Empty where it has no name. It may be called from any thread."""
    declared, configured = state.declared.get(target), state.configured.get(target)
    return (configured.event.name if configured else declared.name if declared else "").strip()
