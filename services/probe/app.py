"""The process of an agent that is connected to Kafka."""

from __future__ import annotations

import asyncio
import logging
import socket
import time
from collections.abc import Sequence
from pathlib import Path

import structlog

from garant.events import TargetConfigured
from services.probe.check_runner import probes_of
from services.probe.checks.icmp import PingNotPermitted, open_socket
from services.probe.configuration.agents_file import Configuration, load
from services.probe.configuration.authorities import list_authorities
from services.probe.configuration.configured_targets import merge_references, merge_targets, read_target
from services.probe.configuration.target_reader import TargetReader
from services.probe.health import application
from services.probe.process import AgentProcess, AgentRefused, listen, lock_home, require_location
from services.probe.prometheus.request_feed import RequestFeed
from services.probe.results.declarations import Declarations
from services.probe.results.publisher import Publisher
from services.probe.results.records import encode_record
from shared.runtime.stop_signal import on_stop_signal
from shared.security.certificate_sources import CertificateSource
from shared.security.certificate_watch import watch_certificates
from shared.service.certificates import list_common_sources
from shared.settings import KafkaSettings

log = structlog.get_logger()

_WATCH_EVERY_S = 2.0
_PRESENT_EVERY_S = 30.0
"""How often an agent that has nothing to probe reports that it is there."""


async def serve(path: Path, locations: Sequence[str], host: str, port: int) -> None:
    """Runs an agent with the configuration file `path` until SIGTERM or SIGINT. With several `locations`, as
    in the demonstration, runs one agent for each, on consecutive ports from `port`.

    Raises ConfigurationInvalid and AgentRefused. If Kafka is unreachable, even at the start, results wait in
    `GARANT_HOME/probe/LOCATION`.
    """
    stop = asyncio.Event()
    on_stop_signal(lambda _: stop.set())
    agents = [_serve_agent(path, location, host, port + n, stop) for n, location in enumerate(locations)]
    for error in await asyncio.gather(*agents, return_exceptions=True):
        if error is not None:
            raise error


async def _serve_agent(path: Path, location: str, host: str, port: int, stop: asyncio.Event) -> None:
    """Runs one agent until `stop` is set. If the agent ends earlier, sets `stop` to end the other agents."""
    try:
        configuration = load(path)
        check_location(configuration, location)
        with lock_home(location) as home, listen(host, port) as listening:
            await _KafkaAgent(configuration, path, location, home).run(listening, stop)
    finally:
        stop.set()


class _KafkaAgent(AgentProcess):
    _path: Path

    def __init__(self, file: Configuration, path: Path, location: str, home: Path) -> None:
        # The client logs every failed attempt; the outbox logs once that Kafka is unreachable.
        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)
        kafka = KafkaSettings()
        self._publisher = Publisher(kafka, location)
        # Request counts have their own producer, so that probe results do not wait if Kafka refuses counts.
        self._count_publisher = Publisher(kafka, location)
        self._requests = RequestFeed(home / "requests-counted-until", self._count_publisher.send_counts)
        self._declarations = Declarations()
        self._reader = TargetReader(kafka, home, self._configure, self._try_target)
        super().__init__(file, path, location, home, self._publisher.send, "kafka")
        self._declare(file)  # the console's targets are declared once they have been read from Kafka

    async def run(self, listening: socket.socket, stop: asyncio.Event) -> None:
        app = application(self._agent, self._outbox, self._metrics, self._requests)
        counting = self._requests.run(
            self._location, lambda: self._agent.configuration, lambda: self._reader.is_read
        )
        try:
            with watch_certificates(self._list_certificates):
                await self._run(app, listening, stop, self._reader.run(), self._announce(), counting)
        finally:
            await self._publisher.stop()
            await self._count_publisher.stop()

    def _list_certificates(self) -> list[CertificateSource]:
        """The certificates that the agent depends on with its present targets."""
        return [*list_common_sources("probe", KafkaSettings()), *list_authorities(self._agent.configuration)]

    def _declare(self, configuration: Configuration) -> None:
        """Publishes the results collected so far, and then any target declarations that are due."""
        self._agent.publish_results()
        for event in self._declarations.update(configuration, self._location, int(self._clock.now_ms())):
            self._outbox.put(encode_record(event))

    async def _announce(self) -> None:
        """Sends heartbeats while the agent has nothing to probe, to show that it is still running. Also
        declares the targets again after the outbox has dropped records."""
        dropped_before, present_at = 0, 0.0
        while True:
            await asyncio.sleep(_WATCH_EVERY_S)
            dropped = self._outbox.spool.dropped + self._outbox.overflowed
            if dropped > dropped_before and not self._outbox.away:
                # The dropped records may include a declaration, without which results are ignored. While
                # Kafka is unreachable, declaring again would only push out more results.
                dropped_before = dropped
                self._declarations.forget()
                self._declare(self._agent.configuration)
            if not self._agent.has_probes and time.monotonic() - present_at >= _PRESENT_EVERY_S:
                present_at = time.monotonic()
                self._agent.publish_presence()

    def _load_file(self) -> Configuration:
        configuration = load(self._path)
        check_location(configuration, self._location)
        return configuration

    def _merge_targets(self) -> Configuration:
        self._publisher.has_own_references = self._file.references.is_own
        file = merge_references(self._file, self._reader.references)
        return merge_targets(file, self._reader.targets.values())

    def _configure(self) -> None:
        super()._configure()
        self._declare(self._agent.configuration)

    def _try_target(self, event: TargetConfigured) -> None:
        self._start_trial(event.target, read_target(event))


def check_location(configuration: Configuration, location: str) -> None:
    """Raises AgentRefused if `location` is unknown, or has a required ICMP check but no right to ping."""
    require_location(configuration, location)
    if configuration.prometheus_at(location) is not None:
        return
    pings = [probe for probe in probes_of(configuration, location) if probe.check == "icmp"]
    if not pings:
        return
    try:
        open_socket(socket.AF_INET)[0].close()
    except PingNotPermitted as error:
        needed = sorted({probe.target for probe in pings if probe.config.required})
        if needed:
            raise AgentRefused(f"{error}; needed by {', '.join(needed[:5])}") from None
        log.error("icmp.not_permitted", what_to_do=str(error), results="unknown")
