"""Runs work that is too slow for a page request in the background, once for each key. Pages poll until the
work is done."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable
from concurrent.futures import ThreadPoolExecutor
from copy import copy
from math import inf
from threading import Condition, Semaphore, Thread
from time import monotonic

import structlog

from garant.errors import OperatorError

log = structlog.get_logger()

_WAITERS = ThreadPoolExecutor(200, "waiting")


async def wait_in_thread[T](wait: Callable[..., T], *arguments: object) -> T:
    """Calls `wait`, which blocks for seconds, without taking one of the 40 threads that all routes share."""
    return await asyncio.get_running_loop().run_in_executor(_WAITERS, wait, *arguments)


class BackgroundTask:
    """The state of a background job. `problem` says why it failed. Once `is_done`, the state is final."""

    def __init__(self) -> None:
        self.problem = ""
        self.is_done = False
        self.error_type: type[Exception] | None = None
        self.ended_at = inf
        """When the job ended, in seconds of `time.monotonic`."""


class BackgroundTasks[T: BackgroundTask]:
    """Runs tasks in threads, at most `at_a_time` at once, and remembers the last `keep` tasks by key. The
    condition `changed` is notified whenever a task changes."""

    def __init__(self, name: str, keep: int, at_a_time: int) -> None:
        self.changed = Condition()
        self._name, self._keep, self._slots = name, keep, Semaphore(at_a_time)
        self._tasks: dict[Hashable, T] = {}

    def request(
        self,
        key: Hashable,
        new_task: Callable[[], T],
        work: Callable[[T], object],
        *,
        again: bool = False,
        wait_s: float = 0,
        is_enough: Callable[[T], bool] = lambda _: False,
    ) -> T:
        """Returns the task for `key`, and starts it if there is none yet. A failed task is started anew, and
        so is a finished task if `again` is set.

        Waits up to `wait_s` until the task is done or `is_enough` accepts it. The result is a copy, so it
        does not change while a page is rendered from it.
        """
        with self.changed:
            task = self._tasks.get(key)
            if task is None or task.problem or (again and task.is_done):
                task = self._tasks[key] = new_task()
                if len(self._tasks) > self._keep:
                    del self._tasks[next(iter(self._tasks))]
                Thread(target=self._run, args=(task, work), name=self._name, daemon=True).start()
            self.changed.wait_for(lambda: task.is_done or is_enough(task), wait_s)
            return copy(task)

    def find(self, key: Hashable) -> T | None:
        """Returns a copy of the task of `key`, if there is one."""
        with self.changed:
            return copy(self._tasks.get(key))

    def _run(self, task: T, work: Callable[[T], object]) -> None:
        try:
            with self._slots:
                work(task)
        except Exception as error:
            task.error_type, task.problem = type(error), str(error) or type(error).__name__
            if not isinstance(error, OperatorError):
                log.error("task.failed", task=self._name, exc_info=error)
        finally:
            with self.changed:
                task.is_done, task.ended_at = True, monotonic()
                self.changed.notify_all()
