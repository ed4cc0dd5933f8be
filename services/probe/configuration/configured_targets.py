"""The targets that staff have configured in the console: read from `probe.targets`, and kept on disk, so that
an agent that starts while Kafka is away probes them all the same."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import aclosing
from pathlib import Path

import msgspec
import structlog
from msgspec.structs import replace

from garant.events import Check, CheckOptions, TargetConfigured
from garant.events.codec import Undecodable, decode_configuration, decode_target, encode
from services.probe.checks.web.config import Http
from services.probe.configuration.agents_file import Configuration, Target
from shared.kafka.reconnect import Reconnector
from shared.kafka.whole_topic import follow_whole_topic
from shared.locations.monitors import MONITOR_CHECK
from shared.security.private_files import write_atomically
from shared.settings import KafkaSettings
from shared.targets.checks import TRIAL_PREFIX, parse_check
from shared.topics import PROBE_TARGETS

log = structlog.get_logger()

_RETRY_S = 2.0


class _ConfiguredHttp(Http):
    """Unlike a check of the file it keeps its query string in its name: the status service finds its results
    under the name that it was configured with."""

    @property
    def check(self) -> str:
        return self._name(self.path)


def merge_targets(configuration: Configuration, configured: Iterable[TargetConfigured]) -> Configuration:
    """`configuration` with the configured targets beside those of the file, which wins where both have a
    target. Its rules on addresses hold for all of them."""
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


def read_target(event: TargetConfigured) -> Target | None:
    """The target as a file would have it; None where only other monitors watch it, and where this version
    cannot probe it, which is logged."""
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


class TargetReader:
    """`targets` by id, at first those of the last run. `on_change` is called once they have been read,
    and when they change; `on_trial` for each target that is to be tried now: a trial, and each that was added
    or changed."""

    def __init__(
        self,
        kafka: KafkaSettings,
        path: Path,
        on_change: Callable[[], None],
        on_trial: Callable[[TargetConfigured], None],
    ) -> None:
        self._kafka, self._path = kafka, path
        self._on_change, self._on_trial = on_change, on_trial
        self._reconnector = Reconnector(
            kafka,
            _RETRY_S,
            lambda why: log.warning("targets.kafka_away", reason=why, targets="stay as they are"),
        )
        self.is_read = False
        self.targets: Mapping[str, TargetConfigured] = {}
        try:
            events = [decode_target(line) for line in path.read_bytes().splitlines()]
            self.targets = {event.target: event for event in events}
        except FileNotFoundError:
            pass
        except (OSError, Undecodable) as error:
            log.warning("targets.unreadable", file=path.name, reason=str(error), next="reads them from Kafka")

    async def run(self) -> None:
        """Follows the topic until it is cancelled. While Kafka is away the targets stay as they are."""
        await self._reconnector.run(self._follow)

    async def _follow(self) -> None:
        known: dict[str, TargetConfigured] = {}
        is_news = False
        async with aclosing(follow_whole_topic(self._kafka, PROBE_TARGETS, "garant-probe")) as batches:
            async for records in batches:
                self._reconnector.recovered()
                for record in records:
                    self._apply(known, record.key or b"", record.value or b"", is_trial_due=is_news)
                is_news = True
                if known != self.targets or not self.is_read:
                    self.is_read = True
                    await self._replace(dict(known))

    def _apply(
        self, known: dict[str, TargetConfigured], key: bytes, value: bytes, *, is_trial_due: bool
    ) -> None:
        if not value:
            known.pop(key.decode(errors="replace"), None)
            return
        try:
            event = decode_configuration(value)
        except Undecodable as error:
            log.error("target.undecodable", reason=str(error))
            return
        if not isinstance(event, TargetConfigured):
            return
        if not event.trial:
            known[event.target] = event
            event = replace(event, target=TRIAL_PREFIX + event.target)  # seen before its first slot
        if is_trial_due:
            self._on_trial(event)

    async def _replace(self, targets: Mapping[str, TargetConfigured]) -> None:
        self.targets = targets
        self._on_change()
        try:
            data = b"".join(encode(event) + b"\n" for event in targets.values())
            await asyncio.to_thread(write_atomically, self._path, data)
        except OSError as error:
            log.error("targets.not_kept", reason=error.strerror)
