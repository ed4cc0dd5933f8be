"""Records each help desk's last delivery and last problems, for `garant platform check`."""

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
    """Records `now` (ms) as the last time of each outcome. An outcome is "accepted" or a problem's name."""
    for outcome in sorted(outcomes):  # always the same order of locks
        upsert(connection, counters, {"name": f"{desk}.{outcome}", "last": now})


def read_outcomes(connection: Connection, desk: str = "zammad") -> dict[str, int]:
    """When (ms) each outcome was last seen."""
    rows = connection.execute(select(counters).where(counters.c.name.startswith(f"{desk}.")))
    return {row.name.removeprefix(f"{desk}."): row.last for row in rows}


def warn_of_problems(seen: dict[str, int], advice: Iterable[tuple[str, str]], now: int) -> list[Diagnosis]:
    """Returns advice for each recent problem. These are only warnings, because the cause may be gone."""
    return [
        Diagnosis("warning", f"last at {format_instant(seen[problem])}, {text}")
        for problem, text in advice
        if problem in seen and seen[problem] > now - RECENT_MS
    ]


def check_database(url: str, what: str, check: Callable[[Connection], list[Diagnosis]]) -> list[Diagnosis]:
    """Runs `check` on support's database. If the database fails, warns that `what` cannot be checked."""
    try:
        engine = open_read_only(url, SUPPORT_DATABASE)
        try:
            with read_transaction(engine) as connection:
                return check(connection)
        finally:
            engine.dispose()
    except DatabaseUnusable, SQLAlchemyError:
        text = f"{what} cannot be looked at: check {SUPPORT_DATABASE.setting}, and start support"
        return [Diagnosis("warning", text)]
