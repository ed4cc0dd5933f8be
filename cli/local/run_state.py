"""The file GARANT_HOME/run.json, in which `garant up` lists its processes for other commands to read."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from msgspec import DecodeError, Struct, ValidationError, json

from garant.errors import OperatorError
from shared.security.private_files import make_private_folder

UNFINISHED_RESTORE = "restore-unfinished"
KNOWN_DATABASES = ".known-databases"
"""The folder in GARANT_HOME with the identity of each database that was backed up."""


class AlreadyRuns(OperatorError):
    """Another `garant up` uses this folder."""


class Component(Struct, frozen=True):
    """A process that `garant up` runs. Its `state` has been starting, ready or restarting since `since_ms`
    (Unix time). `pid` is None while no process runs, and `ready_url` is None if it has no HTTP check."""

    name: str
    pid: int | None
    state: str
    since_ms: int
    ready_url: str | None
    ports: tuple[int, ...]
    log: str


class Run(Struct, frozen=True):
    """One `garant up`: its own process id, the address of its Kafka, and what it runs."""

    pid: int
    bootstrap: str
    components: tuple[Component, ...] = ()


def write_run(home: Path, run: Run) -> None:
    """Atomically replaces run.json in `home` with `run`."""
    new = home / "run.json.new"
    new.write_bytes(json.format(json.encode(run), indent=2) + b"\n")
    new.replace(home / "run.json")


def read_run(home: Path) -> Run | None:
    """Returns the current run; None if `garant up` is not running."""
    if not _is_locked(home):
        return None
    try:
        return json.decode((home / "run.json").read_bytes(), type=Run)
    except OSError, DecodeError, ValidationError:
        return None


@contextmanager
def lock_home(home: Path, *, restores: bool = False) -> Iterator[None]:
    """Prevents another `garant up` in the same folder. Raises AlreadyRuns.

    The kernel releases the lock when the process ends, even if it is killed.
    """
    if (home / UNFINISHED_RESTORE).exists() and not restores:
        raise OperatorError(f"The restore into {home} has not finished. Run `garant restore` again.")
    make_private_folder(home)
    lock = os.open(home / "run.lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
    try:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            run = read_run(home)
            pid = f" (pid {run.pid})" if run else ""
            raise AlreadyRuns(
                f"Garant is already running in {home}{pid}. See it with `garant ps`, stop it with `garant "
                "down`, or set GARANT_HOME to another folder."
            ) from None
        yield
        (home / "run.json").unlink(missing_ok=True)
    finally:
        os.close(lock)


def _is_locked(home: Path) -> bool:
    try:
        lock = os.open(home / "run.lock", os.O_RDWR | os.O_CLOEXEC)
    except OSError:
        return False
    try:
        # A shared lock, so that two commands that check at the same time do not see each other as a run.
        fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError:
        return True
    finally:
        os.close(lock)
    return False
