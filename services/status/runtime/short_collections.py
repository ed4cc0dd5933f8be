"""Keeps the garbage collector's pauses short. A collection stops every thread, including the page writer, and
with the figures of 10,000 customers a full collection would take a third of a second."""

from __future__ import annotations

import gc
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

_LONG_S = 0.02


@contextmanager
def short_collections(long_s: float = _LONG_S) -> Iterator[None]:
    """Calls `gc.freeze` after each full garbage collection that takes at least `long_s` seconds. Later
    collections then skip the objects that survived. Reference counting still frees those objects, unless they
    are in a reference cycle. The error budgets have no cycles."""
    began = 0.0

    def note(phase: str, info: Mapping[str, int]) -> None:
        nonlocal began
        if phase == "start":
            began = time.thread_time()
        elif info["generation"] == 2 and time.thread_time() - began >= long_s:
            gc.freeze()

    gc.callbacks.append(note)
    try:
        yield
    finally:
        gc.callbacks.remove(note)
