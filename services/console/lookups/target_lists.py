"""Joins the targets that subscriptions depend on, which billing knows, with those that were ever reported,
which the status service knows.

Both lists are long and seldom change. So the console keeps them, and each request names the version that it
has: billing sends what has changed since, and the status service its list only if that is out of date.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

from garant.client.billing.overview import Dependents, Overview
from garant.client.status.targets import MeasuringProblems


@dataclass(frozen=True)
class TargetLists:
    """The two lists with their versions. A version is "" until a service has named one."""

    dependents: Mapping[str | None, Dependents] = field(default_factory=dict)
    dependents_version: str = ""
    reported: frozenset[str] = frozenset()
    reported_version: str = ""

    def renew(self, overview: Overview | None, measuring: MeasuringProblems | None) -> TargetLists:
        """The lists after the answers to requests that named these versions. An older billing has no
        versions, and always sends its list."""
        lists = self
        if overview and (overview.targets or not overview.only_changed_targets):
            dependents = dict(self.dependents) if overview.only_changed_targets else {}
            for one in overview.targets:
                dependents[one.target] = one
                if not one.subscriptions:
                    del dependents[one.target]
            lists = replace(lists, dependents=dependents, dependents_version=overview.targets_version or "")
        if measuring and measuring.reported_version != self.reported_version:
            reported = frozenset(measuring.reported)
            lists = replace(lists, reported=reported, reported_version=measuring.reported_version)
        return lists

    def list_unmeasured(self, problems: Mapping[str, str]) -> list[Dependents]:
        """The dependents of the targets in `problems`, of those that were never reported, and of none."""
        return [self.dependents[one] for one in {*self._unreported, *problems} if one in self.dependents]

    def sample_measuring(self, problems: Mapping[str, str]) -> dict[str, str]:
        """`problems`, and one target that stands for all that are measured, if there is any."""
        measured = next((one for one in self.reported if one not in problems), None)
        return dict(problems) if measured is None else {**problems, measured: "measured"}

    @cached_property
    def _unreported(self) -> set[str | None]:
        return self.dependents.keys() - self.reported
