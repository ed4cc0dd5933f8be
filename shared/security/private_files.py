"""Files and folders that only the user who runs Garant can read, and files that are written whole or not at
all."""

from __future__ import annotations

import errno
import os
from contextlib import suppress
from pathlib import Path

from garant.home import DEFAULT_HOME


def make_private_folder(folder: Path) -> None:
    """Creates `folder` and its missing parents, readable by this user alone.

    An existing folder keeps its mode, because other users may need it. The exception is the default home,
    which is always made private. Raises OSError.
    """
    if not folder.is_dir():
        make_private_folder(folder.parent)
        try:
            folder.mkdir(mode=0o700, exist_ok=True)
        except FileExistsError:
            raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), str(folder)) from None
    elif folder.name == DEFAULT_HOME.name:
        _close_to_others(folder, 0o700)


def make_private_file(path: Path) -> None:
    """Makes the file accessible to this user alone, if it exists. Devices and other users' files, such as
    those on a Kubernetes volume, keep their mode."""
    if path.is_file():
        _close_to_others(path, 0o600)


def _close_to_others(path: Path, mode: int) -> None:
    with suppress(FileNotFoundError, PermissionError):
        if path.stat().st_mode & 0o077:
            path.chmod(mode)


def write_atomically(path: Path, data: bytes) -> None:
    """Replaces the file's content so that a crash leaves either all the old or all the new content. Returns
    once the data is on disk.

    Raises OSError. The file is then unchanged, unless only the last step, syncing the folder, has failed. In
    that case the file has the new content, but a crash may bring back the old.
    """
    new = path.with_name(f".{path.name}.new")
    try:
        _write_new(new, data)
        new.replace(path)
    except OSError:
        new.unlink(missing_ok=True)  # on a full disk, others need the room
        raise
    _sync_folder(path.parent)


def create_atomically(path: Path, data: bytes) -> None:
    """Creates the file unless it exists. Of several processes that create it at once, the first one wins."""
    new = path.with_name(f".{path.name}.{os.getpid()}.new")
    try:
        _write_new(new, data)
        os.link(new, path)
    except FileExistsError:
        return
    finally:
        new.unlink(missing_ok=True)
    _sync_folder(path.parent)


def _write_new(path: Path, data: bytes) -> None:
    make_private_folder(path.parent)
    path.unlink(missing_ok=True)  # a file left behind by a crash may have another mode
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def _sync_folder(path: Path) -> None:
    folder = os.open(path, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)
