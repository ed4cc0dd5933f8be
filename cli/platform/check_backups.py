"""Checks the storage to which `garant backup` writes. An error in `garant platform check` would block
restarts and upgrades. So only a malformed setting is an error, and any other problem is a warning."""

from __future__ import annotations

import multiprocessing
import os
from pathlib import Path

from click import UsageError

from cli.backup.settings import find_local_folder
from cli.local.empty.installation import is_marked_empty
from garant.errors import OperatorError
from garant.home import home_folder
from shared.runtime.diagnosis import Diagnosis
from shared.security.backup_passphrase import is_confirmation_awaited

_WAIT_S = 20


def diagnose_backups() -> list[Diagnosis]:
    if not os.environ.get("GARANT_BACKUP_TARGET"):
        beside = f"backups stay in {find_local_folder()}, and would be lost with this machine"
        warning = Diagnosis("warning", f"{beside}: set GARANT_BACKUP_TARGET to a place on another one.")
        return [warning] if is_marked_empty(home_folder()) else []
    # Use a subprocess, because a thread cannot be stopped while an NFS or S3 server hangs.
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        (result := pool.apply_async(_try_target)).wait(_WAIT_S)
        silence = Diagnosis("warning", "it does not answer: check the server of GARANT_BACKUP_TARGET.")
        return [result.get() if result.ready() else silence]


def _try_target() -> Diagnosis:
    # pyarrow is large, and the check may share a pod's memory.
    from cli.backup import encryption, pace, settings, target

    home, storage = home_folder(), None
    try:
        storage = target.open_target((chosen := settings.BackupSettings()).target, home)
        target.check_target(storage, home, is_default=True)
        is_plain = not (chosen.read_passphrase() or chosen.unencrypted)
    except (OperatorError, UsageError, OSError) as error:
        return Diagnosis("warning" if storage or isinstance(error, OSError) else "error", str(error))
    if (path := Path(storage.location)).is_absolute():
        folder = next(one for one in (path, *path.parents) if one.exists())
        if not os.access(folder, os.W_OK):
            return Diagnosis("warning", f"this user may not write to {folder}: change its owner.")
        if not target.is_on_another_machine(storage, home):
            return Diagnosis("warning", f"{path} is on this server's own disk: mount a share there.")
    if is_plain:
        return Diagnosis("warning", encryption.PLAIN_TEXT_ADVICE)
    if not target.last_dump_file(storage, home).exists():  # a misspelt bucket looks like an empty one
        return Diagnosis("warning", f"no backup to {storage.location} is on record yet: run `garant backup`.")
    if (found := pace.read_pace(home)).every_hours > 1:
        return Diagnosis("warning", found.describe())
    if is_confirmation_awaited(home):
        return Diagnosis("warning", "only the secrets are encrypted: Today asks an admin for the passphrase.")
    return Diagnosis("ok", f"{storage.location} has the last backup")
