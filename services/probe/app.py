"""A probe agent as a process: its checks, outbox and health, and a configuration file that may change."""

from __future__ import annotations

import asyncio
import fcntl
import logging
import os
import socket
import time
from collections.abc import Sequence
from pathlib import Path

import structlog

from garant.errors import OperatorError
from garant.events import TargetConfigured
from services.probe.agent import Agent
from services.probe.check_runner import probes_of
from services.probe.checks.icmp import PingNotPermitted, open_socket
from services.probe.configuration.agents_file import Configuration, load
from services.probe.configuration.authorities import list_authorities
from services.probe.configuration.configured_targets import TargetReader, merge_targets, read_target
from services.probe.health import application, server
from services.probe.metrics import Metrics
from services.probe.prometheus.request_feed import RequestFeed
from services.probe.results.declarations import Declarations
from services.probe.results.outbox import Outbox
from services.probe.results.publisher import Publisher, encode_record
from services.probe.results.spool import Spool, has_unconverted_records
from services.probe.schedule import SlotClock
from shared.runtime.stop_signal import on_stop_signal
from shared.security.certificate_sources import CertificateSource
from shared.security.certificate_watch import watch_certificates
from shared.security.private_files import make_private_folder
from shared.service.certificates import list_common_sources
from shared.settings import HomeSettings, KafkaSettings
from shared.user_input.yaml_text import ConfigurationInvalid

log = structlog.get_logger()

_WATCH_EVERY_S = 2.0
_PRESENT_EVERY_S = 30.0
"""How often an agent that has nothing to probe reports that it is there."""


class AgentRefused(OperatorError):
    """The agent cannot start; the message says what to do."""


async def serve(path: Path, locations: Sequence[str], host: str, port: int) -> None:
    """Runs an agent with the configuration file `path` until SIGTERM or SIGINT. With several `locations`, as
    in the demonstration, there is one for each, the first on `port` and the others on those after it.

    Raises ConfigurationInvalid and AgentRefused. If Kafka is away, even at the start, results wait in
    `GARANT_HOME/probe/LOCATION`.
    """
    stop = asyncio.Event()
    on_stop_signal(lambda _: stop.set())
    agents = [_serve_agent(path, location, host, port + n, stop) for n, location in enumerate(locations)]
    for error in await asyncio.gather(*agents, return_exceptions=True):
        if error is not None:
            raise error


async def _serve_agent(path: Path, location: str, host: str, port: int, stop: asyncio.Event) -> None:
    """Runs one agent until `stop` is set. If it ends before that, it sets `stop` for the others."""
    lock = None
    try:
        configuration = load(path)
        check_location(configuration, location)
        for warning in configuration.warnings():
            log.warning("configuration.warning", warning=warning)
        home = HomeSettings().home / "probe" / location
        lock = _lock(home)
        if has_unconverted_records(home / "spool"):
            raise AgentRefused(
                f"results of format 1 wait in {home}; rename that folder, and run `garant platform upgrade "
                f"--agent-folder OLD NEW` with the renamed folder as OLD and {home} as NEW"
            )
        with _listening(host, port) as listening:
            process = _AgentProcess(configuration, path, location, home)
            with watch_certificates(process.list_certificates):
                await process.run(listening, stop)
    finally:
        stop.set()
        if lock is not None:
            os.close(lock)


class _AgentProcess:
    def __init__(self, configuration: Configuration, path: Path, location: str, home: Path) -> None:
        # The client logs every failed attempt; the outbox logs once that Kafka is away.
        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)
        limits = configuration.spool
        spool = Spool(
            home / "spool", max_bytes=limits.max_mb * 1024 * 1024, max_age_s=limits.max_days * 86_400
        )
        self._path, self._file = path, configuration
        self._file_version = _version(path)
        self._metrics = Metrics()
        self._clock = SlotClock()
        kafka = KafkaSettings()
        self._publisher = Publisher(kafka, location)
        self._outbox = Outbox(self._publisher.send, spool)
        # A producer of its own: if Kafka refuses counts, probe results must not wait behind them.
        self._count_publisher = Publisher(kafka, location)
        self._requests = RequestFeed(home / "requests-counted-until", self._count_publisher.send_counts)
        self._declarations = Declarations()
        self._dropped = 0
        self._reader = TargetReader(kafka, home / "targets.jsonl", self._configure, self._try_target)
        self._trials = set[asyncio.Task[None]]()
        self._present_at = 0.0
        configuration = merge_targets(configuration, self._reader.targets.values())
        self._agent = Agent(
            configuration,
            location,
            lambda results: self._outbox.put(encode_record(results)),
            self._metrics,
            self._clock,
        )
        self._declare(self._file, location)  # the other targets once Kafka has said what they are now

    async def run(self, listening: socket.socket, stop: asyncio.Event) -> None:
        health = server(application(self._agent, self._outbox, self._metrics, self._requests))
        agent = asyncio.create_task(self._agent.run())
        outbox = asyncio.create_task(self._outbox.run())
        serving = asyncio.create_task(health.serve(sockets=[listening]))
        watching = asyncio.create_task(self._watch())
        reading = asyncio.create_task(self._reader.run())
        counting = asyncio.create_task(
            self._requests.run(
                self._agent.location, lambda: self._agent.configuration, lambda: self._reader.is_read
            )
        )
        stopping = asyncio.create_task(stop.wait())
        log.info("agent.started", location=self._agent.location, waiting=len(self._outbox.spool))
        try:
            await asyncio.wait(
                {agent, outbox, serving, watching, reading, counting, stopping},
                return_when=asyncio.FIRST_COMPLETED,
            )
        finally:
            for task in (watching, reading, counting, stopping, *self._trials):
                task.cancel()
            self._agent.stop()
            await asyncio.wait({agent})
            self._outbox.stop()
            await asyncio.wait({outbox})
            await self._publisher.stop()
            health.should_exit = True
            await asyncio.wait({serving, watching, reading, counting})
            await self._count_publisher.stop()
        log.info("agent.stopped", waiting=self._outbox.waiting)
        for task in (agent, outbox, serving, watching, reading, counting):
            if not task.cancelled():
                task.result()

    def list_certificates(self) -> list[CertificateSource]:
        """The certificates that the agent depends on with its present targets."""
        return [*list_common_sources("probe", KafkaSettings()), *list_authorities(self._agent.configuration)]

    def _declare(self, configuration: Configuration, location: str) -> None:
        """Publishes the declarations that are due, after the results that there are."""
        self._agent.publish_results()
        for event in self._declarations.update(configuration, location, int(self._clock.now_ms())):
            self._outbox.put(encode_record(event))

    async def _watch(self) -> None:
        """Follows changes of the configuration file, and declares targets again when results were dropped."""
        while True:
            await asyncio.sleep(_WATCH_EVERY_S)
            dropped = self._outbox.spool.dropped + self._outbox.overflowed
            if dropped > self._dropped and not self._outbox.away:
                # A declaration may have been among them, and results are ignored without it. While Kafka is
                # away, declaring again would push out more results.
                self._dropped = dropped
                self._declarations.forget()
                self._declare(self._agent.configuration, self._agent.location)
            if not self._agent.has_probes and time.monotonic() - self._present_at >= _PRESENT_EVERY_S:
                self._present_at = time.monotonic()
                self._agent.publish_presence()
            version = _version(self._path)
            if version is not None and version != self._file_version:
                self._file_version = version
                self._reload()

    def _reload(self) -> None:
        location = self._agent.location
        try:
            configuration = load(self._path)
            check_location(configuration, location)
        except (ConfigurationInvalid, AgentRefused) as error:
            log.error("configuration.refused", mistakes=str(error).splitlines(), kept="the one before")
            return
        self._file = configuration
        self._configure()

    def _configure(self) -> None:
        """Probes the targets of the file and of the console from the next slots on."""
        configuration = merge_targets(self._file, self._reader.targets.values())
        self._declare(configuration, self._agent.location)
        self._agent.configure(configuration)
        log.info("configuration.changed", targets=len(configuration.targets))

    def _try_target(self, event: TargetConfigured) -> None:
        """Probes a target once, now, before somebody saves it."""
        target = read_target(event)
        if target is not None and self._agent.location in event.locations:
            trial = asyncio.create_task(self._agent.try_target(event.target, target))
            self._trials.add(trial)
            trial.add_done_callback(self._trials.discard)


def check_location(configuration: Configuration, location: str) -> None:
    """Raises AgentRefused if the agent at `location` could not run the checks that are required of it."""
    if location not in configuration.locations:
        raise AgentRefused(
            f"location {location!r} is not in the configuration; it has {', '.join(configuration.locations)}"
        )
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


def _listening(host: str, port: int) -> socket.socket:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, port), family=family)
    except OSError as error:
        raise AgentRefused(
            f"the agent cannot listen on {host}:{port}: {error.strerror}; choose another --port or --host"
        ) from None


def _lock(home: Path) -> int:
    make_private_folder(home)
    lock = os.open(home / "lock", os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(lock)
        raise AgentRefused(
            f"another agent uses {home}; stop it, or give this one another location or GARANT_HOME"
        ) from None
    return lock


def _version(path: Path) -> tuple[int, int, int] | None:
    """Something that changes whenever the file does; None if it cannot be read."""
    try:
        stat = path.stat()
    except OSError:
        return None
    return stat.st_ino, stat.st_size, stat.st_mtime_ns
