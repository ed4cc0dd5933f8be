"""`python -m tests.system.faults`: injects one fault after another, and prints what became of each; `make
faults`.

Exit status 1 when anything is lost, doubled or wrong. The command that repeats it is printed.
"""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from rich.console import Console
from rich.table import Table

from tests.system.faults.fault_run import FaultRun, fault_run
from tests.system.faults.faults import FAULTS, Fault
from tests.system.faults.installation import InstallationFailed
from tests.system.faults.small_disk import NotMounted, SmallDisk, small_disk
from tests.system.faults.verifier import Report

DISK_MB = 3_000
COLUMNS = ("times", "in flight", "credits", "warnings", "lost", "doubled", "wrong", "seconds")


class Result(NamedTuple):
    """What became of a fault: a number for each of the COLUMNS."""

    fault: str
    numbers: tuple[int, ...]
    errors: list[str]
    repeat_with: str


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.system.faults", description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="of the stories and of every random choice")
    parser.add_argument("--only", default="", help="faults by name, separated by commas; by default all")
    parser.add_argument("--stories", type=int, help="stories for each fault, instead of its own number")
    options = parser.parse_args()
    names = [name for name in options.only.split(",") if name]
    if unknown := set(names) - {fault.name for fault in FAULTS}:
        parser.error(
            f"no such fault: {', '.join(unknown)}; there are {', '.join(one.name for one in FAULTS)}"
        )
    faults = [fault for fault in FAULTS if fault.name in names or not names]
    console, began = Console(soft_wrap=True, highlight=False), time.monotonic()
    folder = Path(tempfile.mkdtemp(prefix="garant-faults-"))

    def report(text: str) -> None:
        console.print(f"{time.monotonic() - began:7.1f} s  {text}", markup=False)

    with ExitStack() as stack:
        disk: SmallDisk | None = None
        if "disk-full" in [fault.name for fault in faults]:
            disk = stack.enter_context(small_disk(folder / "disk", DISK_MB))
            if isinstance(disk, NotMounted):
                report(f"disk-full is NOT tried: no small disk can be mounted ({disk.why}); it takes root")
                faults, disk = [fault for fault in faults if fault.name != "disk-full"], None
        try:
            run = stack.enter_context(fault_run(folder, options.seed, report, disk, is_long=True))
            results = run_faults(run, faults, options.seed, options.stories)
        except InstallationFailed:
            report(f"logs and data: {folder}")
            raise
    print_results(console, results)
    if any(result.errors for result in results):
        report(f"logs and data: {folder}")
        return 1
    shutil.rmtree(folder, ignore_errors=True)
    return 0


def run_faults(run: FaultRun, faults: Sequence[Fault], seed: int, stories: int | None) -> list[Result]:
    """Inject each fault, and verify what it has left."""
    results, before = [], Report()
    for fault in faults:
        began = time.monotonic()
        if fault.name == "poison":  # afterwards `garant verify` finds what strangers have published
            run.run_garant_verify()
        count = (fault.long or 0) if stories is None else stories
        times, in_flight = run.inject(fault, count)
        report = run.verify(run.prefix(fault))
        numbers = (
            *(times, in_flight),
            *(report.counts[name] - before.counts[name] for name in ("credits", "warnings")),
            *(len(report.of(kind)) for kind in ("lost", "doubled", "wrong")),
            round(time.monotonic() - began),
        )
        command = (
            f"{sys.executable} -m tests.system.faults --seed {seed} --only {fault.name} --stories {count}"
        )
        results.append(Result(fault.name, numbers, [str(error) for error in report.errors[:20]], command))
        before = report
    if "poison" not in [fault.name for fault in faults]:
        run.run_garant_verify()
    return results


def print_results(console: Console, results: Sequence[Result]) -> None:
    table = Table("fault", box=None, header_style="bold", pad_edge=False)
    for name in COLUMNS:
        table.add_column(name, justify="right")
    for result in results:
        table.add_row(result.fault, *(f"{number:,}" for number in result.numbers))
    console.print(table)
    for result in results:
        if result.errors:
            console.print(f"{result.fault}:", *result.errors, sep="\n  ", markup=False)
            console.print(f"repeat it with: {result.repeat_with}", markup=False)


if __name__ == "__main__":
    sys.exit(main())
