"""The rule for which targets an incident affects when it names components of the status page."""

from __future__ import annotations

from collections.abc import Collection, Iterable


def implied_targets(components: Iterable[Collection[str]], named: Collection[str]) -> set[str]:
    """Returns the targets that an incident affects indirectly. `components` has each affected component's
    targets. A component is skipped if any of its targets is in `named`, the incident's explicit targets."""
    return {target for targets in components if set(named).isdisjoint(targets) for target in targets}
