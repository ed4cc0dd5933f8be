"""Runs a queue: a table whose rows wait for their `next_attempt_at` (ms).

A row stays in its table until the result of an attempt is stored, so each is handled at least once. Each
queue decides for itself how an instance claims a row, and when a failed row is tried again.

A row that fails unexpectedly is set aside, and the others go on. A queue that has a failed state or a
postponement stores that, with the reason from `report_failure`. Any other uses `setting_aside`, which keeps
the row's id in memory, so that it works even for a row that cannot be read or changed. A queue's name begins
with its service, as in "billing.contacts". Outboxes of events never skip, so they do not use this module.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterator
from contextlib import contextmanager, nullcontext
from time import monotonic
from traceback import extract_tb
from typing import Any

import structlog
from sqlalchemy import ColumnElement, Connection, Engine, Select, String, Table, bindparam, cast, select, true

from garant.errors import OperatorError, Unavailable
from shared.database.errors import is_database_failure
from shared.database.transactions import WriteWatch
from shared.runtime.metrics import QUEUE_FAILURES
from shared.web.peer_client import PeerAway, PeerFailed

log = structlog.get_logger()

_Rest = Callable[[], Awaitable[object]]

_SHORTEST_PAUSE_S, _LONGEST_PAUSE_S = 5.0, 600.0
_FORGET_S = 3_600.0
_failed: dict[tuple[str, str], tuple[float, float]] = {}
"""Maps a queue and a row's id to the `monotonic` times of the row's first failure and of its next attempt."""


async def run_queue(
    queue: str, work: Callable[[], Awaitable[object]], beat: Callable[[], None], rest: _Rest
) -> None:
    """Calls `work` in a loop until the task is cancelled. Whenever `work` returns false, it pauses by
    awaiting `rest()`. Each round calls `beat` for the liveness check. An outage (see `is_outage`) ends the
    loop. Any other exception is reported, and the next round follows after a pause."""
    while True:
        beat()
        try:
            is_busy = await work()
        except Exception as error:
            report_failure(queue, "", error)
            await asyncio.sleep(_SHORTEST_PAUSE_S)
            continue
        if not is_busy:
            await rest()


def is_outage(error: Exception) -> bool:
    """Whether `error` is no fault of a row: the database or another service is away, or wrongly set up."""
    is_away = isinstance(error, PeerAway | Unavailable) and not isinstance(error, PeerFailed)
    return is_away or isinstance(error, OperatorError) or is_database_failure(error)


def report_failure(queue: str, row: object, error: Exception) -> str:
    """Logs and counts that the row with the id `row` failed unexpectedly, which alerts staff. Returns a
    reason to store with the row. Raises `error` instead if it is an outage."""
    if is_outage(error):
        raise error
    # The error's message may quote personal data, so only its type and place are logged.
    kind, frames = type(error).__name__, extract_tb(error.__traceback__)
    places = [f"{one.filename.rpartition('/')[2]}:{one.lineno}" for one in frames]
    log.error("queue.set_aside", queue=queue, row=str(row), kind=kind, places=places)
    if counter := QUEUE_FAILURES.get(queue.partition(".")[0]):
        counter.inc()
    return f"set aside after an unexpected error in Garant ({kind})"


@contextmanager
def setting_aside(queue: str, row: object, connection: Connection | None = None) -> Iterator[None]:
    """Runs a block that handles one row. If the block fails, this reports and sets aside the row, and undoes
    what the block wrote on `connection`. Only outages are raised."""
    try:
        with connection.begin_nested() if connection else nullcontext():
            yield
    except Exception as error:
        report_failure(queue, row, error)
        set_aside(queue, row)


def set_aside(queue: str, row: object) -> None:
    """Postpones a row for as long as it has been failing, from 5 s up to 10 minutes, or until a restart."""
    now, key = monotonic(), (queue, str(row))
    since, _ = _failed.get(key, (now, now))
    _failed[key] = since, now + min(max(now - since, _SHORTEST_PAUSE_S), _LONGEST_PAUSE_S)


def list_set_aside(queue: str, failing_for_s: float = 0) -> list[str]:
    """The ids of the queue's rows that are postponed now, and first failed at least `failing_for_s` ago."""
    now, rows = monotonic(), []
    for key, (since, until) in _failed.copy().items():  # other threads may add rows
        if now > until + _FORGET_S:
            _failed.pop(key, None)
        elif key[0] == queue and since + failing_for_s <= now < until:
            rows.append(key[1])
    return rows


def is_not_set_aside(queue: str, id: ColumnElement[Any]) -> ColumnElement[bool]:
    """The SQL criterion that the row with this `id` is not postponed by `set_aside`."""
    if not (rows := list_set_aside(queue)):
        return true()
    return cast(id, String).not_in(bindparam(None, rows, literal_execute=True))  # there may be very many


def rest_until_work(engine: Engine, every_s: float, attempts: Collection[asyncio.Task[Any]] = ()) -> _Rest:
    """Returns the pause function for `run_queue`. While `attempts` are running, the pause waits for one to
    finish. Otherwise it waits for this process to write to the database. It times out after `every_s` (up to
    30 s on an idle SQLite database), to notice retries and other instances' writes."""
    writes = WriteWatch(engine)
    return lambda: (
        asyncio.wait(attempts, timeout=every_s, return_when=asyncio.FIRST_COMPLETED)
        if attempts
        else writes.wait(every_s)
    )


def take_results[Result, Key](attempts: dict[asyncio.Task[Result], Key]) -> list[tuple[Key, Result]]:
    """Removes finished tasks from `attempts` and returns (key, result) pairs. Re-raises a task's error."""
    return [(attempts.pop(task), task.result()) for task in list(attempts) if task.done()]


def is_due(queue: Table, now: int) -> ColumnElement[bool]:
    """The SQL criterion that a row's `next_attempt_at` has been reached. NULL is never due."""
    return queue.c.next_attempt_at <= now


def select_due(queue: Table, now: int) -> Select[Any]:
    """The rows that are due, beginning with the one that has been due the longest."""
    return select(queue).where(is_due(queue, now)).order_by(queue.c.next_attempt_at)


def back_off(last_pause: float, shortest: float, longest: float) -> float:
    """The pause after another failure: twice `last_pause` (0 at first), kept within the two limits."""
    return min(max(2 * last_pause, shortest), longest)
