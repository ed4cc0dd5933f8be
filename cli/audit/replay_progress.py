"""Shows a replay's progress on standard error, and at the end its digests and speed."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from types import TracebackType
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from rich.progress import Progress

_UPDATE_EVERY = 500


class ReplayProgress:
    """A progress bar with events per second, if standard error is a terminal. `total` is None while the
    number of events is unknown. Set `hidden` if the bar would be mixed with other output."""

    def __init__(self, total: int | None = None, *, hidden: bool = False) -> None:
        self.events = 0
        self._began = time.monotonic()
        self._bar = None if hidden else _create_bar(total)

    @property
    def is_shown(self) -> bool:
        return self._bar is not None

    def __enter__(self) -> ReplayProgress:
        if self._bar is not None:
            self._bar.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._bar is not None:
            self._bar.stop()

    def expect(self, total: int) -> None:
        if self._bar is not None:
            self._bar.update(self._bar.task_ids[0], total=total)

    def advance(self, events: int) -> None:
        self.events += events
        if self._bar is not None:
            rate = f"{self.events:,} events, {self.events / self._seconds():,.0f} a second"
            self._bar.update(self._bar.task_ids[0], completed=self.events, description=rate)

    def count(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Yields `lines`, and counts them as they are used."""
        number = 0
        for number, line in enumerate(lines, 1):
            yield line
            if number % _UPDATE_EVERY == 0:
                self.advance(_UPDATE_EVERY)
        self.advance(number % _UPDATE_EVERY)

    def print_summary(self, digests: Mapping[int, bytes]) -> None:
        """Prints the running digest of each partition, and how long the replay took. Whoever replays the same
        history gets the same digests."""
        for partition, digest in sorted(digests.items()):
            click.echo(f"partition {partition}: digest {digest.hex()}", err=True)
        seconds = self._seconds()
        click.echo(
            f"{self.events:,} events in {seconds:.1f} s, {self.events / seconds:,.0f} a second", err=True
        )

    def _seconds(self) -> float:
        return max(time.monotonic() - self._began, 0.001)


def _create_bar(total: int | None) -> Progress | None:
    """Returns a bar if standard error is a terminal, or the environment tells `rich` to treat it as one."""
    if not sys.stderr.isatty() and not os.environ.keys() & {"FORCE_COLOR", "TTY_COMPATIBLE"}:
        return None  # without importing `rich`, which takes longer than a short replay
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn, TimeRemainingColumn

    console = Console(stderr=True)
    if not console.is_terminal:
        return None
    columns = (BarColumn(), TextColumn("{task.description}"), TimeRemainingColumn())
    bar = Progress(*columns, console=console, transient=True)
    bar.add_task("reading", total=total)
    return bar
