"""Spaces out scheduled backups, so that they take about a twelfth of the server's time at most."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from msgspec import DecodeError, Struct, json

from shared.security.private_files import write_atomically

_FILE, _HOUR_S, _MOST_S_AN_HOUR = ".backup-pace", 3_600, 300


class Pace(Struct, frozen=True):
    """When the last backup began, and how long the last two took, whether or not they succeeded."""

    began_s: float = 0
    took_s: tuple[float, float] = (0, 0)

    @property
    def every_hours(self) -> int:
        """The hours between scheduled backups. The faster of the last two runs decides, because a run that
        checks the whole archive is unusually slow."""
        return min(max(math.ceil(min(self.took_s) / _MOST_S_AN_HOUR), 1), 24)

    def is_due(self, now_s: float) -> bool:
        """Whether a scheduled backup should run now. It also runs if the clock was set back."""
        waited_hours = round((now_s - self.began_s) / _HOUR_S)  # schedulers are not exact to the second
        return self.every_hours == 1 or not 0 <= waited_hours < self.every_hours

    def describe(self) -> str:
        return f"Backups take over five minutes, so scheduled ones run only every {self.every_hours} hours."


def read_pace(home: Path) -> Pace:
    with suppress(OSError, DecodeError):
        return json.decode((home / _FILE).read_bytes(), type=Pace)
    return Pace()


@contextmanager
def record_pace(home: Path) -> Iterator[None]:
    began_s, start = time.time(), time.monotonic()
    try:
        yield
    finally:
        pace = Pace(began_s, (read_pace(home).took_s[1], time.monotonic() - start))
        with suppress(OSError):  # a full disk must not hide the run's own result
            write_atomically(home / _FILE, json.encode(pace))
