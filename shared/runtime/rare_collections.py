"""Spares the garbage collector from walking, again and again, objects that are going to stay."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager

_OBJECTS_PER_COLLECTION = 100_000


@contextmanager
def rare_collections() -> Iterator[None]:
    """For work that makes many objects and little garbage, like imports or a replay. Later collections leave
    out what exists at its end."""
    thresholds = gc.get_threshold()
    gc.set_threshold(_OBJECTS_PER_COLLECTION)
    try:
        yield
    finally:
        gc.freeze()  # or they would be walked now, and once more when the process ends
        gc.set_threshold(*thresholds)
