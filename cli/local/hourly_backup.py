"""Starts `garant backup --scheduled` every hour under `garant up`. That command skips some runs if backups
are slow, and reports its failures. The support service notices a missing backup."""

from __future__ import annotations

import os
import shutil
import sys
import time
from contextlib import suppress
from pathlib import Path

from cli.local.supervisor import Program, Supervisor
from shared.runtime.settings_file import SETTINGS_FILE, blank_loaded_settings

_HOUR_S, _NAME, _STARTED = 3_600, "backup", ".backup-started"


def is_backup_due(started_s: float, now_s: float) -> bool:
    """Whether an hour has passed since `started_s`, even while Garant was off, or the clock was set back."""
    return not 0 <= now_s - started_s < _HOUR_S


def start_due_backup(supervisor: Supervisor, home: Path) -> None:
    """Starts a backup, unless one is running or has started within the last hour."""
    started, now_s = home / _STARTED, time.time()
    is_due = not started.exists() or is_backup_due(started.stat().st_mtime, now_s)
    if is_due and not _is_running(supervisor):
        started.touch()
        os.utime(started, (now_s, now_s))  # the clock of a network file system may differ from ours
        limit = ("timeout", "20h") if shutil.which("timeout") else ()
        command = (*limit, "nice", sys.executable, "-P", "-m", "garant", "backup", "--scheduled")
        # The backup reads garant.env itself, so that a new target or passphrase applies without a restart.
        env = blank_loaded_settings() | {"GARANT_HOME": str(home)}
        supervisor.start([Program(_NAME, command, once=True)], env)


def forget_outdated_backup(home: Path) -> None:
    """Makes a backup due at once if the settings were edited since the last one, so that a new target is
    tried at Garant's start, while somebody is watching."""
    with suppress(FileNotFoundError):
        # The marker's mtime is by this process's clock. Its ctime is by the disk's, like the settings' mtime.
        if (home / SETTINGS_FILE).stat().st_mtime > (home / _STARTED).stat().st_ctime:
            (home / _STARTED).unlink()


def forget_running_backup(supervisor: Supervisor, home: Path) -> None:
    """Lets the next start repeat a backup that Garant's shutdown is about to interrupt."""
    if _is_running(supervisor):
        (home / _STARTED).unlink(missing_ok=True)


def _is_running(supervisor: Supervisor) -> bool:
    return any(one.name == _NAME for one in supervisor.components())
