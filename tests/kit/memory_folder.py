"""Folders for servers that create and delete thousands of files in a test run."""

from __future__ import annotations

import os
import shutil
import tempfile
from pathlib import Path

_MEMORY = "/dev/shm"  # noqa: S108 - mkdtemp makes a private folder there
_NEEDED_BYTES = 6 * 1024**3


def make_memory_folder(prefix: str) -> Path:
    """Creates a temporary folder, in memory where the machine has plenty. The caller deletes it."""
    has_room = os.access(_MEMORY, os.W_OK) and shutil.disk_usage(_MEMORY).free >= _NEEDED_BYTES
    return Path(tempfile.mkdtemp(prefix=prefix, dir=_MEMORY if has_room else None))
