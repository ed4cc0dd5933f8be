"""Works out what an incident or maintenance concerns. A scope only grows: the page's configuration is
consulted once for each component or target, so that later changes to the page leave the post as it was."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from services.status.page.content.config import PageConfig
from services.status.page.content.model import Incident, PostedComponent, Scope


def complete_incident(config: PageConfig, incident: Incident) -> Scope:
    """Returns the incident's scope, plus the components of `config` that it names and has not kept yet."""
    scope = incident.scope
    if not (missing := set(incident.all_components) - scope.components.keys()):
        return scope
    added = {one.id: PostedComponent(one.name, one.targets) for one in config.components if one.id in missing}
    return replace(scope, components={**scope.components, **added})


def complete_maintenance(config: PageConfig, scope: Scope, targets: Iterable[str]) -> Scope:
    """Returns `scope` plus the `targets` that it lacks, each under the components that show it in `config`.
    A target that no component shows is added as hidden."""
    if not (missing := set(targets) - scope.targets):
        return scope
    components = dict(scope.components)
    for one in config.components:
        if added := tuple(target for target in one.targets if target in missing):
            known = components.get(one.id, PostedComponent(one.name, ()))
            components[one.id] = replace(known, targets=known.targets + added)
    scope = replace(scope, components=components)
    return replace(scope, hidden=(*scope.hidden, *sorted(missing - scope.targets)))


def note_removals(scope: Scope, targets: Iterable[str], removed: Mapping[str, int], since: int) -> Scope:
    """Notes which of `targets` and the scope's own were `removed` at `since` or later (ms)."""
    late = {one: removed[one] for one in scope.targets.union(targets) if removed.get(one, -1) >= since}
    return replace(scope, removed={**late, **scope.removed})
