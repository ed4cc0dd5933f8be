"""The rule for which targets an incident affects when it names components of the status page."""

from __future__ import annotations

from collections.abc import Collection, Iterable


def implied_targets(components: Iterable[Collection[str]], named: Collection[str]) -> set[str]:
    """Returns the targets that an incident affects without naming them. `components` has the targets of each
    of its components. A component counts with all its targets, unless one of them is `named`."""
    return {target for targets in components if set(named).isdisjoint(targets) for target in targets}
