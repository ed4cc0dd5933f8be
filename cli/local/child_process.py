"""Child processes that end when the process that started them ends."""

from __future__ import annotations

import ctypes
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from pkgutil import resolve_name

_PR_SET_PDEATHSIG = 1
_PR_SET_NAME = 15
_libc = ctypes.CDLL(None, use_errno=True) if sys.platform == "linux" else None


class ForkedProcess:
    """A `garant` command in a process that is forked from this one. It starts at once, and shares the memory
    of imported modules. This process must have no other threads."""

    def __init__(
        self, arguments: Sequence[str], env: Mapping[str, str], log: Path, errors: Path | None = None
    ) -> None:
        """Forks and runs the command, with `env` added to the environment. Its output is appended to `log`,
        and so is its standard error unless `errors` names another file."""
        tie = ends_with_starter()
        self._status: int | None = None
        self.pid = os.fork()
        if self.pid == 0:
            status = 1
            try:
                tie()
                status = _run_garant(arguments, env, log, errors or log)
            finally:
                os._exit(status)

    def poll(self) -> int | None:
        """Returns the exit status (negative if a signal ended the process), or None while it runs."""
        if self._status is None:
            ended, status = os.waitpid(self.pid, os.WNOHANG)
            if ended:
                self._status = os.waitstatus_to_exitcode(status)
        return self._status

    def wait(self, timeout: float | None = None) -> int:
        """Waits for the process to end, and returns its exit status. Raises subprocess.TimeoutExpired."""
        deadline = None if timeout is None else time.monotonic() + timeout
        while (status := self.poll()) is None:
            if deadline is not None and time.monotonic() >= deadline:
                raise subprocess.TimeoutExpired("garant", timeout or 0)
            time.sleep(0.01)
        return status

    def terminate(self) -> None:
        self._send(signal.SIGTERM)

    def kill(self) -> None:
        self._send(signal.SIGKILL)

    def _send(self, number: signal.Signals) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)


def _run_garant(arguments: Sequence[str], env: Mapping[str, str], log: Path, errors: Path) -> int:
    """Runs the command in this process, and returns its exit status."""
    os.setsid()  # Ctrl-C only reaches the starter, which stops its children in order
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    for number, file in ((1, log), (2, errors)):
        os.dup2(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600), number)
    os.closerange(3, 1024)  # close the parent's files, above all its lock
    if _libc is not None:
        _libc.prctl(_PR_SET_NAME, f"garant {arguments[-1]}".encode())
    os.environ.update(env)
    sys.argv = ["garant", *arguments]
    try:
        resolve_name("cli.main:run")()  # run the entry point, as a newly started program would
    except SystemExit as end:
        return end.code if isinstance(end.code, int) else int(end.code is not None)
    except BaseException:
        sys.excepthook(*sys.exc_info())
        return 1
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
    return 0


def ends_with_starter() -> Callable[[], None]:
    """Returns a function for a child process to call, for example as `preexec_fn`. Linux then sends the child
    SIGTERM when this process ends, even by `kill -9`. On other systems the child keeps running.

    Start such children from the main thread, because Linux sends the signal as soon as the forking thread
    ends.
    """
    starter = os.getpid()

    def tie() -> None:
        if _libc is not None:
            _libc.prctl(_PR_SET_PDEATHSIG, signal.SIGTERM)
            if os.getppid() != starter:
                os._exit(1)  # the starter died between fork and prctl

    return tie


def stop_process(process: subprocess.Popen[bytes] | ForkedProcess, grace_s: float) -> int:
    """Asks the process to end, kills it after `grace_s`, and returns its exit status."""
    if process.poll() is None:
        process.terminate()
        try:
            process.wait(grace_s)
        except subprocess.TimeoutExpired:
            process.kill()
    return process.wait()
