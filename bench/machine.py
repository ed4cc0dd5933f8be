"""The machine that measures: what it is, and whether other programs are using it."""

from __future__ import annotations

import os
import platform
import time
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path
from typing import Any

import psutil

from cli.local.jars import read_lock
from cli.local.local_kafka import DEPLOY

LIBRARIES = ("aiokafka", "faststream", "msgspec")
QUIET_PERCENT = 85
"""How idle the processors of a quiet machine are, at least. The rest is for a broker with nothing to do."""
_LOOK_S = 2.0


def machine(named: bool) -> dict[str, Any]:
    """Describes the machine, so that readers can judge the figures. `load` is its load just before, and
    `named` says whether the broker is named in the environment."""
    return {
        "part": "machine",
        "at": datetime.now(UTC).strftime("%Y-%m-%dT%H:%MZ"),
        "processor": _processor(),
        "cores": os.cpu_count(),
        "memory_gb": round(os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30),
        "system": f"{platform.system()} {platform.release()}",
        "python": platform.python_version(),
        **{name: version(name) for name in LIBRARIES},
        "kafka": "named in the environment" if named else _kafka(),
        "load": [round(each, 2) for each in os.getloadavg()],
    }


def _kafka() -> str:
    return next(jar.version for jar in read_lock(DEPLOY / "jars.lock") if jar.artifact.startswith("kafka_"))


def _processor() -> str:
    try:
        lines = Path("/proc/cpuinfo").read_text().splitlines()
    except OSError:
        return platform.processor()
    return next((line.partition(": ")[2] for line in lines if line.startswith("model name")), "unknown")


def wait_until_quiet(within_s: float) -> int:
    """Waits up to `within_s` seconds for a quiet machine. Returns how idle its processors are then (percent).

    The load average would not do: for a minute it still shows the part that has just ended.
    """
    deadline = time.monotonic() + within_s
    while True:
        idle = round(100 - float(psutil.cpu_percent(_LOOK_S)))
        if idle >= QUIET_PERCENT or time.monotonic() >= deadline:
            return idle
