"""Lists and writes the files of a folder that is being served."""

from __future__ import annotations

import os
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from threading import Semaphore

from services.status.page.server.page_cache import SAFE_PATH, file_version

_CLOSERS, _OPEN_FILES = ThreadPoolExecutor(4), Semaphore(32)


def list_files(folder: Path, among: Iterable[str] | None = None) -> dict[str, tuple[int, int, int]]:
    """Maps the URL path of each served file to its inode, mtime (ns) and size. `among` limits the paths."""
    root, found = str(folder), {}
    every = (f"{parent.removeprefix(root)}/{name}" for parent, _, names in os.walk(root) for name in names)
    for path in filter(SAFE_PATH.fullmatch, every if among is None else among):
        with suppress(FileNotFoundError):  # removed meanwhile
            found[path] = file_version(os.stat(root + path))  # noqa: PTH116 - there are thousands
    return found


def write_whole(path: Path, data: bytes) -> None:
    """Replaces a file atomically, so that nobody reads half a page. Raises OSError."""
    new = path.with_name(f".{path.name}.new")
    try:
        new.write_bytes(data)
    except FileNotFoundError:
        path.parent.mkdir(parents=True, exist_ok=True)
        new.write_bytes(data)
    with ExitStack() as afterwards:
        # Closing the last reference to the old file frees its blocks, which can block on the disk for longer
        # than rendering a page takes. So the file is kept open, and another thread closes it.
        with suppress(OSError):
            afterwards.callback(_close_in_background, os.open(path, os.O_RDONLY))
        new.replace(path)


def _close_in_background(descriptor: int) -> None:
    if _OPEN_FILES.acquire(blocking=False):
        _CLOSERS.submit(os.close, descriptor).add_done_callback(lambda _: _OPEN_FILES.release())
    else:
        os.close(descriptor)
