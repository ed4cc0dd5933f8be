"""Measures the whole command `garant replay FILE`, including its start."""

from __future__ import annotations

import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from statistics import median
from typing import Any

from bench.row import Row

# Linux counts a parent's memory towards the peak of its child, so a small process has to start the command.
_LAUNCHER = """
import resource, subprocess, sys
subprocess.run([sys.executable, "-m", "garant", "replay", sys.argv[1]], stdout=subprocess.DEVNULL, check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10))
"""
_ROUNDS = 3


def measure(what: str, lines: Iterable[bytes]) -> dict[str, Any]:
    """Replays the history in `lines` three times. Returns the median time, the peak memory and the digest.
    `what` describes the history on the benchmarks' page."""
    with tempfile.TemporaryDirectory() as folder:
        file, times = Path(folder) / "history.jsonl", []
        with file.open("wb") as written:
            written.writelines(lines)
        for _ in range(_ROUNDS):
            began = time.monotonic()
            command = [sys.executable, "-c", _LAUNCHER, str(file)]
            done = subprocess.run(command, capture_output=True, text=True, check=True)
            times.append(time.monotonic() - began)
    return {
        "part": "replay",
        "what": what,
        "wall_s": round(median(times), 1),
        "mib": round(float(done.stdout)),
        "digest": done.stderr.partition("digest ")[2].split()[0],
    }


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "replay":
        return []
    return [Row(f"A year with {line['what']}", f"{line['wall_s']} s, in {line['mib']} MiB of memory")]
