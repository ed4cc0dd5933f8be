"""Copies of configuration files, so that a mistake in an edit does not keep a service from starting."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from zlib import crc32

from shared.security.private_files import write_atomically
from shared.user_input.yaml_text import ConfigurationInvalid


def last_good(path: Path, load: Callable[[Path], object], home: Path) -> tuple[Path, tuple[str, ...]]:
    """Returns (file to use, mistakes in `path`). If `path` has mistakes, the file to use is a copy of the
    last version that `load` accepted. Raises ConfigurationInvalid if there is no such copy."""
    copy = home / f".{path.name}.{crc32(bytes(path.absolute())):08x}.good"
    try:
        load(path)
    except ConfigurationInvalid as error:
        with suppress(ConfigurationInvalid):
            load(copy)
            return copy, error.mistakes
        raise
    with suppress(OSError):  # a full disk is no reason to refuse a good file
        write_atomically(copy, path.read_bytes())
    return path, ()
