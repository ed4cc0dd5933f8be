"""A pytest plugin that gives every test a deadline, for its fixtures and itself. A test that overruns fails,
and shows where each thread and asyncio task stood."""

from __future__ import annotations

import asyncio
import faulthandler
import gc
import os
import signal
import sys
import threading
import traceback
from collections.abc import Generator, Iterator
from contextlib import contextmanager

import pytest

from tests.kit.waiting import PATIENCE

_USUAL_S = 300
_BY_MARK_S = {"scenario": 1_200, "slow": 600}
_AGAIN_S = 5
"""The failure is raised in the code that runs, which may swallow it, or hang while it cleans up."""
_STDERR = pytest.StashKey[int]()
_RUNNER = (f"{os.sep}_pytest{os.sep}", f"{os.sep}pluggy{os.sep}")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", f"deadline(seconds): instead of the usual {_USUAL_S} s")
    config.stash[_STDERR] = stderr = os.dup(sys.__stderr__.fileno())  # before a test's output is captured
    config.add_cleanup(lambda: os.close(stderr))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def _within_deadline(item: pytest.Item) -> Generator[None]:
    with _deadline(item):
        return (yield)


pytest_runtest_setup = pytest_runtest_call = pytest_runtest_teardown = _within_deadline


@contextmanager
def _deadline(item: pytest.Item) -> Iterator[None]:
    if item.config.getoption("usepdb") or item.config.getoption("trace"):
        yield
        return
    seconds = _allowed_s(item) * PATIENCE
    overrun: list[str] = []

    def interrupt(*_: object) -> None:
        overrun[:] = overrun or [f"The test overran its deadline of {seconds:g} s.\n\n{_describe_stacks()}"]
        pytest.fail(overrun[0], pytrace=False)

    signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, seconds, _AGAIN_S)
    # No signal handler runs while C code hangs. This ends the process; pytest-xdist starts another worker.
    faulthandler.dump_traceback_later(seconds + 60, exit=True, file=item.config.stash[_STDERR])
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        faulthandler.cancel_dump_traceback_later()
        if overrun:
            raise pytest.fail.Exception(overrun[0], pytrace=False) from None


def _allowed_s(item: pytest.Item) -> float:
    if mark := item.get_closest_marker("deadline"):
        return mark.args[0]
    return next((seconds for name, seconds in _BY_MARK_S.items() if item.get_closest_marker(name)), _USUAL_S)


def _describe_stacks() -> str:
    names = {thread.ident: thread.name for thread in threading.enumerate()}
    stacks = {
        f"Thread {names.get(ident, ident)}": traceback.extract_stack(frame)
        for ident, frame in sys._current_frames().items()
    }
    # Not `all_tasks`, which knows those of one loop. Not `isinstance`, which would wake lazy proxies.
    for task in (one for one in gc.get_objects() if type(one) is asyncio.Task and not one.done()):
        name = f"Task {task.get_name()}, cancelled {task.cancelling()} times"
        stacks[name] = traceback.StackSummary.extract(_awaiting_frames(task.get_coro()))
    return "\n".join(f"{name}:\n{_format(stack)}" for name, stack in stacks.items())


def _awaiting_frames(coroutine: object) -> Iterator[tuple[object, int]]:
    """`Task.get_stack` has only the outermost frame of a task that waits."""
    while frame := getattr(coroutine, "cr_frame", None):
        yield frame, frame.f_lineno
        coroutine = coroutine.cr_await


def _format(stack: traceback.StackSummary) -> str:
    ours = [one for one in stack if one.filename != __file__ and not any(p in one.filename for p in _RUNNER)]
    return "".join(traceback.format_list(ours))
