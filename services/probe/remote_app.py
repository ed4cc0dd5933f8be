"""The process of a remote agent, which reports over HTTPS. The receiver declares the agent's targets."""

from __future__ import annotations

import asyncio
import socket
import time
from collections.abc import Sequence
from pathlib import Path

import structlog

from garant.client import RequestRefused
from garant.events import AgentCondition, ReferenceHost, TargetConfigured
from garant.time import Instant
from services.probe.configuration.agents_file import Configuration, load
from services.probe.configuration.authorities import list_authorities
from services.probe.configuration.configured_targets import keep, merge_references, read_kept
from services.probe.health import application
from services.probe.process import AgentProcess, AgentRefused, listen, lock_home, require_location
from services.probe.remote.assigned_targets import read_assigned_target, read_trial
from services.probe.remote.client import ReceiverClient
from shared.clock import wall_clock
from shared.conditions.watch import ConditionWatch
from shared.locations.protocol import CheckIn
from shared.runtime.stop_signal import on_stop_signal
from shared.security.certificate_watch import watch_certificates
from shared.service.certificates import list_common_sources

log = structlog.get_logger()

_CHECK_IN_EVERY_S = 2.0
_CONDITIONS_EVERY_S = 60.0
_MOST_CASES = 100
"""The most occurrences of one operational problem that are sent to the receiver, the worst first."""


async def serve_remote(receiver: ReceiverClient, path: Path | None, allow: Sequence[str], port: int) -> None:
    """Runs a remote agent until SIGTERM or SIGINT. `allow` extends the `allow` list of the file at `path`.
    Raises ConfigurationInvalid and AgentRefused."""
    stop = asyncio.Event()
    on_stop_signal(lambda _: stop.set())
    with lock_home(receiver.location) as home, listen("127.0.0.1", port) as listening:
        await _RemoteAgent(receiver, path, allow, home).run(listening, stop)


class _RemoteAgent(AgentProcess):
    def __init__(self, receiver: ReceiverClient, path: Path | None, allow: Sequence[str], home: Path) -> None:
        self._receiver, self._location, self._path, self._allow = receiver, receiver.location, path, allow
        self._kept, self._kept_references = home / "targets.jsonl", home / "references.jsonl"
        self._assigned = read_kept(self._kept, TargetConfigured)
        self._references = read_kept(self._kept_references, ReferenceHost)
        super().__init__(self._load_file(), path, self._location, home, receiver.send, "receiver")

    async def run(self, listening: socket.socket, stop: asyncio.Event) -> None:
        app = application(self._agent, self._outbox, self._metrics, receiver=self._receiver)
        common = list_common_sources("agent", None)
        with watch_certificates(lambda: [*common, *list_authorities(self._agent.configuration)]):
            await self._run(app, listening, stop, self._check_in(app.state.conditions))

    def _load_file(self) -> Configuration:
        file = load(self._path, self._location) if self._path else Configuration(locations=(self._location,))
        require_location(file, self._location)
        if any(source.requests for source in file.prometheus):
            raise AgentRefused("an agent over HTTPS cannot count requests; remove `requests` from its file")
        return file.model_copy(update={"allow": (*file.allow, *self._allow)})

    def _merge_targets(self) -> Configuration:
        assigned = {event.target for event in self._assigned}
        if unused := [one.target for one in self._file.targets if one.target not in assigned]:
            advice = "give each the id that it has in the console, and assign it to this location there"
            log.warning("targets.not_assigned", targets=unused, what_to_do=advice)
        targets = (read_assigned_target(event, self._file) for event in self._assigned)
        file = merge_references(self._file, self._references)
        return file.model_copy(update={"targets": tuple(filter(None, targets))})

    async def _check_in(self, watch: ConditionWatch) -> None:
        """Polls the receiver for the targets to probe, and for one-off test probes (trials). If a call fails,
        the targets stay as they are. Raises AgentRefused only if the very first call's token is refused."""
        version, is_first, reported_at = None, True, time.monotonic()
        while True:
            conditions = None
            if time.monotonic() - reported_at >= _CONDITIONS_EVERY_S:
                reported_at, conditions = time.monotonic(), await _list_cases(watch)
            try:
                answer = await self._receiver.check_in(CheckIn(Instant(wall_clock()), version, conditions))
            except RequestRefused as error:
                if is_first and error.status in (401, 403):
                    raise AgentRefused(str(error)) from None
            else:
                version = answer.version
                if answer.targets is not None and answer.targets != self._assigned:
                    self._assigned = answer.targets
                    self._configure()
                    await keep(self._kept, answer.targets)
                if answer.references is not None and answer.references != self._references:
                    self._references = answer.references
                    self._configure()
                    await keep(self._kept_references, answer.references)
                for trial in answer.trials:
                    self._start_trial(trial.target, read_trial(trial, self._assigned, self._file))
            is_first = False
            await asyncio.sleep(_CHECK_IN_EVERY_S)


async def _list_cases(watch: ConditionWatch) -> tuple[AgentCondition, ...]:
    """Returns the agent's operational problems, without those that are not yet a reason to alert staff."""
    return tuple(
        AgentCondition(condition.name, case.subject[:200], case.value, case.stage)
        for condition in await watch.read()
        for case in [one for one in condition.cases if not one.is_pending][:_MOST_CASES]
    )
