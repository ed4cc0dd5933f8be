"""The targets that history can be imported for."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from garant.client import ServiceClient
from garant.client.status.targets import GET_REMOVED_TARGETS, GET_TARGET, LIST_TARGETS
from shared.imports.outages.problems import Problem
from shared.targets.checks import TARGET
from shared.targets.names import TargetNames
from shared.web.refusals import ignore_refusal

_SHOWN_MOST = 100
"""The maximum number of characters of a target's name that a message shows."""


class KnownTargets:
    """Finds targets by what people type. `names` has the listed targets' names by id, and `aliases` what is
    tried next: their hosts, and the names of removed targets. `exists` checks whether an id belongs to a
    target that is no longer listed."""

    def __init__(
        self,
        names: Mapping[str, str],
        aliases: Mapping[str, str] | None = None,
        exists: Callable[[str], bool] = lambda _: False,
    ) -> None:
        self._names, self._aliases, self._exists = TargetNames(names), TargetNames(aliases or {}), exists

    def find(self, typed: str) -> str | None:
        """Returns the id of the target with this id, name or host, or None if none or several match."""
        if self._names.candidates(typed):
            return self._names.find(typed)
        return self._aliases.find(typed) or (typed if self._exists(typed) else None)

    def describe_unknown(self, typed: str, line: int = 0) -> Problem:
        """Explains why `find` returned None for `typed`. `line` is 0 for a name that is not in a table."""
        shown = " ".join(typed.split())[:_SHOWN_MOST]
        if several := self._names.candidates(typed) or self._aliases.candidates(typed):
            return Problem("several_targets", line, typed=shown, other=", ".join(several))
        near = self._names.nearest(typed)
        kind = f"{'near' if near else 'unknown'}_{'target' if line else 'name'}"
        return Problem(kind, line, typed=shown, other=near or "")


def read_known_targets(status: ServiceClient) -> KnownTargets:
    """The targets that the status service knows. Raises RequestRefused."""

    def exists(typed: str) -> bool:
        with ignore_refusal(404):
            return bool(re.fullmatch(TARGET, typed) and status.call(GET_TARGET, typed))
        return False

    listed = status.read_all(LIST_TARGETS)
    hosts = {one.target: one.host for one in listed if one.host}
    # A removed target keeps its history, so a file may name it. A target in use wins if both have one name.
    aliases = status.call(GET_REMOVED_TARGETS) | hosts
    return KnownTargets({one.target: one.name for one in listed}, aliases, exists)
