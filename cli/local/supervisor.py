"""Starts programs, restarts those that end, and stops them."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path

from msgspec import Struct
from rich.console import Console

from cli.local.child_process import ForkedProcess, ends_with_starter, stop_process
from cli.local.ports import HOST, accepts
from cli.local.run_state import Component
from garant.client import send_request
from shared.conditions.collect import DATABASE_EMPTY
from shared.security.private_files import make_private_folder
from shared.service.health import check_port

_STOP_S = 30.0
_FIRST_PAUSE_S = 0.5
_LONGEST_PAUSE_S = 30.0
_STABLE_S = 60.0
"""When a program that has run for this long ends, it is restarted after the shortest pause."""
_LOG_BYTES = 20 * 1024 * 1024
_SHARED_LOG = "services.log"


class Program(Struct, frozen=True):
    """A program for the supervisor to run. A `command` that begins with "garant" is forked from this process.

    `ports` maps each port that it listens on to the variable that sets that port. The program is ready when
    `ready_url` answers 200 or, without a URL, when its ports accept connections. With `once` it is not
    restarted. `after` is a file that must exist before the program starts. Nothing waits for a program with
    `after`, and if its port is taken, the other programs still run.
    """

    name: str
    command: tuple[str, ...]
    ports: Mapping[int, str] = {}
    ready_url: str | None = None
    env: Mapping[str, str] = {}
    once: bool = False
    after: Path | None = None


class SupervisedProgram:
    def __init__(self, program: Program, env: Mapping[str, str], log: Path) -> None:
        self.program = program
        self.env = {**env, **program.env}
        self.log = log
        self.process: subprocess.Popen[bytes] | ForkedProcess | None = None
        self.sharing: list[SupervisedProgram] = []
        """The programs that share one process, including this one. They all hold the same list object."""
        self.empty_database = ""
        """The program's explanation, if it waits because its database is empty."""
        self.crashes = 0
        self.started_at = 0.0
        self.start_at = 0.0
        self.set_state("starting")

    def set_state(self, state: str) -> None:
        self.state = state
        self.since_ms = time.time_ns() // 1_000_000

    def start(self) -> None:
        command = self.program.command
        if self.sharing:
            env = {name: value for one in self.sharing for name, value in one.env.items()}
            running = next((one.process for one in self.sharing if one.process), None)
            self.process = running or ForkedProcess(("run", "services"), env, self.log.with_name(_SHARED_LOG))
        elif command[0] == "garant":
            self.process = ForkedProcess(command[1:], self.env, self.log)
        else:
            with self.log.open("ab") as log:
                self.process = subprocess.Popen(
                    command,
                    env={**os.environ, **self.env},
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=subprocess.STDOUT,
                    start_new_session=True,  # so that Ctrl-C only reaches the supervisor
                    preexec_fn=ends_with_starter(),
                )
        self.started_at = time.monotonic()
        self.set_state("starting")

    def is_ready(self) -> bool:
        if self.program.ready_url is None:
            return all(accepts(port) for port in self.program.ports)
        try:
            response = send_request("GET", self.program.ready_url, timeout_s=2)
        except OSError:
            return False
        if f'"condition":"{DATABASE_EMPTY}"' in response.text:
            self.empty_database = response.json()["wrong"][0]
        return response.status == 200

    def component(self) -> Component:
        return Component(
            name=self.program.name,
            pid=None if self.process is None else self.process.pid,
            state=self.state,
            since_ms=self.since_ms,
            ready_url=self.program.ready_url,
            ports=tuple(self.program.ports),
            log=str(self.log),
        )


class Supervisor:
    """Runs and restarts programs, with logs in `home`/logs. Call `supervise` several times a second."""

    def __init__(self, home: Path, console: Console) -> None:
        self._logs = home / "logs"
        self._console = console
        self._all: list[SupervisedProgram] = []
        self._later: dict[Path, SupervisedProgram] = {}
        make_private_folder(self._logs)

    def start(self, programs: list[Program], env: Mapping[str, str], together: Collection[str] = ()) -> None:
        """Starts programs, and adds `env` to the environment of each. Those named in `together` share a
        process. Raises PortTaken before any is started."""
        for program in programs:
            for port, variable in () if program.after else program.ports.items():
                check_port(HOST, port, variable)
        new = [SupervisedProgram(program, env, self._logs / f"{program.name}.log") for program in programs]
        sharing = [one for one in new if one.program.name in together]
        for supervised in new:
            supervised.sharing = sharing if supervised in sharing else []
            if supervised.program.after:
                self._later[supervised.program.after] = supervised
            else:
                self._all.append(supervised)
                supervised.start()

    def supervise(self) -> bool:
        """Restarts programs that have ended, after a pause that doubles with each crash, and updates their
        states. Returns whether anything changed."""
        before = self.components()
        self._all += [self._later.pop(file) for file in list(self._later) if file.exists()]
        for log in (self._logs / _SHARED_LOG, *(one.log for one in self._all)):
            _rotate(log)
        for one in list(self._all):
            if one.process is None:
                if time.monotonic() >= one.start_at:
                    one.start()
            elif (status := one.process.poll()) is not None:
                if one.program.once:
                    self._all.remove(one)
                    word = "[green]done[/]  " if status == 0 else "[red]failed[/]"
                    self._console.print(f"{word}    {one.program.name}: {last_line(one.log)}", soft_wrap=True)
                else:
                    self._plan_restart(one, status)
            elif one.state == "starting" and one.is_ready():
                one.set_state("ready")
                if one.program.once:
                    continue
                took_s = time.monotonic() - one.started_at
                self._console.print(f"[green]ready[/]     {one.program.name} ({took_s:.1f} s)")
        return before != self.components()

    def waiting(self) -> list[str]:
        """The names of the programs that are not ready."""
        return [one.program.name for one in self._all if one.state != "ready" and not one.program.after]

    def list_empty_databases(self) -> list[str]:
        """The explanations of the programs that have waited because their database was empty."""
        return [one.empty_database for one in self._all if one.empty_database]

    def components(self) -> tuple[Component, ...]:
        return tuple(one.component() for one in self._all)

    def stop(self) -> None:
        """Stops every program, in reverse order, and waits for each."""
        for one in reversed(self._all):
            if one.process is not None:
                self._console.print(f"stopping  {one.program.name}")
                stop_process(one.process, _STOP_S)
                one.process = None

    def _plan_restart(self, one: SupervisedProgram, status: int) -> None:
        one.process = None
        one.crashes = 1 if time.monotonic() - one.started_at > _STABLE_S else one.crashes + 1
        if one.sharing and status > 0 and time.monotonic() - one.started_at <= _STABLE_S:
            one.sharing.clear()  # a service that cannot start must not keep the others down
            self._console.print(f"A service failed (see {_SHARED_LOG}), so each now gets its own process.")
        pause_s = min(_LONGEST_PAUSE_S, _FIRST_PAUSE_S * 2 ** (one.crashes - 1))
        one.start_at = time.monotonic() + pause_s
        one.set_state("restarting")
        reason = f"killed by signal {-status}" if status < 0 else f"exit status {status}"
        self._console.print(
            f"[red]ended[/]     {one.program.name} ({reason}); restarting it in {pause_s:g} s. "
            f"Its log: {one.log}",
            soft_wrap=True,
        )
        if line := last_line(one.log):
            self._console.print(f"          {line}", markup=False, soft_wrap=True)


def _rotate(log: Path) -> None:
    """Moves the content of a large log to NAME.log.1. The file stays, because its program has it open."""
    with suppress(OSError):  # somebody has deleted it, for example
        if log.stat().st_size > _LOG_BYTES:
            shutil.copy(log, log.with_suffix(".log.1"))
            os.truncate(log, 0)


def last_line(log: Path) -> str:
    """Returns the last non-empty line of a log, at most 200 characters of it."""
    try:
        with log.open("rb") as file:
            file.seek(max(0, log.stat().st_size - 4096))
            lines = file.read().decode("utf-8", "replace").splitlines()
    except OSError:
        return ""
    return next((line.strip()[:200] for line in reversed(lines) if line.strip()), "")
