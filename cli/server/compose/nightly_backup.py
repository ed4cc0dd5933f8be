"""Runs `garant backup --scheduled` every hour, as the timer of `garant server` does. That command skips hours
if it is slow and reports its failure, and the support service notices a backup that is missing."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from pathlib import Path

_HOUR_S, _DUE_AT_S = 3_600, 15 * 60
_COMMAND = ("timeout", "20h", "nice", "garant", "backup", "--scheduled")


def is_backup_due(tried_s: float, now_s: float) -> bool:
    """Whether a quarter past an hour has come since the last attempt, even while Garant was stopped."""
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
