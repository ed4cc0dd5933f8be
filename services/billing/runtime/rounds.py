"""Runs a round of periodic work so that billing can stop in the middle of it.

A thread cannot be cancelled, and the process waits for it; a round may take far longer than a pod's grace
period. Each step is committed by itself, so the next round finds what is left.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable


class _RoundStopped(Exception):
    """Raised in a round's thread to stop it, after the task that waited for the round was cancelled."""


async def run_round(work: Callable[..., object], beat: Callable[[], None]) -> None:
    """Runs `work(beat=...)` in a thread. `work` must call `beat` before each step, outside of any write
    transaction. Once this task is cancelled, `beat` raises an exception and so stops `work`."""
    stopped = threading.Event()

    def beat_or_stop() -> None:
        if stopped.is_set():
            raise _RoundStopped
        beat()

    try:
        await asyncio.to_thread(work, beat=beat_or_stop)
    finally:
        stopped.set()
