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
    """Calls `gc.freeze` after each full garbage collection that takes at least `long_s` seconds, so that
    later collections skip the surviving objects. Frozen objects leak only if they are in a reference cycle.
    The customers' error budgets have no cycles, so reference counting still frees them."""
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
