"""Makes sure that a backup goes where the last one went. A share that is not mounted looks like an empty
folder, so GARANT_HOME remembers the last dump at each target."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Mapping
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

import click

from cli.archive.manifest import MANIFEST, find_manifest
from cli.archive.storage import ArchiveDamaged, Storage
from cli.backup.dumps import list_dumps
from cli.backup.settings import is_local_folder
from cli.local.run_state import KNOWN_DATABASES
from cli.local.settings import ImageSettings
from garant.client import SUPPORT
from garant.client.support.backups import GET_BACKUPS
from garant.errors import OperatorError
from shared.security.private_files import make_private_folder, write_atomically

_FSTAB, _MOUNTED = Path("/etc/fstab"), Path("/proc/self/mounts")
LAST_DUMPS = ".last-dumps"
_ON_OWN_DISK = ".backups-on-own-disk"
"""The file that names the folder of the hourly backups, while that folder is on Garant's own disk."""
_NETWORK_FILE_SYSTEM = re.compile(r"nfs\d?|cifs|smb3|ceph|glusterfs|lustre|afs|fuse(\..+)?")
_RESERVE_BYTES = 2**30


class BackupRefused(OperatorError):
    """A backup was not made, and the next one will not be either until somebody removes the cause."""


def open_target(target: str, home: Path) -> Storage:
    path = Path(target).expanduser().resolve()
    if not target.startswith("s3://") and (not target or "://" in target or path == home.resolve()):
        raise click.UsageError("Give a folder of its own, or s3://BUCKET/PREFIX.")
    return Storage(target if "://" in target else str(path))


def is_compose_folder(storage: Storage) -> bool:
    """Whether the target is the folder that Docker Compose uses while no other place is set."""
    is_chosen = bool(os.environ.get("GARANT_BACKUP_FOLDER"))
    return storage.location == "/backups" and ImageSettings().in_compose and not is_chosen


def is_off_own_disk(storage: Storage, home: Path) -> bool:
    """Whether the target is a bucket, or a folder on neither the system's disk nor that of GARANT_HOME."""
    if not (path := Path(storage.location)).is_absolute():
        return True
    if is_compose_folder(storage):
        return False  # Docker may mount it from another disk than its volumes
    return _find_device(path) not in (_find_device(home.absolute()), _find_device(Path("/")))


def is_on_another_machine(storage: Storage, home: Path) -> bool:
    """Whether the target is a bucket, or a network share that does not hold the data too. Only Linux tells a
    share from another disk."""
    if not (path := Path(storage.location)).is_absolute() or not _MOUNTED.exists():
        return is_off_own_disk(storage, home)
    mounts = _read_mounts(_MOUNTED)
    kind = next((mounts[one] for one in (path, *path.parents) if one in mounts), "")
    return bool(_NETWORK_FILE_SYSTEM.fullmatch(kind)) and is_off_own_disk(storage, home)


def _find_device(path: Path) -> int:
    return next(one for one in (path, *path.parents) if one.exists()).stat().st_dev


def note_place(storage: Storage, home: Path) -> None:
    """Remembers whether the backups, which were last written to or restored from `storage`,
    are on Garant's own disk."""
    if is_off_own_disk(storage, home):
        (home / _ON_OWN_DISK).unlink(missing_ok=True)
    else:
        write_atomically(home / _ON_OWN_DISK, storage.location.encode())


def _read_own_place(home: Path) -> str:
    return (home / _ON_OWN_DISK).read_text() if (home / _ON_OWN_DISK).exists() else ""


def copy_own_archive(storage: Storage, home: Path) -> str:
    """Begins a new archive as a copy of the archive on this machine's disk, if there is one. Kafka has
    already deleted the older probe results, so a move would otherwise leave them behind. Returns the
    folder that was copied, or ""."""
    own = _read_own_place(home)
    with suppress(ArchiveDamaged):  # damage to the old archive must not prevent the new one
        if own and storage.read(MANIFEST) is None and (manifest := find_manifest(source := Storage(own))):
            for path in (*manifest.paths(), MANIFEST):  # the manifest is last, so a broken copy is repeated
                if (data := source.read(path)) is not None:
                    storage.write(path, data)
            return own
    return ""


def check_space(storage: Storage, home: Path, database_bytes: int) -> None:
    """Raises BackupRefused if a backup to `storage`, a folder beside the data, might leave less than 1 GiB
    free."""
    needed = 3 * database_bytes + _RESERVE_BYTES  # the unpacked dump, its VACUUM, and the packed dump
    if storage.read(MANIFEST) is None:  # the first archive is smaller than Kafka's own files
        needed += sum(one.stat().st_size for one in home.glob("kafka/**/*.log"))
    if (free := shutil.disk_usage(home).free) < needed:
        raise BackupRefused(
            f"The backup was skipped, so that it does not fill Garant's disk: it needs {needed / 1e9:.1f} "
            f"GB, and {free / 1e9:.1f} GB are free. Make room, or set GARANT_BACKUP_TARGET to another disk."
        )


def last_dump_file(storage: Storage, home: Path) -> Path:
    """Returns the file that names the last dump that was written to this target, or restored from it."""
    return home / LAST_DUMPS / sha256(storage.location.encode()).hexdigest()


def check_target(storage: Storage, home: Path, *, is_default: bool, new_archive: bool = False) -> None:
    """Raises OperatorError if the backup's destination is not mounted, or lacks the last dump written there.

    `is_default` means that the destination is GARANT_BACKUP_TARGET. It may then be empty only if this
    installation has never been backed up or restored, or if its backups move off its own disk. With
    `new_archive`, and for the folder beside the data, only the mount is checked.
    """
    with suppress(OSError):  # only Linux has both files
        for point in _read_mounts(_FSTAB).keys() - _read_mounts(_MOUNTED).keys():
            if Path(storage.location).is_relative_to(point):
                raise OperatorError(f"{point} is in {_FSTAB}, but is not mounted. Run `mount {point}`.")
    own = _read_own_place(home)
    is_move = is_local_folder(own) or (bool(own) and is_off_own_disk(storage, home))
    is_new_mount = is_move and storage.location == own
    if new_archive or is_local_folder(storage.location) or is_new_mount:
        return
    file, newest = last_dump_file(storage, home), max(list_dumps(storage), default="")
    is_missing = file.exists() and newest < file.read_text()
    if is_default and not newest and not is_move:
        is_missing = file.parent.exists()
        with suppress(OperatorError):  # only the support service knows of backups by release 0.3.0
            is_missing = is_missing or SUPPORT.call(GET_BACKUPS).backed_up_at is not None
    if is_missing:
        raise BackupRefused(
            f"{storage.location} does not have this installation's last backup. Mount its disk or share, or "
            "correct the target. To begin anew there on purpose, run `garant backup` once with --new-archive."
        )


def check_databases(home: Path, identities: Mapping[str, str], *, new_archive: bool) -> None:
    """Raises OperatorError if a database was replaced since the last backup, unless `new_archive` is set.
    Another database's dumps would displace the good ones."""
    for name, identity in identities.items():
        file = home / KNOWN_DATABASES / name
        if file.exists() and file.read_text() not in ("", identity) and not new_archive:
            raise BackupRefused(
                f"The {name} database is new: the one that was backed up before is gone. Stop Garant, move "
                f"the new one away, and run `garant restore --only {name}`. To keep the new one instead, run "
                "`garant backup` once with --new-archive."
            )
        make_private_folder(file.parent)
        write_atomically(file, identity.encode())


def _read_mounts(table: Path) -> dict[Path, str]:
    """Returns the type of file system at each mount point, except for the root."""
    rows = (line.partition("#")[0].split() for line in table.read_text(errors="replace").splitlines())
    return {Path(row[1].replace(r"\040", " ")): row[2] for row in rows if len(row) > 2 and row[1] != "/"}
