"""Keeps billing from sending anything out by a clock that may be days ahead.

Billing notes the time in its database while it runs. When the clock is far beyond the last note, either the
clock is wrong or billing was stopped for that long, and only a person can tell which. No further note is made
then, so the pause outlasts restarts, and ends by itself if the clock is corrected.
"""

from __future__ import annotations

import structlog
from sqlalchemy import Connection, Engine, delete

from garant.time import HOUR, MINUTE, SECOND, Instant
from services.billing import metrics
from services.billing.tables import counters
from shared.database import Clock, read_transaction, write_transaction
from shared.database.outbox_restore import advance_counter, read_counter

log = structlog.get_logger()

_NOTED_AT = "clock.noted_at"
"""The counter that has the latest time (ms) at which billing ran with a clock that it trusted."""
_NOTE_EVERY_MS = 10 * MINUTE


def read_clock_jump(connection: Connection, now: Instant, max_hours: int) -> int:
    """How far `now` is beyond the last note (ms), if that is `max_hours` or more; otherwise 0. With 0 hours,
    or before the first note, any time is trusted."""
    noted_at = read_counter(connection, counters, _NOTED_AT)
    return now - noted_at if noted_at and 0 < max_hours * HOUR <= now - noted_at else 0


def check_clock(engine: Engine, clock: Clock, max_hours: int) -> bool:
    """Returns whether billing may act by the clock without being asked, and notes the time if so. Call it
    before each round of such work."""
    now = clock()
    with read_transaction(engine) as connection:
        jump = read_clock_jump(connection, now, max_hours)
        noted_at = read_counter(connection, counters, _NOTED_AT)
    metrics.CLOCK_JUMP.set(jump // SECOND)
    if jump:
        what = "check the clock; if it is right, run `garant invoice resume`"
        log.error("billing.clock.jumped", hours=jump // HOUR, next=what)
    elif now - noted_at >= _NOTE_EVERY_MS:
        with write_transaction(engine) as connection:
            advance_counter(connection, counters, _NOTED_AT, [now])
    return not jump


def accept_clock(connection: Connection) -> None:
    """Makes billing trust the time that it reads next."""
    connection.execute(delete(counters).where(counters.c.name == _NOTED_AT))
