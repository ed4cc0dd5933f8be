"""Runs tasks in processes of their own, because one Python process computes on one core only."""

from __future__ import annotations

import multiprocessing
import os
import resource
import signal
import traceback
from collections.abc import Callable, Iterator, Sequence
from multiprocessing import forkserver
from multiprocessing.connection import Connection, wait
from typing import Any, cast

from garant.errors import OperatorError
from services.sla.checkpoints.memory import spare_bytes
from shared.runtime import logs

type Task[T] = Callable[[], Iterator[T]]
"""A generator function without arguments that can be pickled, such as a `functools.partial`."""

CORES = os.cpu_count() or 1
_MODULES = ("services.sla.runtime.journal", "services.audit.replay.partition_replay")
_SERVICE_MODULES = (
    *("services.audit.explanations.quick_explanation", "services.audit.evidence.replay_file"),
    *("services.audit.previews.credit_preview", "services.audit.what_if.terms_comparison"),
    *("services.audit.figures.monitoring_gaps", "services.audit.replay.worker_answer"),
    "services.audit.reports.past_reports",
)
_NICE = 5
"""On a busy core a worker gets a third of the service's time, and not less, because a person waits for it."""
_CHECK_MEMORY_S = 0.1
_CUT_SHORT = "The status service's replay was cut short. Check its memory limit."
_FEWER_PROCESSES = "If the memory was full, choose fewer --processes."
_is_service = False


class ProcessKilled(OperatorError):
    """A process ended in the middle of its task."""


def prepare_service_workers() -> None:
    """Makes every later task of this process give way to the service that it runs: a task gets a process of
    its own, a lower priority, and only the memory that the container has left. Also starts the fork server,
    which stays, so that no request waits a second for its imports."""
    global _is_service
    _is_service = True
    _start_fork_server(())


def stop_service_workers() -> None:
    """Ends the running tasks. The threads that wait for them would keep the process from exiting."""
    for worker in multiprocessing.active_children():
        worker.terminate()


def _start_fork_server(modules: Sequence[str]) -> Any:
    """Starts the fork server unless it is running, and returns the multiprocessing context for new processes.
    The server imports `modules` in the background."""
    # Unlike fork, this is safe with threads; unlike spawn, modules are imported once for all processes.
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(list(_SERVICE_MODULES if _is_service else modules))
    forkserver.ensure_running()
    return context


def run_tasks[T](
    tasks: Sequence[Task[T]], processes: int = CORES, modules: Sequence[str] = _MODULES
) -> Iterator[tuple[int, T | None]]:
    """Runs `tasks` in up to `processes` processes, starting them in order.

    Yields (task number, result) as results arrive, and (task number, None) when a task ends. A task waits for
    its reader, so results do not pile up in memory. Raises the first failed task's error, or ProcessKilled,
    after ending all processes. The `modules` that the tasks need are imported once for all processes.
    """
    if processes == 1 and not _is_service:
        for number, task in enumerate(tasks):
            yield from ((number, result) for result in task())
            yield number, None
        return
    waiting = list(enumerate(tasks))
    running: dict[Connection, tuple[int, Any]] = {}
    try:
        context = _start_fork_server(modules)
        while waiting or running:
            while waiting and len(running) < processes:
                number, task = waiting.pop(0)
                receiver, sender = context.Pipe(duplex=False)
                process = context.Process(target=_run_task, args=(task, sender, _is_service), daemon=True)
                process.start()
                sender.close()
                running[receiver] = number, process
            if _is_service and spare_bytes() == 0:  # each worker has a limit, but together they can exceed it
                raise ProcessKilled(_CUT_SHORT)
            for receiver in cast("list[Connection]", wait(list(running), _CHECK_MEMORY_S)):
                number, process = running[receiver]
                try:
                    result, error = receiver.recv()
                except EOFError, OSError:
                    process.join()
                    advice = _CUT_SHORT if _is_service else _FEWER_PROCESSES
                    status = process.exitcode
                    raise ProcessKilled(f"A process was killed (exit status {status}). {advice}") from None
                if _is_service and isinstance(error, MemoryError):
                    raise ProcessKilled(_CUT_SHORT)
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


def _run_task(task: Task[Any], results: Connection, gives_way: bool) -> None:
    logs.configure()
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C reaches the first process, which ends this one
    os.nice(_NICE if gives_way else 0)
    # At the container's limit the service would be killed, too.
    if gives_way and (spare := spare_bytes()) is not None:
        resource.setrlimit(resource.RLIMIT_DATA, (spare + 1, spare + 1))  # Linux ignores a limit of 0
    try:
        for result in task():
            results.send((result, None))
        results.send((None, None))
    except BrokenPipeError:
        return  # nobody wants the results any more
    except Exception as error:
        error.add_note(traceback.format_exc())
        results.send((None, error))
