"""Runs tasks in processes of their own, because one Python process computes on one core only."""

from __future__ import annotations

import multiprocessing
import os
import signal
import threading
import traceback
from collections.abc import Callable, Iterator, Sequence
from multiprocessing import forkserver, resource_tracker
from multiprocessing.connection import Connection, wait
from typing import Any, cast

from garant.errors import OperatorError
from shared.runtime import logs

type Task[T] = Callable[[], Iterator[T]]
"""A generator function without arguments that can be pickled, such as a `functools.partial`."""

CORES = os.cpu_count() or 1
_MODULES = ("services.sla.runtime.journal", "services.audit.replay.partition_replay")
_IDLE_S = 120.0
_starting = threading.Lock()
_idle_timer: threading.Timer | None = None
_runs: set[int] = set()
"""Identifies the calls of `run_tasks` that are under way."""


class ProcessKilled(OperatorError):
    """A process ended in the middle of its task."""


def prepare_processes(modules: Sequence[str]) -> Any:
    """Starts the fork server unless it is running, and returns the multiprocessing context for new processes.
    The server imports `modules` in the background, which takes a second. It uses 45 MB, so it ends after two
    idle minutes."""
    global _idle_timer
    # Unlike fork, this is safe with threads; unlike spawn, modules are imported once for all processes.
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(list(modules))
    with _starting:
        forkserver.ensure_running()
        if _idle_timer is not None:
            _idle_timer.cancel()
        _idle_timer = threading.Timer(_IDLE_S, _stop_if_idle, [modules])
        _idle_timer.daemon = True
        _idle_timer.start()
    return context


def _stop_if_idle(modules: Sequence[str]) -> None:
    with _starting:
        if not (_runs or multiprocessing.active_children() or multiprocessing.parent_process()):
            cast("Any", forkserver)._forkserver._stop()
            cast("Any", resource_tracker)._resource_tracker._stop()
            return
    prepare_processes(modules)


def run_tasks[T](
    tasks: Sequence[Task[T]], processes: int = CORES, modules: Sequence[str] = _MODULES
) -> Iterator[tuple[int, T | None]]:
    """Runs `tasks` in up to `processes` processes, starting them in order.

    Yields (task number, result) as results arrive, and (task number, None) when a task ends. A task waits for
    its reader, so results do not pile up in memory. Raises the first failed task's error, or ProcessKilled,
    after ending all processes. The `modules` that the tasks need are imported once for all processes.
    """
    if processes == 1:
        for number, task in enumerate(tasks):
            yield from ((number, result) for result in task())
            yield number, None
        return
    waiting = list(enumerate(tasks))
    running: dict[Connection, tuple[int, Any]] = {}
    _runs.add(id(running))
    try:
        context = prepare_processes(modules)
        while waiting or running:
            while waiting and len(running) < processes:
                number, task = waiting.pop(0)
                receiver, sender = context.Pipe(duplex=False)
                process = context.Process(target=_run_task, args=(task, sender), daemon=True)
                process.start()
                sender.close()
                running[receiver] = number, process
            for receiver in cast("list[Connection]", wait(list(running))):
                number, process = running[receiver]
                try:
                    result, error = receiver.recv()
                except EOFError, OSError:
                    process.join()
                    raise ProcessKilled(
                        f"A process was killed (exit status {process.exitcode}). If the memory was full, "
                        "choose fewer --processes."
                    ) from None
                if error is not None:
                    raise error
                if result is None:
                    del running[receiver]
                    receiver.close()
                    process.join()
                yield number, result
    finally:
        for _, process in running.values():
            process.terminate()
            process.join()
        _runs.remove(id(running))


def _run_task(task: Task[Any], results: Connection) -> None:
    logs.configure()
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C reaches the first process, which ends this one
    try:
        for result in task():
            results.send((result, None))
        results.send((None, None))
    except BrokenPipeError:
        return  # nobody wants the results any more
    except Exception as error:
        error.add_note(traceback.format_exc())
        results.send((None, error))
