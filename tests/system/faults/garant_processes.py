"""Starts `garant` processes for tests in a moment: a process that has imported everything once forks for
each.

Only the second or two that Python takes to import the services are spared: a hundred starts take seconds, not
minutes. The wall clock of such a process can be changed while it runs, see `change_clock`.
"""

from __future__ import annotations

import gc
import importlib
import json
import os
import select
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

import pytest

from cli.local.child_process import ForkedProcess, ends_with_starter
from cli.local.ports import HOST
from garant.client import send_request
from tests.kit.plugins.overhead import skip_version_pause
from tests.kit.plugins.patience import lengthen_timeouts
from tests.kit.plugins.shared_servers import until_the_end
from tests.kit.waiting import NO_QUIET_PERIOD

ROOT: Final = Path(__file__).resolve().parents[3]
IMPORTED: Final = (
    *("cli.run", "cli.audit.verify", "services.sla.app", "services.billing.app", "services.support.app"),
    *("services.probe.app", "alembic.command", "alembic.runtime.migration", "sqlalchemy.dialects.sqlite"),
    *("uvicorn.protocols.http.auto", "uvicorn.protocols.websockets.auto", "uvicorn.loops.auto"),
    *("uvicorn.lifespan.off", "kafka", "aiokafka", "logging.config", "pydantic.v1", "psycopg", "tzdata"),
    *("anyio._backends._asyncio", "services.status.app", "services.console.app", "cli.main"),
    "sqlalchemy.dialects.postgresql",
)
"""What the services that are started most often import, at the start or later."""
CLOCK: Final = "GARANT_TEST_CLOCK"
"""Names the file that says by how many seconds the wall clock of a process is off; see `change_clock`."""
_READ_CLOCK_EVERY_S: Final = 0.05


class GarantProcess:
    """A forked process; like `subprocess.Popen`, as far as tests need it."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.returncode: int | None = None
        self.ended = threading.Event()

    def poll(self) -> int | None:
        """The exit status, negative for a signal; None while it runs."""
        return self.returncode

    def wait(self, timeout_s: float = 60) -> int:
        """The exit status. Raises TimeoutError where it still runs after `timeout_s`."""
        if not self.ended.wait(timeout_s):
            raise TimeoutError(f"process {self.pid} still runs after {timeout_s:g} s")
        assert self.returncode is not None
        return self.returncode

    def send_signal(self, number: signal.Signals) -> None:
        """Sends the signal, unless the process has ended."""
        if self.returncode is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def terminate(self) -> None:
        """Sends SIGTERM."""
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        """Sends SIGKILL, and waits."""
        self.send_signal(signal.SIGKILL)
        self.wait()


class Starter:
    """Starts `garant` processes by forking; safe to use from several threads."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process
        self._lock = threading.Lock()
        self._started: list[GarantProcess] = []
        self._has_started = threading.Event()
        self._running: dict[int, GarantProcess] = {}
        self._listener = threading.Thread(target=self._listen, daemon=True)
        self._listener.start()

    def close(self) -> None:
        """Ends the starting process, and with it those that it started."""
        with self._process:
            self._process.kill()
            self._listener.join(5)

    def start(
        self, arguments: Sequence[str], environment: Mapping[str, str], log: Path, errors: Path | None = None
    ) -> GarantProcess:
        """Run `garant ARGUMENTS` with `environment` as its whole environment. Its output is appended to
        `log`, and so is standard error unless `errors` names another file."""
        log.touch()
        files = [str(log), str(errors or log)]
        request = json.dumps([list(arguments), dict(environment), str(Path.cwd()), *files])
        assert self._process.stdin is not None
        with self._lock:
            self._has_started.clear()
            self._process.stdin.write(request + "\n")
            self._process.stdin.flush()
            while not self._has_started.wait(0.2):
                assert self._process.poll() is None, "the starting process ended; its output says why"
            return self._started.pop()

    def _listen(self) -> None:
        """Read a line "PID" for each process that has started, and "PID STATUS" for each that has ended."""
        assert self._process.stdout is not None
        for line in self._process.stdout:
            pid, _, status = line.strip().partition(" ")
            if not status:
                self._running[int(pid)] = GarantProcess(int(pid))
                self._started.append(self._running[int(pid)])
                self._has_started.set()
            else:
                process = self._running.pop(int(pid))
                process.returncode = int(status)
                process.ended.set()


@cache
def process_starter(**variables: str) -> Starter:
    """The starting process, one for the whole test run; what it started ends with it. `variables` are for
    what a forked process cannot take from its own environment, such as LD_PRELOAD.

    To be called from the main thread first: the process ends with the thread that started it.
    """
    assert threading.current_thread() is threading.main_thread()
    process = subprocess.Popen(
        [sys.executable, "-m", "tests.system.faults.garant_processes"],
        cwd=ROOT,
        env=os.environ | variables,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        preexec_fn=ends_with_starter(),
    )
    starter = Starter(process)
    until_the_end.callback(starter.close)
    return starter


def foreign_environment() -> dict[str, str]:
    """The environment of this process, with `NO_QUIET_PERIOD` in place of Garant's settings."""
    foreign = {name: value for name, value in os.environ.items() if not name.startswith("GARANT_")}
    return foreign | NO_QUIET_PERIOD


def is_ready(port: int, path: str = "/ready") -> bool:
    """Whether the service at `port` says that it is ready."""
    try:
        return send_request("GET", f"http://{HOST}:{port}{path}", timeout_s=5).status == 200
    except OSError:
        return False


def change_clock(file: Path, seconds: float) -> None:
    """Set the wall clocks of the processes whose GARANT_TEST_CLOCK names `file` off by `seconds`, within
    50 ms. Their monotonic clocks go on as ever, as when the clock of a machine is changed."""
    new = file.with_suffix(".new")
    new.write_text(str(seconds))
    new.replace(file)


def _clock_offset() -> Callable[[], float]:
    """A function that returns by how many seconds this process's clock is off."""
    offset, last_read = 0.0, float("-inf")

    def read_offset() -> float:
        nonlocal offset, last_read
        if time.monotonic() - last_read >= _READ_CLOCK_EVERY_S:
            last_read = time.monotonic()
            try:
                offset = float(Path(os.environ[CLOCK]).read_text())
            except KeyError, FileNotFoundError:
                offset = 0.0
        return offset

    return read_offset


def _make_clock_changeable() -> None:
    """Let `time.time` and `time.time_ns` follow the file that GARANT_TEST_CLOCK names."""
    seconds, nanoseconds, offset = time.time, time.time_ns, _clock_offset()
    time.time = lambda: seconds() + offset()
    time.time_ns = lambda: nanoseconds() + round(offset() * 1_000_000_000)


def main() -> None:
    """Be the starting process: each line of standard input asks for a process."""
    _make_clock_changeable()
    for name in IMPORTED:
        importlib.import_module(name)
    importlib.import_module("services.console.staff.screen").find_screens()
    skip_version_pause()
    lengthen_timeouts(pytest.MonkeyPatch())
    gc.freeze()
    os.environ.clear()  # a process has only the variables that it was started with
    running: list[ForkedProcess] = []
    incomplete = b""
    while True:
        if select.select([0], [], [], 0.02)[0]:
            if not (data := os.read(0, 65_536)):
                return
            *lines, incomplete = (incomplete + data).split(b"\n")
            for arguments, environment, folder, *files in map(json.loads, lines):
                os.chdir(folder)
                running.append(ForkedProcess(arguments, environment, *map(Path, files)))
                print(running[-1].pid, flush=True)  # noqa: T201
        for process in list(running):
            if (status := process.poll()) is not None:
                running.remove(process)
                print(process.pid, status, flush=True)  # noqa: T201


if __name__ == "__main__":
    main()
