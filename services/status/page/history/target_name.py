"""Looks up a target's display name, even if the target was removed."""

from __future__ import annotations

from services.status.page.history.projection import ProjectionState


def name_of_target(state: ProjectionState, target: str) -> str:
    """Returns the target's display name, or "" if it has none. It is safe to call from any thread."""
    declared, configured = state.declared.get(target), state.configured.get(target)
    settings = configured.event if configured else declared
    return (settings.name if settings else state.former_names.get(target, "")).strip()
