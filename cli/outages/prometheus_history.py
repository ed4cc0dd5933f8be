"""Turns past Prometheus data into spans of up, down and unmeasured time, using the SLA service's own rule for
confirming a change of state."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Iterator, Sequence
from itertools import pairwise

import click
import msgspec

from cli.terminal.output import one_line
from garant.client import STATUS
from garant.client.status.targets import GET_TARGET, LIST_TARGETS
from garant.errors import OperatorError
from garant.events import State, TargetConfigured
from services.probe.configuration.agents_file import Configuration, Target
from services.probe.configuration.configured_targets import read_target
from services.probe.configuration.prometheus import PrometheusLocation
from services.probe.prometheus.client import QueryFailed
from services.probe.prometheus.history import TargetHistory
from services.sla.projections.states.state_confirmation import Effects, StateChange, TargetStatus, apply_slot
from shared.imports.outages.problems import ImportRefused
from shared.imports.outages.spans import ObservedSpan
from shared.imports.outages.targets import read_known_targets


def choose_source(configuration: Configuration, location: str | None) -> PrometheusLocation:
    """Returns the Prometheus named `location`, or the only one configured. Raises an OperatorError."""
    found = [one for one in configuration.prometheus if location in (None, one.location)]
    if not configuration.prometheus:
        raise OperatorError("The file names no Prometheus: add `prometheus:` (docs/how-to/prometheus.md).")
    if len(found) != 1:
        names = ", ".join(one.location for one in configuration.prometheus)
        raise OperatorError(f"Choose a Prometheus with --location: {names}.")
    return found[0]


def list_targets(configuration: Configuration, named: Sequence[str]) -> list[Target]:
    """Returns the `named` targets, or all targets if none is named. A target's definition in the file
    overrides the console's, as it does for agents. Raises an OperatorError."""
    in_file = {target.target: target for target in configuration.targets}
    known = read_known_targets(STATUS)
    found = {name: known.find(name) for name in named or in_file}
    # Report unknown targets now, because reading from Prometheus may take minutes.
    if unknown := [known.describe_unknown(name) for name, id in found.items() if id is None]:
        raise ImportRefused(unknown)
    ids = [id for id in found.values() if id is not None]
    if not named:
        ids += [one.target for one in STATUS.read_all(LIST_TARGETS) if one.source == "console" and one.checks]
    return [in_file.get(id) or _read_configured(id) for id in dict.fromkeys(ids)]


def _read_configured(id: str) -> Target:
    details = STATUS.call(GET_TARGET, id)
    if details.source == "console" and not details.checks:
        raise OperatorError(f"{id} has no checks to look up in Prometheus: use `garant outage import`.")
    # The answer has the event's fields, but nests the options in their checks.
    fields = dict(details, options=[dict(one) | dict(one.options or {}) for one in details.checks])
    if details.source == "console" and (target := read_target(msgspec.convert(fields, TargetConfigured))):
        return target
    raise OperatorError(f"{id} is neither in this file nor configured in the console: add it to the file.")


def read_history(
    source: PrometheusLocation, targets: Sequence[Target], start_ms: int, end_ms: int
) -> list[ObservedSpan]:
    """Returns the targets' up, down and unmeasured spans in the period, and prints warnings about gaps.
    Raises an OperatorError if a query fails or nothing at all was measured."""
    spans, warnings = list[ObservedSpan](), list[str]()
    with click.progressbar(targets, label="Reading", file=sys.stderr, hidden=not sys.stderr.isatty()) as each:
        for target in each:
            history = TargetHistory(source, target)
            try:
                changes = asyncio.run(_confirm_changes(history, target, start_ms, end_ms))
            except QueryFailed as error:
                raise OperatorError(f"Nothing was imported: {target.target}: {source.url}: {error}") from None
            spans += _spans_of(target.target, changes, start_ms, end_ms)
            warnings += [f"warning: {target.target}: {gap}" for gap in history.explain_gaps()]
    for warning in warnings:
        click.echo(one_line(warning), err=True)
    if all(span.state == "unmeasured" for span in spans):
        raise OperatorError(
            "Prometheus has no results for these targets in this period. Check its retention, and see what "
            "`garant target check` finds now."
        )
    return spans


async def _confirm_changes(
    history: TargetHistory, target: Target, start_ms: int, end_ms: int
) -> list[StateChange]:
    step, status, effects = history.step_ms, TargetStatus(history.step_ms), Effects()
    # Slots outside of the period confirm the changes at its edges.
    margin = 2 * max(target.confirm_down, target.confirm_up) * step
    last = min(end_ms + margin, time.time_ns() // 1_000_000)
    for slots in history.split_period(start_ms - margin, last):
        for slot, state in zip(slots, await history.read_states(slots), strict=True):
            apply_slot(status, slot, state, (), step, target.confirm_down, target.confirm_up, effects)
    return effects.changes


def _spans_of(
    target: str, changes: Sequence[StateChange], start_ms: int, end_ms: int
) -> Iterator[ObservedSpan]:
    states: dict[int, State] = {start_ms: "unmeasured"}
    for change in sorted(changes, key=lambda one: one.at):  # at equal times, the last change wins
        if change.at < end_ms:
            states[max(start_ms, int(change.at))] = change.state
    for since, until in pairwise([*states, end_ms]):
        yield ObservedSpan(target, since, until, states[since])
