"""Runs `garant backup --scheduled` every hour, like the timer of `garant server`. That command skips some
runs if backups are slow, and reports its failures. The support service notices a missing backup."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from pathlib import Path

_HOUR_S, _DUE_AT_S = 3_600, 15 * 60
_COMMAND = ("timeout", "20h", "nice", "garant", "backup", "--scheduled")


def is_backup_due(tried_s: float, now_s: float) -> bool:
    """Whether a backup time (hh:15 of every hour) has passed since `tried_s`, even while Garant was off."""
    return (now_s - _DUE_AT_S) // _HOUR_S != (tried_s - _DUE_AT_S) // _HOUR_S


async def back_up_nightly(home: Path) -> None:
    """Starts each backup when it is due, until this task is cancelled."""
    attempt = home / ".nightly-backup"
    while True:
        if not attempt.exists():
            attempt.touch()
        elif is_backup_due(attempt.stat().st_mtime, time.time()):
            backup = await asyncio.create_subprocess_exec(*_COMMAND)
            try:
                await backup.wait()
            finally:
                with suppress(ProcessLookupError):
                    backup.terminate()
            attempt.touch()
        await asyncio.sleep(60)
