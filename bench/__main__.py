"""`make bench`: measures everything in one go on a Kafka of its own (or the one named in the environment)."""

from __future__ import annotations

import argparse
import os
import sys
import tempfile
import time
import traceback
import uuid
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import msgspec
from kafka import KafkaAdminClient
from kafka.errors import KafkaError
from rich.console import Console
from rich.table import Table

from bench import report
from bench.machine import QUIET_PERCENT, machine, wait_until_quiet
from bench.parts import PARTS
from bench.results import Result, find_results, read_lines
from bench.throughput import Line
from shared.settings import KafkaSettings
from tests.kit.broker import running_broker


def _arguments() -> argparse.ArgumentParser:
    arguments = argparse.ArgumentParser(prog="python -m bench", description=__doc__)
    add = arguments.add_argument
    add("--only", nargs="+", choices=PARTS, default=list(PARTS), help="some parts only, in this order")
    add("--outages", type=int, default=300, help="outages ended in the latency part")
    add("--tickets", type=int, default=100_000, help="open tickets of the support part")
    add("--emails", type=int, default=1_000, help="emails of the intake part")
    add("--targets", type=int, default=100_000, help="of the restart and memory parts")
    add("--subscriptions", type=int, default=20_000, help="of the same parts")
    add("--customers", type=int, default=10_000, help="of the parts on billing, pages and replays")
    add("--invoices", type=int, default=10_000, help="of the invoice-day part")
    add("--seconds", type=float, default=15.5, help="duration of each run of the agent")
    add("--updates", type=int, default=300, help="of the running status page that are timed")
    add("--flapping", type=int, default=1_000, help="targets of the bad-day part; each changes every 50 s")
    add("--subscribers", type=int, default=100, help="of the same part")
    add("--minutes", type=float, default=5, help="for which its targets flap")
    add("--wait", type=float, default=20, help="seconds to wait for a quiet machine before and after a part")
    add(
        "--from",
        dest="saved",
        nargs="+",
        type=Path,
        metavar="FILE",
        help="read saved output; measure nothing",
    )
    add("--write", action="store_true", help=f"renew the figures of these parts in {report.PAGE.name}")
    add("--even-if-busy", action="store_true", help="also write what a busy machine measured, marked as such")
    return arguments


def main() -> None:
    """Prints the raw lines as they come and the summary last; with --write, renews the page. Exits with
    status 1 if a part failed or was not written."""
    arguments = _arguments()
    chosen = arguments.parse_args()
    console = Console(stderr=True, markup=False, highlight=False)
    try:
        if chosen.write:
            for name in chosen.only:  # a missing list shows before the run, not after it
                report.block(report.PAGE.read_text(), name)
        lines = [line for file in chosen.saved for line in read_lines(file)] if chosen.saved else None
        found = find_results(_run(chosen, console) if lines is None else lines)
    except (OSError, ValueError) as error:
        arguments.exit(2, f"{error}\n")
    results = [found[name] for name in chosen.only if name in found]
    if not results:
        arguments.exit(1, "there is no result of any of these parts\n")
    console.print(_table(results))
    problems = [f"{each.name}: failed or was interrupted" for each in results if not each.complete]
    complete = [each for each in results if each.complete]
    for each in complete:
        if not each.quiet:
            idle = "unknown" if each.idle_percent is None else f"{each.idle_percent} %"
            console.print(f"{each.name}: the machine was not quiet (idle: {idle}, not {QUIET_PERCENT} %)")
            if chosen.write and not chosen.even_if_busy:
                problems.append(f"{each.name}: not written; measure it again, or add --even-if-busy")
    if chosen.write and (written := [each for each in complete if each.quiet or chosen.even_if_busy]):
        report.PAGE.write_text(report.renew(report.PAGE.read_text(), written))
        console.print(f"written to {report.PAGE}: {', '.join(each.name for each in written)}")
    if problems:
        sys.exit("\n".join(problems))


def _run(chosen: argparse.Namespace, console: Console) -> list[Line]:
    """Measures, and prints each line as it comes. Ctrl-C ends the run and keeps what is measured."""
    lines = []
    with tempfile.TemporaryDirectory() as home, running_broker(Path(home) / "kafka", console) as bootstrap:
        try:
            for line in _measure(bootstrap, chosen):
                print(msgspec.json.encode(line).decode(), flush=True)
                lines.append(line)
        except KeyboardInterrupt:
            console.print("interrupted")
    return lines


def _measure(bootstrap: str, chosen: argparse.Namespace) -> Iterator[Line]:
    yield machine(named="GARANT_KAFKA_BOOTSTRAP" in os.environ)
    idle = wait_until_quiet(chosen.wait)
    for name in chosen.only:
        yield {"part": "began", "name": name, "command": _command(name, chosen), "idle_percent": idle}
        settings = KafkaSettings(bootstrap=bootstrap, prefix=f"bench-{uuid.uuid4().hex[:8]}-")
        began, failed = time.monotonic(), False
        try:
            yield from PARTS[name].measure(settings, chosen)
        except Exception:  # the other parts go on
            traceback.print_exc()
            failed = True
        finally:
            _clean(settings)
        took_s, idle = round(time.monotonic() - began), wait_until_quiet(chosen.wait)
        yield {"part": "ended", "name": name, "failed": failed, "took_s": took_s, "idle_percent": idle}


def _command(name: str, chosen: argparse.Namespace) -> str:
    """The command that measures the part `name` again, with the same sizes."""
    usual, given = _arguments().get_default, vars(chosen)
    sizes = "".join(f" --{each} {given[each]}" for each in PARTS[name].options if given[each] != usual(each))
    return f"python -m bench --only {name}{sizes}"


def _clean(settings: KafkaSettings) -> None:
    try:
        with closing(KafkaAdminClient(bootstrap_servers=settings.bootstrap)) as admin:
            admin.delete_topics([name for name in admin.list_topics() if name.startswith(settings.prefix)])
    except KafkaError as error:  # no reason to lose what was measured
        print(f"the topics {settings.prefix}* are not deleted: {error}", file=sys.stderr)


def _table(results: list[Result]) -> Table:
    table = Table("What", "Measured")
    for result in results:
        for row in result.rows:
            table.add_row(*row)
        table.add_section()
    return table


if __name__ == "__main__":
    main()
