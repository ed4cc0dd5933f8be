"""Merges a target that the receiver has assigned with the same target in the agent's own file."""

from __future__ import annotations

from collections.abc import Iterable

import structlog
from msgspec.structs import replace

from garant.events import TargetConfigured
from services.probe.configuration.agents_file import Configuration, Target
from services.probe.configuration.configured_targets import read_target
from shared.targets.check_options import MAX_TIMEOUT_SHARE

log = structlog.get_logger()


def read_assigned_target(event: TargetConfigured, file: Configuration) -> Target | None:
    """Returns the target to probe, or None if it cannot be probed.

    If the agent's file has a target with the same id, the file's host and checks replace the console's. So
    the server cannot make the agent send a secret header from the file to another host.
    """
    assigned = read_target(event)
    own = next((one for one in file.targets if assigned and one.target == assigned.target), None)
    if assigned is None or own is None:
        return assigned
    here, there = ([check.check for check in one.checks] for one in (own, assigned))
    if set(here) != set(there):
        advice = "only checks that both have are counted; give the target the same checks in both"
        log.warning("target.checks_differ", target=own.target, file=here, console=there, what_to_do=advice)
    # A check that outlasts the console's interval would skip every other slot of an outage.
    most_s = assigned.interval_s * MAX_TIMEOUT_SHARE
    checks = tuple(
        one.model_copy(update={"timeout_s": most_s}) if (one.timeout_s or 0) > most_s else one
        for one in own.checks
    )
    return assigned.model_copy(update={"host": own.host, "checks": checks, "query": own.query})


def read_trial(
    trial: TargetConfigured, assigned: Iterable[TargetConfigured], file: Configuration
) -> Target | None:
    """Returns the target to probe for a trial. If an assigned target has the same host and checks, the trial
    uses that target's secret headers. Without them, the trial would fail although the target works."""
    same = (one.target for one in assigned if (one.host, one.checks) == (trial.host, trial.checks))
    return read_assigned_target(replace(trial, target=next(same, trial.target)), file)
