"""The targets and reference hosts that staff have configured in the console. They are saved on disk, so that
an agent can probe them even if it starts while the server is unreachable."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from pathlib import Path

import msgspec
import structlog

from garant.events import Check, CheckOptions, ReferenceHost, TargetConfigured
from garant.events.codec import Undecodable, decode_as, encode
from services.probe.checks.web.config import Http
from services.probe.configuration.agents_file import Configuration, Endpoint, Target
from shared.locations.monitors import MONITOR_CHECK
from shared.security.private_files import write_atomically
from shared.targets.checks import TRIAL_PREFIX, parse_check

log = structlog.get_logger()


class _ConfiguredHttp(Http):
    """An HTTP check configured in the console. Its name includes the query string, because the status service
    looks up results by the configured name. Checks from the agents' file leave the query out."""

    @property
    def check(self) -> str:
        return self._name(self.path)


def merge_targets(configuration: Configuration, configured: Iterable[TargetConfigured]) -> Configuration:
    """Returns `configuration` with the console's targets added. If both have a target, the file's version
    wins. The file's address rules apply to all targets."""
    own = {target.target for target in configuration.targets}
    added = []
    for event in configured:
        if event.target in own:
            log.warning("target.configured_twice", target=event.target, used="the one in the file")
        elif (target := read_target(event)) is not None:
            added.append(target)
    return (
        configuration.model_copy(update={"targets": (*configuration.targets, *added)})
        if added
        else configuration
    )


def merge_references(configuration: Configuration, hosts: Iterable[ReferenceHost]) -> Configuration:
    """Returns `configuration` with the console's reference `hosts`, unless the file has its own."""
    if configuration.references.is_own:
        return configuration
    endpoints = tuple(Endpoint.model_construct(kind="tcp", host=one.host, port=one.port) for one in hosts)
    references = configuration.references.model_copy(update={"endpoints": endpoints})
    return configuration.model_copy(update={"references": references})


def read_target(event: TargetConfigured) -> Target | None:
    """Converts a target from the console to the model that the agents' file uses. Returns None if only
    third-party monitors watch the target. If this version cannot probe it, logs an error and returns None."""
    if event.checks[0].check == MONITOR_CHECK:
        return None
    options = {one.check: one for one in event.options}
    try:
        values = {
            "target": event.target.removeprefix(TRIAL_PREFIX),
            "name": event.name,
            "host": event.host,
            "interval_s": event.interval_s,
            "confirm_down": event.confirm_down,
            "confirm_up": event.confirm_up,
            "checks": [_read_check(check, options.get(check.check)) for check in event.checks],
            "locations": event.locations,
            "query": event.query,
        }
        return Target.model_validate(values)
    except ValueError as error:
        log.error("target.unusable", target=event.target, reason=str(error)[:500])
        return None


def _read_check(check: Check, options: CheckOptions | None) -> Http | dict[str, object]:
    parsed = parse_check(check.check)
    given = {name: value for name, value in parsed._asdict().items() if value} | {"required": check.required}
    if options is not None:
        given |= msgspec.to_builtins(options)  # only those that are set
        del given["check"]
    if not parsed.path:
        return given
    http = _ConfiguredHttp.model_validate(given)
    if http.check != parsed.name:
        raise ValueError(f"the path of {check.check} does not fit its name")
    return http


def read_kept[T](path: Path, kind: type[T]) -> tuple[T, ...]:
    """Returns the items that `keep` wrote, or none if the file is missing or damaged."""
    try:
        return tuple(decode_as(kind, line) for line in path.read_bytes().splitlines())
    except FileNotFoundError:
        pass
    except (OSError, Undecodable) as error:
        log.warning("targets.unreadable", file=path.name, reason=str(error), next="fetches them again")
    return ()


async def keep(path: Path, items: Iterable[object]) -> None:
    """Writes the items to `path` for the next start, one on each line. A failure is only logged."""
    try:
        await asyncio.to_thread(write_atomically, path, b"".join(encode(one) + b"\n" for one in items))
    except OSError as error:
        log.error("targets.not_kept", file=path.name, reason=error.strerror)
