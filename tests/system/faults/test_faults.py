"""The short form of the faults; `make faults` runs the long one (docs/explanation/guarantees.md)."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from tests.system.faults.fault_run import fault_run
from tests.system.faults.faults import FAILPOINTS, FAULTS

SEED = 5


@pytest.mark.needs("initdb")
@pytest.mark.scenario
@pytest.mark.slow
def test_whatever_breaks_nothing_is_lost_and_nothing_doubled(tmp_path: Path) -> None:
    """Instances, broker and database are killed, also at each failpoint. An instance stands still, or loses
    its network; clocks change; snapshots are damaged; records are repeated, and some are unreadable. The ids
    of what is lost, doubled or wrong begin with the name of the fault."""
    began = time.monotonic()

    def report(text: str) -> None:
        print(f"{time.monotonic() - began:7.1f} s  {text}")  # noqa: T201

    with fault_run(tmp_path, SEED, report, is_long=False) as run:
        for fault in FAULTS:
            if fault.short is None:
                continue
            if fault.name == "poison":  # afterwards `garant verify` finds what strangers have published
                run.run_garant_verify()
            times = run.inject(fault, fault.short).times
            assert times >= (len(FAILPOINTS) if fault.name == "failpoints" else 1)
        result = run.verify()
    assert result.ok, (
        f"repeat it with: .venv/bin/python -m tests.system.faults --seed {SEED} --only FAULT\n{result}"
    )
    assert result.counts["credits"] + result.counts["warnings"] > 250
