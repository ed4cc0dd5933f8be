"""Checks the storage to which `garant backup` writes. An error in `garant platform check` would block
restarts and upgrades. So only a malformed setting is an error, and any other problem is a warning."""

from __future__ import annotations

import multiprocessing
import os
from pathlib import Path

from click import UsageError

from cli.local.settings import ImageSettings
from garant.errors import OperatorError
from garant.home import home_folder
from shared.runtime.diagnosis import Diagnosis

_WAIT_S = 20


def diagnose_backups() -> list[Diagnosis]:
    if not os.environ.get("GARANT_BACKUP_TARGET"):
        return []
    # Use a subprocess, because a thread cannot be stopped while an NFS or S3 server hangs.
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        (result := pool.apply_async(_try_target)).wait(_WAIT_S)
        silence = Diagnosis("warning", "it does not answer: check the server of GARANT_BACKUP_TARGET.")
        return [result.get() if result.ready() else silence]


def _try_target() -> Diagnosis:
    from cli.backup import pace, settings, target  # pyarrow is large, and the check may share a pod's memory

    home, storage = home_folder(), None
    try:
        storage = target.open_target(settings.BackupSettings().target, home)
        target.check_target(storage, home, is_default=True)
    except (OperatorError, UsageError, OSError) as error:
        return Diagnosis("warning" if storage or isinstance(error, OSError) else "error", str(error))
    if (path := Path(storage.location)).is_absolute():
        folder = next(one for one in (path, *path.parents) if one.exists())
        if not os.access(folder, os.W_OK):
            return Diagnosis("warning", f"this user may not write to {folder}: change its owner.")
        own_disk = home if ImageSettings().in_compose else Path("/")  # a container's root is no disk
        if folder.stat().st_dev == own_disk.stat().st_dev:
            return Diagnosis("warning", f"{path} is on this server's own disk: mount another one there.")
    if not target.last_dump_file(storage, home).exists():  # a misspelt bucket looks like an empty one
        return Diagnosis("warning", f"no backup to {storage.location} is on record yet: run `garant backup`.")
    if (found := pace.read_pace(home)).every_hours > 1:
        return Diagnosis("warning", found.describe())
    return Diagnosis("ok", f"{storage.location} has the last backup")
