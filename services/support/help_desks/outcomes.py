"""When a help desk was last heard, and when each problem was last seen, for `garant platform check`."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from sqlalchemy import Connection, select
from sqlalchemy.exc import SQLAlchemyError

from garant.time import DAY, format_instant
from services.support.tables import SUPPORT_DATABASE, counters
from shared.database import DatabaseUnusable, open_read_only, read_transaction, upsert
from shared.runtime.diagnosis import Diagnosis

RECENT_MS = 7 * DAY


def note_outcomes(connection: Connection, outcomes: Iterable[str], now: int, desk: str = "zammad") -> None:
    """Notes that these were seen `now` (ms): "accepted", or the names of problems."""
    for outcome in sorted(outcomes):  # always the same order of locks
        upsert(connection, counters, {"name": f"{desk}.{outcome}", "last": now})


def read_outcomes(connection: Connection, desk: str = "zammad") -> dict[str, int]:
    """When (ms) each outcome was last seen."""
    rows = connection.execute(select(counters).where(counters.c.name.startswith(f"{desk}.")))
    return {row.name.removeprefix(f"{desk}."): row.last for row in rows}


def warn_of_problems(seen: dict[str, int], advice: Iterable[tuple[str, str]], now: int) -> list[Diagnosis]:
    """The advice for each recent problem. Its cause may be gone, so it is no error."""
    return [
        Diagnosis("warning", f"last at {format_instant(seen[problem])}, {text}")
        for problem, text in advice
        if problem in seen and seen[problem] > now - RECENT_MS
    ]


def check_database(url: str, what: str, check: Callable[[Connection], list[Diagnosis]]) -> list[Diagnosis]:
    """Runs `check` on support's database, or warns that `what` cannot be looked at."""
    try:
        engine = open_read_only(url, SUPPORT_DATABASE)
        try:
            with read_transaction(engine) as connection:
                return check(connection)
        finally:
            engine.dispose()
    except (DatabaseUnusable, SQLAlchemyError):
        text = f"{what} cannot be looked at: check {SUPPORT_DATABASE.setting}, and start support"
        return [Diagnosis("warning", text)]
