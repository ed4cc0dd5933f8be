"""The rule for which targets an incident affects when it names components of the status page."""

from __future__ import annotations

from collections.abc import Collection, Iterable


def implied_targets(components: Iterable[Collection[str]], named: Collection[str]) -> set[str]:
    """Returns the targets that an incident affects through its components, each given as a collection of
    targets. All targets of a component are returned, unless the incident has `named` one of them itself."""
    return {target for targets in components if set(named).isdisjoint(targets) for target in targets}
