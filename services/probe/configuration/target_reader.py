"""Follows the console's targets and reference hosts on `probe.targets`."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import aclosing
from pathlib import Path

import structlog
from msgspec.structs import replace

from garant.events import ReferenceHost, ReferenceHostsConfigured, TargetConfigured
from garant.events.codec import Undecodable, decode_configuration
from services.probe.configuration.configured_targets import keep, read_kept
from shared.kafka.reconnect import Reconnector
from shared.kafka.whole_topic import follow_whole_topic
from shared.settings import KafkaSettings
from shared.targets.checks import TRIAL_PREFIX
from shared.topics import PROBE_TARGETS

log = structlog.get_logger()

_RETRY_S = 2.0


class TargetReader:
    """Keeps `targets`, the console's targets by id, and its `references` up to date. It starts with those
    that the last run saved in `home`. Calls `on_change` after the first read and on each change. Calls
    `on_trial` for each target to be tested at once: a requested trial, or a new or changed target."""

    def __init__(
        self,
        kafka: KafkaSettings,
        home: Path,
        on_change: Callable[[], None],
        on_trial: Callable[[TargetConfigured], None],
    ) -> None:
        self._kafka, self._path, self._references_path = (
            kafka,
            home / "targets.jsonl",
            home / "references.jsonl",
        )
        self._on_change, self._on_trial = on_change, on_trial
        self._reconnector = Reconnector(
            kafka,
            _RETRY_S,
            lambda why: log.warning("targets.kafka_away", reason=why, targets="stay as they are"),
        )
        self.is_read = False
        self.targets = {one.target: one for one in read_kept(self._path, TargetConfigured)}
        self.references = self._read_references = read_kept(self._references_path, ReferenceHost)

    async def run(self) -> None:
        """Follows `probe.targets` until cancelled. While Kafka is unreachable, the targets are kept."""
        await self._reconnector.run(self._follow)

    async def _follow(self) -> None:
        known: dict[str, TargetConfigured] = {}
        is_news, self._read_references = False, ()
        async with aclosing(follow_whole_topic(self._kafka, PROBE_TARGETS, "garant-probe")) as batches:
            async for records in batches:
                self._reconnector.recovered()
                for record in records:
                    self._apply(known, record.key or b"", record.value or b"", is_trial_due=is_news)
                is_news = True
                if (known, self._read_references) != (self.targets, self.references) or not self.is_read:
                    self.is_read, self.targets, self.references = True, dict(known), self._read_references
                    self._on_change()
                    await keep(self._references_path, self.references)
                    await keep(self._path, known.values())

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
        if isinstance(event, ReferenceHostsConfigured):
            self._read_references = event.hosts
        if not isinstance(event, TargetConfigured):
            return
        if not event.trial:
            known[event.target] = event
            event = replace(event, target=TRIAL_PREFIX + event.target)  # a trial shows a result early
        if is_trial_due:
            self._on_trial(event)
