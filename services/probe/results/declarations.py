"""Declares the configured targets to the SLA service, when the agent starts and whenever a target changes."""

from __future__ import annotations

from msgspec.structs import replace

from garant.events import Check, TargetDeclared
from garant.time import Instant
from services.probe.configuration.agents_file import Configuration, Target


def declaration(configuration: Configuration, target: Target, at_ms: int) -> TargetDeclared:
    return TargetDeclared(
        target=target.target,
        name=target.name,
        interval_s=target.interval_s,
        checks=tuple(Check(check.check, check.required) for check in target.checks),
        locations=configuration.locations_of(target),
        confirm_down=target.confirm_down,
        confirm_up=target.confirm_up,
        at=Instant(at_ms),
    )


class Declarations:
    """The target declarations that this agent has published since it started.

    Each start declares everything again, because the Kafka cluster may be new, and results are ignored until
    their target is declared.
    """

    def __init__(self) -> None:
        self._declared: dict[str, TargetDeclared] = {}

    def update(self, configuration: Configuration, location: str, at_ms: int) -> list[TargetDeclared]:
        """Returns the declarations to publish now: those that are new or have changed since the last call.

        They cover the targets that `location` probes, or has probed before. So when a target moves between
        two locations, both agents declare the move, and it is published even if one agent is off.
        """
        events = []
        for target in configuration.targets:
            if location not in configuration.locations_of(target) and target.target not in self._declared:
                continue
            event = declaration(configuration, target, at_ms)
            before = self._declared.get(target.target)
            if before is None or replace(before, at=event.at) != event:
                events.append(event)
        self._declared.update({event.target: event for event in events})
        return events

    def forget(self) -> None:
        """Makes every declaration due again."""
        self._declared.clear()
