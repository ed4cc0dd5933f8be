"""The review by staff after any service's database was restored. Its state is in the counters "restore.*".

While the review is open, bulk emails from before the restore are held back. If support's own database was
restored, people who were removed since the backup are back, so sign-in links are paused too.
"""

from __future__ import annotations

from sqlalchemy import Connection, delete, exists, func, select

from garant.client.support.backups import RestoreReview
from services.support.mail.sending.outbox import cancel_waiting
from services.support.mail.sending.sending_limits import AUTOMATIC, TO_SUBSCRIBERS, is_held
from services.support.tables import (
    HELD_UNTIL,
    REREAD_SINCE,
    REREAD_UNTIL,
    RESTORED_AT,
    activity,
    backup_failures,
    counters,
    messages,
    metadata,
    outgoing_emails,
    portal_sessions,
    sign_in_links,
    staff_links,
    staff_sessions,
)
from shared.activity.store import activity_row
from shared.database import insert_missing, lock_name, upsert, upsert_all
from shared.database.outbox_restore import advance_counter, read_counter
from shared.requests.support.backups import RestoreReport
from shared.restore.notes import note_restored

BACKED_UP_AT, _CHANGED_AT = "backed_up_at", "restore.changed_at"
LASTING_FAILURE_AT = "backup_lasting_failure_at"
"""The counter that holds when a backup last failed for a reason that does not pass by itself."""
DUMPED_AT = "restore.dumped_at"
"""The counter that holds the time of the restored backup. Only `garant restore` sets it. While it is set,
customers get no sign-in links."""
_DATABASE = "restore.database."
"""The name prefix of the `counters` rows that list the restored databases, as in "restore.database.billing".
A row's value is 1 if Kafka is known to be intact, else 0."""


def start_review(connection: Connection, now: int) -> None:
    """Opens the review after support's own database was restored. Revokes all sessions and sign-in links."""
    lock_name(connection, "contacts")
    for table in (sign_in_links, portal_sessions, staff_links, staff_sessions, backup_failures):
        connection.execute(delete(table))
    connection.execute(delete(counters).where(counters.c.name == BACKED_UP_AT))  # it was the old server's
    insert_missing(connection, counters, [{"name": RESTORED_AT, "last": now}])
    last_read = connection.scalar(
        select(func.max(messages.c.received_at)).where(messages.c.received_at <= now)
    )
    upsert_all(
        connection,
        counters,
        [{"name": REREAD_SINCE, "last": last_read or 0}, {"name": REREAD_UNTIL, "last": now}],
    )
    add_to_review(connection, note_restored(connection, metadata, "support", now))


def add_to_review(connection: Connection, report: RestoreReport) -> None:
    """Opens the review for a restored database, or adds the database to the open review."""
    upsert(connection, counters, {"name": _DATABASE + report.database, "last": int(report.is_kafka_intact)})
    advance_counter(connection, counters, HELD_UNTIL, [report.restored_at])
    upsert(connection, counters, {"name": _CHANGED_AT, "last": report.since}, counters.c.last > report.since)


def end_review(connection: Connection, *, discard_news: bool) -> None:
    """Ends the review and releases the held emails, except status news that a later email has superseded.
    With `discard_news`, all held emails about incidents and maintenance are cancelled."""
    c, later = outgoing_emails.c, outgoing_emails.alias().c
    is_same = (later.incident == c.incident) | (later.purpose.in_(AUTOMATIC) & c.purpose.in_(AUTOMATIC))
    is_later = later.recipient == c.recipient, is_same, later.created_at > c.created_at
    is_outdated = (
        c.purpose.in_(TO_SUBSCRIBERS)
        if discard_news
        else exists().where(*is_later, later.state != "cancelled")
    )
    cancel_waiting(connection, is_held(), is_outdated, reason="outdated after a restore")
    connection.execute(delete(counters).where(counters.c.name.startswith("restore.")))


def are_links_paused(connection: Connection, *, for_staff: bool = False) -> bool:
    """Whether sign-in links are paused until a restore is reviewed. Staff's emailed links and passkeys pause
    after every restore of support's database: it may bring back a removed admin, who must not be able to
    confirm the review."""
    return bool(read_counter(connection, counters, RESTORED_AT if for_staff else DUMPED_AT))


def is_own_database_restored(connection: Connection) -> bool:
    """Whether the open review, if any, is about support's database."""
    return bool(read_counter(connection, counters, RESTORED_AT))


def is_review_open(connection: Connection) -> bool:
    """Whether a restore awaits confirmation. Reviews opened by release 0.5.0 have only `RESTORED_AT` set."""
    return any(read_counter(connection, counters, name) for name in (HELD_UNTIL, RESTORED_AT))


def note_for_review(connection: Connection, action: str, now: int, **ids: str) -> None:
    """Logs `action` in the activity log, once for each object, if support's database is under review."""
    if restored_at := read_counter(connection, counters, RESTORED_AT):
        row = activity_row(f"{restored_at} {action} {ids}", 0, max(now, restored_at), action, ids)
        insert_missing(connection, activity, [row])


def read_review(connection: Connection) -> RestoreReview | None:
    if not is_review_open(connection):
        return None
    rows = connection.execute(select(counters).where(counters.c.name.startswith("restore.")))
    state = {row.name: row.last for row in rows}
    is_intact = {
        name.removeprefix(_DATABASE): one for name, one in state.items() if name.startswith(_DATABASE)
    }

    def list_noted(action: str) -> list[str]:
        c = activity.c
        noted = select(c.subject).where(c.action == action, c.at >= state.get(RESTORED_AT, 0))
        return list(connection.scalars(noted.order_by(c.subject))) if RESTORED_AT in state else []

    held = select(func.count()).where(outgoing_emails.c.state == "waiting", is_held())
    return RestoreReview(
        since=state.get(DUMPED_AT) or state.get(_CHANGED_AT) or None,
        is_portal_paused=DUMPED_AT in state,
        tickets=list_noted("ticket.lost"),
        signed_in=list_noted("contact.signed_in"),
        databases=sorted(is_intact) or ["billing", "status", "support"],
        is_kafka_intact=bool(is_intact) and all(is_intact.values()),
        waiting_emails=connection.scalar(held) or 0,
    )
