"""Keeps billing from sending anything automatically while its clock may be days ahead.

Billing records the time in its database while it runs. If the clock is far beyond the recorded time, either
the clock is wrong or billing was stopped for that long, and only a person can tell which. The record is not
updated then, so the pause survives restarts, and ends by itself if the clock is corrected.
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
"""The name of the counter that holds the latest time (ms) at which billing ran with a trusted clock."""
_NOTE_EVERY_MS = 10 * MINUTE


def read_clock_jump(connection: Connection, now: Instant, max_hours: int) -> int:
    """Returns how far `now` is ahead of the last recorded time (ms), if that is at least `max_hours`. Returns
    0 otherwise, and also if `max_hours` is 0 or no time is recorded yet."""
    noted_at = read_counter(connection, counters, _NOTED_AT)
    return now - noted_at if noted_at and 0 < max_hours * HOUR <= now - noted_at else 0


def check_clock(engine: Engine, clock: Clock, max_hours: int) -> bool:
    """Returns False if the clock has jumped ahead, so that automatic work must pause. Otherwise records the
    time and returns True. Call this before each round of automatic work."""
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
    """Ends the pause after a clock jump: deletes the recorded time, so that billing trusts the clock."""
    connection.execute(delete(counters).where(counters.c.name == _NOTED_AT))
