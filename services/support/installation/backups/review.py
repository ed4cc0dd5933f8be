"""The review after a restore: people who were removed since the dump are back, and no backup knows who."""

from __future__ import annotations

from sqlalchemy import Connection, delete, func, select

from garant.client.support.backups import RestoreReview
from services.support.tables import (
    activity,
    backup_failures,
    counters,
    portal_sessions,
    sign_in_links,
    staff_links,
    staff_sessions,
)
from shared.activity.store import activity_row
from shared.database import insert_missing, lock_name
from shared.database.outbox_restore import read_counter

BACKED_UP_AT, RESTORED_AT, _CHANGED_AT = "backed_up_at", "restore.at", "restore.changed_at"
DUMPED_AT = "restore.dumped_at"
"""Counters that hold instants. Only `garant restore` sets the last one, which pauses customers' links."""


def start_review(connection: Connection, now: int) -> None:
    """Ends all sessions and links. A review that is open already keeps its times."""
    lock_name(connection, "contacts")
    for table in (sign_in_links, portal_sessions, staff_links, staff_sessions, backup_failures):
        connection.execute(delete(table))
    connection.execute(delete(counters).where(counters.c.name == BACKED_UP_AT))  # it was the old server's
    times = {RESTORED_AT: now, _CHANGED_AT: connection.scalar(select(func.max(activity.c.at))) or 0}
    insert_missing(connection, counters, [{"name": name, "last": at} for name, at in times.items()])


def are_links_paused(connection: Connection, *, for_staff: bool = False) -> bool:
    """Staff wait after every restore, or a removed admin could come back and confirm the review."""
    return bool(read_counter(connection, counters, RESTORED_AT if for_staff else DUMPED_AT))


def note_for_review(connection: Connection, action: str, now: int, **ids: str) -> None:
    """Adds to the activity log while a review is open, once for each object."""
    if restored_at := read_counter(connection, counters, RESTORED_AT):
        row = activity_row(f"{restored_at} {action} {ids}", 0, max(now, restored_at), action, ids)
        insert_missing(connection, activity, [row])


def read_review(connection: Connection) -> RestoreReview | None:
    """The open review, if any."""
    if not (restored_at := read_counter(connection, counters, RESTORED_AT)):
        return None
    c, dumped_at = activity.c, read_counter(connection, counters, DUMPED_AT)
    subjects = select(c.subject).where(c.at >= restored_at).order_by(c.subject)
    return RestoreReview(
        since=dumped_at or read_counter(connection, counters, _CHANGED_AT) or None,
        is_portal_paused=bool(dumped_at),
        tickets=list(connection.scalars(subjects.where(c.action == "ticket.lost"))),
        signed_in=list(connection.scalars(subjects.where(c.action == "contact.signed_in"))),
    )
