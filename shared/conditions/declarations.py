"""Reads the `conditions.toml` files, in which services declare their conditions (operational problems)."""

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
"""The name of a condition, and one occurrence (case) of that condition."""


class MetricLimit(BaseModel, extra="forbid"):
    """The thresholds on a metric that trigger a condition. Each further one crossed alerts staff again."""

    metric: str
    labels: dict[str, str] = {}
    """Only series with these labels count."""
    unless: dict[str, str] = {}
    """Series with one of these labels do not count."""
    each: str = ""
    """The label whose value says what is affected, such as a target. Every series has the label `service`."""
    measure: Literal["value", "seconds since", "seconds left", "seconds since growth"] = "value"
    above: list[float] = []
    below: list[float] = []

    def count_passed(self, measured: float) -> int:
        """The number of thresholds that `measured` has crossed."""
        return sum(measured > one for one in self.above) + sum(measured < one for one in self.below)


class Declaration(ConditionKind):
    """An entry of `conditions.toml`. If it has no `when`, the service's own code detects the condition."""

    model_config = ConfigDict(extra="forbid")

    when: MetricLimit | None = None
    for_minutes: int = 0
    """How many minutes a case must last before staff are alerted."""


@cache
def read_declarations(package: str = "shared.conditions") -> Mapping[str, Declaration]:
    """The conditions that `package` declares, by name. The default package's are common to all services."""
    entries = tomllib.loads(files(package).joinpath("conditions.toml").read_text(encoding="utf-8"))
    return {name: Declaration(name=name, **entry) for name, entry in entries.items()}


def group_findings(kinds: Mapping[str, ConditionKind], findings: Iterable[Finding]) -> list[ActiveCondition]:
    """Groups the findings by condition, urgent conditions first. A case that several services report, such as
    a shared disk that is full, appears once, with the values of the worst report."""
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
