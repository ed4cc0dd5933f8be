"""Reads the files `conditions.toml`, in which services declare their conditions."""

from __future__ import annotations

import tomllib
from collections.abc import Iterable, Mapping
from functools import cache
from importlib.resources import files
from typing import Literal

from pydantic import BaseModel

from garant.client.answer import ConfigDict
from garant.client.conditions import ActiveCondition, ConditionCase, ConditionKind

Finding = tuple[str, ConditionCase]
"""The name of a condition, and one of its cases."""


class MetricLimit(BaseModel, extra="forbid"):
    """The limits on a metric, beyond which a condition holds. Each further limit is a further stage."""

    metric: str
    labels: dict[str, str] = {}
    """Only series with these labels count."""
    unless: dict[str, str] = {}
    """Series with one of these labels do not count."""
    each: str = ""
    """The label that names the subject of a case. Every series also has the label `service`."""
    measure: Literal["value", "seconds since", "seconds left", "seconds since growth"] = "value"
    above: list[float] = []
    below: list[float] = []

    def count_passed(self, measured: float) -> int:
        """How many of the limits `measured` is beyond."""
        return sum(measured > one for one in self.above) + sum(measured < one for one in self.below)


class Declaration(ConditionKind):
    """An entry of `conditions.toml`. Without `when`, the service's own code finds the cases."""

    model_config = ConfigDict(extra="forbid")

    when: MetricLimit | None = None
    for_minutes: int = 0
    """How long a case must last before it needs a person."""


@cache
def read_declarations(package: str = "shared.conditions") -> Mapping[str, Declaration]:
    """The conditions of a package, by name. The default has those that any service can have."""
    entries = tomllib.loads(files(package).joinpath("conditions.toml").read_text(encoding="utf-8"))
    return {name: Declaration(name=name, **entry) for name, entry in entries.items()}


def group_findings(kinds: Mapping[str, ConditionKind], findings: Iterable[Finding]) -> list[ActiveCondition]:
    """The conditions of these cases, the urgent ones first. A case that several services report, such as a
    disk that they share, appears once, with the worst of their values."""
    cases: dict[str, dict[str, ConditionCase]] = {}
    for name, case in findings:
        other = cases.setdefault(name, {}).get(case.subject, case)
        worse = max(other, case, key=lambda one: (not one.is_pending, one.stage))
        services = sorted({*other.services, *case.services})
        cases[name][case.subject] = worse.model_copy(update={"services": services})
    conditions = [
        ActiveCondition(
            **kinds[name].model_dump(include=set(ConditionKind.model_fields)),
            cases=sorted(found.values(), key=lambda one: (-one.stage, one.subject)),
        )
        for name, found in cases.items()
    ]
    return sorted(conditions, key=lambda one: (one.urgency != "urgent", one.name))
