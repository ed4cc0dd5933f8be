"""A folder on a small file system of its own (a tmpfs), to be filled to the last byte.

It is mounted where this process may mount (as root). Where it may not, `mounted` runs the test once more in a
user namespace, in which it may. Where that does not work either the test is skipped, and says why.
"""

from __future__ import annotations

import errno
import functools
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import pytest

_INSIDE: Final = "GARANT_TEST_IN_NAMESPACE"
_NAMESPACE: Final = ("unshare", "--user", "--map-root-user", "--mount")
_MISSING: Final = (
    "no small file system can be mounted here. As the tests' user: {mount}. In a user namespace: {unshare}. "
    "Run the tests as root, or allow unprivileged user namespaces (sysctl kernel.unprivileged_userns_clone=1 "
    "and kernel.apparmor_restrict_unprivileged_userns=0) and install util-linux, which has unshare."
)


class SmallDisk:
    """A file system mounted at `folder`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def fill(self) -> None:
        """Use up all the space that is left."""
        with (self.folder / "ballast").open("ab") as ballast:
            while left := _free_bytes(self.folder):
                try:
                    os.posix_fallocate(ballast.fileno(), os.fstat(ballast.fileno()).st_size, left)
                except OSError as error:
                    if error.errno != errno.ENOSPC:  # another process may write meanwhile
                        raise

    def make_room(self) -> None:
        """Free the space that `fill` has used."""
        (self.folder / "ballast").unlink()


def _free_bytes(folder: Path) -> int:
    disk = os.statvfs(folder)
    return disk.f_bavail * disk.f_frsize


class NotMounted(SmallDisk):
    """There is no disk: this process may not mount one, and `why` says the reason."""

    def __init__(self, folder: Path, why: str) -> None:
        super().__init__(folder)
        self.why = why


@contextmanager
def small_disk(folder: Path, megabytes: int) -> Iterator[SmallDisk]:
    """A disk of so many MB at `folder`, a new directory."""
    folder.mkdir()
    why = _run("mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", str(folder))
    if why is not None:
        yield NotMounted(folder, why)
        return
    try:
        yield SmallDisk(folder)
    finally:
        _run("umount", "-l", str(folder))


def mounted[T: Callable[..., None]](test: T) -> T:
    """For a test with the fixtures `disk`, from `small_disk`, and `request`: run it where a disk can be
    mounted."""

    @functools.wraps(test)
    def run(*args: Any, disk: SmallDisk, request: pytest.FixtureRequest, **arguments: Any) -> None:
        if not isinstance(disk, NotMounted):
            test(*args, disk=disk, request=request, **arguments)
            return
        assert _INSIDE not in os.environ, disk.why  # the outer test would take a skip for a pass
        if (unshare := _run(*_NAMESPACE, "mount", "-t", "tmpfs", "tmpfs", str(disk.folder))) is not None:
            pytest.skip(_MISSING.format(mount=disk.why, unshare=unshare))
        command = (*_NAMESPACE, sys.executable, "-m", "pytest", request.node.nodeid)
        env = {**os.environ, _INSIDE: "1", "GARANT_TEST_MAIL": "greenmail"}  # Postfix needs a real root
        result = subprocess.run(command, cwd=request.config.rootpath, env=env, capture_output=True, text=True)
        assert result.returncode == 0, result.stdout[-5_000:] + result.stderr[-2_000:]

    return run  # type: ignore[return-value]


def _run(*command: str) -> str | None:
    """Run a command. Return None if it succeeded, else its error message."""
    try:
        result = subprocess.run(command, capture_output=True, text=True, check=False)
    except OSError as error:
        return str(error)
    return None if result.returncode == 0 else result.stderr.strip() or f"exit status {result.returncode}"
