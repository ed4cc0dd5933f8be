"""Keeps the garbage collector from repeatedly scanning long-lived objects."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager

_OBJECTS_PER_COLLECTION = 100_000


@contextmanager
def rare_collections() -> Iterator[None]:
    """Makes garbage collections rare during the block, and exempts all objects alive at its end from later
    ones. Use it for work that creates many objects and little garbage, such as imports or a replay."""
    thresholds = gc.get_threshold()
    gc.set_threshold(_OBJECTS_PER_COLLECTION)
    try:
        yield
    finally:
        gc.freeze()  # or they would be walked now, and once more when the process ends
        gc.set_threshold(*thresholds)
