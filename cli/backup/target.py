"""Makes sure that a backup goes where the last one went. A share that is not mounted looks like an empty
folder, so GARANT_HOME remembers the last dump at each target."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

import click

from cli.archive.storage import Storage
from cli.backup.dumps import list_dumps
from garant.client import SUPPORT
from garant.client.support.backups import GET_BACKUPS
from garant.errors import OperatorError
from shared.security.private_files import make_private_folder, write_atomically

_FSTAB, _MOUNTED = Path("/etc/fstab"), Path("/proc/self/mounts")
KNOWN_DATABASES = ".known-databases"
"""The folder in GARANT_HOME with the identity of each database that was backed up."""


def open_target(target: str, home: Path) -> Storage:
    path = Path(target).expanduser().resolve()
    if not target.startswith("s3://") and (not target or "://" in target or path == home.resolve()):
        raise click.UsageError("Give a folder of its own or s3://BUCKET/PREFIX, or set GARANT_BACKUP_TARGET.")
    return Storage(target if "://" in target else str(path))


def last_dump_file(storage: Storage, home: Path) -> Path:
    """Returns the file that names the last dump that was written to this target, or restored from it."""
    return home / ".last-dumps" / sha256(storage.location.encode()).hexdigest()


def check_target(storage: Storage, home: Path, *, is_default: bool, new_archive: bool = False) -> None:
    """Raises OperatorError if the backup's destination is not mounted, or lacks the last dump written there.

    `is_default` means that the destination is GARANT_BACKUP_TARGET. It may then be empty only if this
    installation has never been backed up or restored. With `new_archive`, only the mount is checked.
    """
    with suppress(OSError):  # only Linux has both files
        for point in _read_mount_points(_FSTAB) - _read_mount_points(_MOUNTED):
            if Path(storage.location).is_relative_to(point):
                raise OperatorError(f"{point} is in {_FSTAB}, but is not mounted. Run `mount {point}`.")
    file, newest = last_dump_file(storage, home), max(list_dumps(storage), default="")
    is_missing = file.exists() and newest < file.read_text()
    if is_default and not newest:
        is_missing = file.parent.exists()
        with suppress(OperatorError):  # only the support service knows of backups by release 0.3.0
            is_missing = is_missing or SUPPORT.call(GET_BACKUPS).backed_up_at is not None
    if is_missing and not new_archive:
        raise OperatorError(
            f"{storage.location} does not have this installation's last backup. Mount its disk or share, or "
            "correct the target. To begin anew there on purpose, run `garant backup` once with --new-archive."
        )


def check_databases(home: Path, identities: Mapping[str, str], *, new_archive: bool) -> None:
    """Raises OperatorError if a database was replaced since the last backup, unless `new_archive` is set. A
    service that lost its file starts with an empty database, whose dumps would displace the good ones."""
    for name, identity in identities.items():
        file = home / KNOWN_DATABASES / name
        if file.exists() and file.read_text() not in ("", identity) and not new_archive:
            raise OperatorError(
                f"The {name} database is new: the one that was backed up before is gone. Stop Garant, move "
                f"the new one away, and run `garant restore --only {name}`. To keep the new one instead, run "
                "`garant backup` once with --new-archive."
            )
        make_private_folder(file.parent)
        write_atomically(file, identity.encode())


def _read_mount_points(table: Path) -> set[Path]:
    rows = (line.partition("#")[0].split() for line in table.read_text(errors="replace").splitlines())
    return {Path(row[1].replace(r"\040", " ")) for row in rows if len(row) > 1 and row[1] != "/"}
