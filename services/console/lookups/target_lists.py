"""Joins billing's list of the targets that subscriptions depend on with the status service's list of the
targets that were ever reported.

Both lists are long and seldom change, so the console caches them and sends their versions with each request.
Billing then returns only the changes, and the status service returns its list only if it has changed.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

from garant.client.billing.overview import Dependents, Overview
from garant.client.status.targets import MeasuringProblems


@dataclass(frozen=True)
class TargetLists:
    """The cached lists of depended-on and reported targets. A version is "" until a service has sent one."""

    dependents: Mapping[str | None, Dependents] = field(default_factory=dict)
    dependents_version: str = ""
    reported: frozenset[str] = frozenset()
    reported_version: str = ""

    def renew(self, overview: Overview | None, measuring: MeasuringProblems | None) -> TargetLists:
        """Returns the lists, updated from billing's `overview` and the status service's `measuring`. Request
        both with the cached versions."""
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
        """Returns the subscriptions that cannot be measured, counted by target. Their target is in `problems`
        or was never reported, or they are cloud subscriptions without a target."""
        return [self.dependents[one] for one in {*self._unreported, *problems} if one in self.dependents]

    def sample_measuring(self, problems: Mapping[str, str]) -> dict[str, str]:
        """Returns `problems` (a status by target), plus one reported target without a problem, if any, as
        "measured". One is enough, because callers only need to know whether anything is measured."""
        measured = next((one for one in self.reported if one not in problems), None)
        return dict(problems) if measured is None else {**problems, measured: "measured"}

    @cached_property
    def _unreported(self) -> set[str | None]:
        return self.dependents.keys() - self.reported
