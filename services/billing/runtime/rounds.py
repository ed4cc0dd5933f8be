"""Runs a round of periodic work so that billing can stop in the middle of it.

A thread cannot be cancelled, and the process waits for it; a round may take far longer than a pod's grace
period. Each step is committed by itself, so the next round finds what is left.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable


class _RoundStopped(Exception):
    """Nobody waits for the round any more."""


async def run_round(work: Callable[..., object], beat: Callable[[], None]) -> None:
    """Runs `work` in a thread. It must call its argument `beat` before each step, outside of a transaction
    that writes: once this task is cancelled, that call raises."""
    stopped = threading.Event()

    def beat_or_stop() -> None:
        if stopped.is_set():
            raise _RoundStopped
        beat()

    try:
        await asyncio.to_thread(work, beat=beat_or_stop)
    finally:
        stopped.set()
