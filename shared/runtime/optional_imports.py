"""Keeps a library from loading a package that it can do without."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def hide_package(name: str) -> Iterator[None]:
    """Makes the package `name` unimportable in all threads during the block, unless it is already loaded. A
    library that is first imported in the block then treats the package as not installed, which saves
    memory."""
    if name in sys.modules:
        yield
        return
    sys.modules[name] = None  # type: ignore[assignment]
    try:
        yield
    finally:
        del sys.modules[name]
