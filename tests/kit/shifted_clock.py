"""Runs processes on another date, Kafka and PostgreSQL included. Needs Linux and `cc`.

    python -m tests.kit.shifted_clock 2029-02-28 make test

The command runs on that date in UTC, at the present time of day. Install first what it would download: on
that date, the certificates of servers may have expired.

This module imports only the standard library, so that it runs before `make install`.
"""

from __future__ import annotations

import argparse
import math
import mmap
import os
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from datetime import UTC, date, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

_SOURCE = Path(__file__).with_name("shift_clock.c")


class MovableClock:
    """The wall clock of all processes that have `environment`. It starts as this process's clock, and runs on
    from wherever it is moved. Its files are kept in `folder`."""

    def __init__(self, folder: Path) -> None:
        path = folder / "ahead_s"
        path.write_bytes(bytes(8))
        with path.open("r+b") as file:
            self._ahead_s = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self.environment = {"LD_PRELOAD": _compile_library(folder), "AHEAD_FILE": str(path)}

    def now(self) -> datetime:
        """The time that those processes see."""
        return datetime.fromtimestamp(time.time() + self._ahead_s[0], UTC)

    def move_to(self, instant: datetime) -> None:
        """Sets the clock to `instant`, or less than a second later, also in processes that are running."""
        self._ahead_s[0] = math.ceil(instant.timestamp() - time.time())


def movable_clock_variables(environment: Mapping[str, str]) -> dict[str, str]:
    """The part of `environment` that comes from a `MovableClock`, if any does."""
    return {name: environment[name] for name in ("LD_PRELOAD", "AHEAD_FILE") if "AHEAD_FILE" in environment}


def _compile_library(folder: Path) -> str:
    library = folder / "shift_clock.so"
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", _SOURCE, "-o", library, "-ldl"], check=True)
    library.chmod(0o755)
    return str(library)


def _run_on(day: date, command: list[str]) -> int:
    """Returns the command's exit status, as a shell would."""
    already_ahead_s = int(os.environ.get("AHEAD_S", "0"))
    ahead_s = already_ahead_s + int((day - datetime.now(UTC).date()).total_seconds())
    with TemporaryDirectory(prefix="garant-clock-") as folder:
        Path(folder).chmod(0o755)  # PostgreSQL runs as another user
        shifted = {"LD_PRELOAD": _compile_library(Path(folder)), "AHEAD_S": str(ahead_s)}
        with subprocess.Popen(command, env=os.environ | shifted) as process:
            signal.signal(signal.SIGINT, signal.SIG_IGN)  # the terminal sends Ctrl-C to the command, too
            signal.signal(signal.SIGTERM, lambda *_: process.terminate())
            status = process.wait()
    return status if status >= 0 else 128 - status


def main() -> None:
    """Runs the command of the command line on its date."""
    parser = argparse.ArgumentParser(
        "python -m tests.kit.shifted_clock", description="Run a program on a date."
    )
    parser.add_argument("day", type=date.fromisoformat, metavar="YYYY-MM-DD")
    parser.add_argument("program")
    parser.add_argument("arguments", nargs=argparse.REMAINDER)
    given = parser.parse_args()
    sys.exit(_run_on(given.day, [given.program, *given.arguments]))


if __name__ == "__main__":
    main()
