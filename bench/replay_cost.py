"""What the whole command `garant replay FILE` costs, in this checkout or in another one."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

# Linux counts a parent's memory towards the peak of its child, so a small process has to start the command.
_LAUNCHER = """
import resource, subprocess, sys
command = [sys.executable, "-c", "from cli.main import run; run()", "replay", sys.argv[1]]
subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(used.ru_utime + used.ru_stime, used.ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10))
"""


class Cost(NamedTuple):
    """The processor time and the peak memory of a replay, the digest that it printed, and its wall time."""

    cpu_s: float
    mib: float
    digest: str
    wall_s: float = 0


def compile_source(checkout: Path, folder: Path) -> None:
    """Replays nothing, so that no measured replay pays for compiling its source into `folder`."""
    (empty := folder / "empty").touch()
    measure_cost(checkout, empty, folder)


@contextmanager
def replay_together(checkouts: Sequence[Path], file: Path, folder: Path) -> Iterator[list[Future[Cost]]]:
    """Replays `file` with all checkouts at once. On Linux they and the caller take turns on one core, so that
    a machine whose speed drifts slows them all alike."""
    cores = os.sched_getaffinity(0) if sys.platform == "linux" else set()
    if cores:
        os.sched_setaffinity(0, {min(cores)})
    try:
        with ThreadPoolExecutor(len(checkouts)) as threads:
            yield [threads.submit(measure_cost, checkout, file, folder) for checkout in checkouts]
    finally:
        if cores:
            os.sched_setaffinity(0, cores)


def measure_cost(checkout: Path, file: Path, folder: Path) -> Cost:
    """Replays `file` with the code in `checkout`, where `python -c` looks for modules first."""
    environment = {"PYTHONPYCACHEPREFIX": str(folder / "compiled")}
    command, began = [sys.executable, "-c", _LAUNCHER, str(file)], time.monotonic()
    done = subprocess.run(command, cwd=checkout, env=environment, capture_output=True, text=True, check=True)
    cpu_s, mib = map(float, done.stdout.split())
    return Cost(cpu_s, mib, done.stderr.partition("digest ")[2].split()[0], time.monotonic() - began)
