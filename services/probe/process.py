"""The parts that every agent process has, whether it reports to Kafka or to the receiver: the checks, the
outbox, the health server and the reloading of the configuration file."""

from __future__ import annotations

import asyncio
import fcntl
import os
import socket
from abc import ABC, abstractmethod
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import structlog
from starlette.applications import Starlette

from garant.errors import OperatorError
from services.probe.agent import Agent
from services.probe.configuration.agents_file import Configuration, Target
from services.probe.health import server
from services.probe.metrics import Metrics
from services.probe.results.outbox import Outbox, Send
from services.probe.results.records import encode_record
from services.probe.results.spool import Spool, has_unconverted_records
from services.probe.schedule import SlotClock
from shared.security.private_files import make_private_folder
from shared.settings import HomeSettings
from shared.user_input.yaml_text import ConfigurationInvalid

log = structlog.get_logger()

_WATCH_EVERY_S = 2.0


class AgentRefused(OperatorError):
    """The agent cannot start; the message says what to do."""


class AgentProcess(ABC):
    """The process of the agent at `location`, with its files in `home`. `file` is the configuration read from
    `path`. `send` delivers results, and `receiving` names their destination: "kafka" or "receiver"."""

    def __init__(
        self, file: Configuration, path: Path | None, location: str, home: Path, send: Send, receiving: str
    ) -> None:
        limits = file.spool
        spool = Spool(
            home / "spool", max_bytes=limits.max_mb * 1024 * 1024, max_age_s=limits.max_days * 86_400
        )
        self._path, self._file, self._location = path, file, location
        self._file_version = _version(path)
        self._metrics = Metrics()
        self._clock = SlotClock()
        self._outbox = Outbox(send, spool, receiving=receiving)
        self._trials = set[asyncio.Task[None]]()
        self._agent = Agent(
            self._merge_targets(),
            location,
            lambda results: self._outbox.put(encode_record(results)),
            self._metrics,
            self._clock,
            home / "references-reached.jsonl",
        )
        for warning in file.warnings():
            log.warning("configuration.warning", warning=warning)

    @abstractmethod
    def _load_file(self) -> Configuration:
        """Reads the configuration file. Raises ConfigurationInvalid and AgentRefused."""

    @abstractmethod
    def _merge_targets(self) -> Configuration:
        """Returns the file's configuration, merged with the targets and reference hosts from the console."""

    async def _run(
        self, app: Starlette, listening: socket.socket, stop: asyncio.Event, *work: Coroutine[Any, Any, None]
    ) -> None:
        """Runs the agent, the health server `app` and `work`, until `stop` is set or one of them fails."""
        health = server(app)
        agent = asyncio.create_task(self._agent.run())
        outbox = asyncio.create_task(self._outbox.run())
        serving = asyncio.create_task(health.serve(sockets=[listening]))
        others = [asyncio.create_task(one) for one in (self._watch_file(), stop.wait(), *work)]
        port = listening.getsockname()[1]
        log.info("agent.started", location=self._location, waiting=len(self._outbox.spool), port=port)
        try:
            await asyncio.wait({agent, outbox, serving, *others}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in (*others, *self._trials):
                task.cancel()
            self._agent.stop()
            await asyncio.wait({agent})
            self._outbox.stop()
            await asyncio.wait({outbox})
            health.should_exit = True
            await asyncio.wait({serving, *others})
        log.info("agent.stopped", waiting=self._outbox.waiting)
        for task in (agent, outbox, serving, *others):
            if not task.cancelled():
                task.result()

    async def _watch_file(self) -> None:
        while True:
            await asyncio.sleep(_WATCH_EVERY_S)
            version = _version(self._path)
            if version is not None and version != self._file_version:
                self._file_version = version
                self._reload()

    def _reload(self) -> None:
        try:
            self._file = self._load_file()
        except (ConfigurationInvalid, AgentRefused) as error:
            log.error("configuration.refused", mistakes=str(error).splitlines(), kept="the one before")
        else:
            self._configure()

    def _configure(self) -> None:
        """Passes the current targets of the file and the console to the agent. Running checks go on."""
        self._agent.configure(self._merge_targets())
        log.info("configuration.changed", targets=len(self._agent.configuration.targets))

    def _start_trial(self, name: str, target: Target | None) -> None:
        """Starts one test run of `target`, reported under `name`. Ignores a target of other locations."""
        if target is not None and self._location in (target.locations or ()):
            trial = asyncio.create_task(self._agent.try_target(name, target))
            self._trials.add(trial)
            trial.add_done_callback(self._trials.discard)


def require_location(configuration: Configuration, location: str) -> None:
    """Raises AgentRefused unless the configuration has `location`."""
    if location not in configuration.locations:
        raise AgentRefused(
            f"location {location!r} is not in the configuration; it has {', '.join(configuration.locations)}"
        )


def listen(host: str, port: int) -> socket.socket:
    """Opens the port of /live, /ready and /metrics. Raises AgentRefused."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, port), family=family)
    except OSError as error:
        raise AgentRefused(
            f"the agent cannot listen on {host}:{port}: {error.strerror}; "
            "another agent may have that port, so choose another --port"
        ) from None


@contextmanager
def lock_home(location: str) -> Iterator[Path]:
    """Locks and yields the folder of the agent at `location`. Raises AgentRefused if another agent uses the
    folder, or if it holds results in the first release's data format."""
    home = HomeSettings().home / "probe" / location
    make_private_folder(home)
    with os.fdopen(os.open(home / "lock", os.O_RDWR | os.O_CREAT, 0o600)) as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            raise AgentRefused(
                f"another agent uses {home}; stop it, or give this one another location or GARANT_HOME"
            ) from None
        if has_unconverted_records(home / "spool"):
            raise AgentRefused(
                f"results of format 1 wait in {home}; rename that folder, and run `garant platform upgrade "
                f"--agent-folder OLD NEW` with the renamed folder as OLD and {home} as NEW"
            )
        yield home


def _version(path: Path | None) -> tuple[int, int, int] | None:
    """Returns the file's inode, size and modification time, to detect changes. None if it is unreadable."""
    try:
        stat = path.stat() if path else None
    except OSError:
        return None
    return stat and (stat.st_ino, stat.st_size, stat.st_mtime_ns)
