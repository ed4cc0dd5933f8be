"""Earlier commits of this repository, so that old and new code are measured side by side in one run."""

from __future__ import annotations

import io
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Callable
from inspect import getfile
from pathlib import Path
from typing import Any

import msgspec

BASELINE = "d4d05ede"
"""The commit with which the rows "beside the baseline" compare."""
NO_BASELINE = f"not measured: this clone has no commit {BASELINE}"
ROOT = Path(__file__).resolve().parents[1]

_CALL = """
import json, pathlib, sys
import bench.measured
result = getattr(bench.measured, sys.argv[1])(*json.loads(sys.argv[2]))
assert "garant" not in sys.modules, "the measured module must use the import paths of the baseline"
pathlib.Path("result.json").write_text(json.dumps(result))
"""


def unpack_commit(commit: str, folder: Path) -> bool:
    """Writes the files of `commit` into `folder`. Returns False if this clone does not have it."""
    try:
        packed = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return False
    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        archive.extractall(folder, filter="data")
    return True


def call_in_baseline(function: Callable[..., Any], *arguments: object) -> Any:
    """Calls a function of the benchmarks in a new process, and returns None without the baseline.

    The function's module is today's; all that it imports, and every Python process that it starts, is the
    baseline's. So that module uses the baseline's import paths, which the table of old paths keeps working
    here. Arguments and result travel as JSON.
    """
    with tempfile.TemporaryDirectory(prefix="garant-baseline-") as name:
        folder = Path(name)
        if not unpack_commit(BASELINE, folder):
            return None
        shutil.copy(__file__, folder / "bench")
        shutil.copy(getfile(function), folder / "bench" / "measured.py")
        command = [sys.executable, "-c", _CALL, function.__name__, msgspec.json.encode(arguments).decode()]
        environment = {**os.environ, "PYTHONPATH": name}
        subprocess.run(command, cwd=folder, env=environment, stdout=sys.stderr, check=True)
        return msgspec.json.decode((folder / "result.json").read_bytes())
