"""A failpoint does nothing unless it is armed; then it kills the process at its passage."""

from __future__ import annotations

import subprocess
import sys

from tests.kit.failpoints import POINTS, ROOT

PROGRAM = """
from shared.runtime.failpoints import failpoint
for turn in range(3):
    failpoint("outbox.read")
    failpoint("outbox.marked")
    print(turn, flush=True)
"""


def test_each_failpoint_has_a_name_of_its_own() -> None:
    assert len(POINTS) == len(set(POINTS)) > 50


def test_an_armed_failpoint_kills_the_process_at_its_passage() -> None:
    environment = {"PYTHONPATH": str(ROOT)}
    armed = {"GARANT_FAILPOINTS": "sla.uptime.read, outbox.marked:2"}
    killed = subprocess.run(
        [sys.executable, "-c", PROGRAM], env=environment | armed, capture_output=True, text=True
    )
    assert (killed.returncode, killed.stdout) == (-9, "0\n")
    unharmed = subprocess.run([sys.executable, "-c", PROGRAM], env=environment, capture_output=True)
    assert unharmed.returncode == 0
