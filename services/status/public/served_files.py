"""Lists and writes the files of a folder that is being served."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from services.status.public.page_cache import SAFE_PATH, file_version


def list_files(folder: Path) -> dict[str, tuple[int, int, int]]:
    """The version of each file that visitors can get, by its path in a URL."""
    root, found = str(folder), {}
    for parent, _, names in os.walk(root):
        for name in names:
            path = f"{parent.removeprefix(root)}/{name}"
            if SAFE_PATH.fullmatch(path):
                with suppress(FileNotFoundError):  # removed meanwhile
                    found[path] = file_version(os.stat(root + path))  # noqa: PTH116 - thousands at each change
    return found


def write_whole(path: Path, data: bytes) -> None:
    """Puts a file in place whole: nobody ever reads half a page. Raises OSError."""
    new = path.with_name(f".{path.name}.new")
    try:
        new.write_bytes(data)
    except FileNotFoundError:
        path.parent.mkdir(parents=True, exist_ok=True)
        new.write_bytes(data)
    new.replace(path)
