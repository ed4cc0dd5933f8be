"""Keeps a library from loading a package that it can do without."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def hide_package(name: str) -> Iterator[None]:
    """Inside the block the package cannot be imported, by any thread, unless it is loaded already. A library
    that is first imported there takes it for not installed, which saves the package's memory."""
    if name in sys.modules:
        yield
        return
    sys.modules[name] = None  # type: ignore[assignment]
    try:
        yield
    finally:
        del sys.modules[name]
