"""Work that takes longer than people wait for a page: it is done in the background, once for each key, and
pages ask again until it is done."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from copy import copy
from threading import Condition, Semaphore, Thread
from typing import Generic, TypeVar

import structlog

from garant.errors import OperatorError

log = structlog.get_logger()


class BackgroundTask:
    """`problem` says why there is no result; nothing more comes once the task `is_done`."""

    def __init__(self) -> None:
        self.problem = ""
        self.is_done = False


T = TypeVar("T", bound=BackgroundTask)


class BackgroundTasks(Generic[T]):
    """The last `keep` tasks that people have asked for, of which `at_a_time` are worked on. `changed` is
    notified when one has changed."""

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
        """Returns the task of `key`. Begins it unless that has been done; one with a problem begins anew, and
        with `again` also one that is done.

        Waits up to `wait_s` until the task is done or `is_enough`. Returns a copy, which does not change
        while a page is made from it.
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
            task.problem = str(error) or type(error).__name__
            if not isinstance(error, OperatorError):
                log.error("task.failed", task=self._name, exc_info=error)
        finally:
            with self.changed:
                task.is_done = True
                self.changed.notify_all()
