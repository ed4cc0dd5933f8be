"""Track which staff are viewing a ticket or typing in it, so that two people don't answer at once."""

from __future__ import annotations

from sqlalchemy import Connection, delete, select

from garant.client.support.tickets import Viewer
from garant.time import SECOND
from services.support.tables import viewers
from shared.database import upsert

_GONE_AFTER_MS = 15 * SECOND
"""A viewer counts as gone after this long without a report. An open page reports every 5 seconds."""
_TYPING_MS = 8 * SECOND


def list_viewers(connection: Connection, ticket: str, now: int) -> list[Viewer]:
    """The staff who are viewing the ticket at `now` (ms)."""
    c = viewers.c
    rows = connection.execute(
        select(viewers).where(c.ticket == ticket, c.seen_at > now - _GONE_AFTER_MS).order_by(c.person)
    )
    return [
        Viewer(person=row.person, is_typing=row.typed_at is not None and row.typed_at > now - _TYPING_MS)
        for row in rows
    ]


def report_viewer(connection: Connection, ticket: str, person: str, now: int, *, is_typing: bool) -> bool:
    """Record that `person` is viewing the ticket. Returns whether `list_viewers` has changed."""
    before = list_viewers(connection, ticket, now)
    connection.execute(delete(viewers).where(viewers.c.seen_at <= now - _GONE_AFTER_MS))
    row = {"ticket": ticket, "person": person, "seen_at": now}
    upsert(connection, viewers, {**row, "typed_at": now} if is_typing else row)
    return list_viewers(connection, ticket, now) != before
