"""Choose which emails of an IMAP folder are ingested. All emails that arrived after it was connected are. An
older email is ingested if it seems to await an answer, or if staff ask for it. The folder is not changed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import structlog
from sqlalchemy import Connection, Engine, Row, delete, func, select

from garant.client.support.inbox import SkipReason
from garant.time import DAY
from services.support.mail.imap.imap_folder import FolderEntry, ImapFolder
from services.support.mail.reading.received_emails import lock_inbox
from services.support.settings import SupportSettings
from services.support.tables import WAITING, mailbox_backlog, mailbox_connections, mailbox_positions, messages
from services.support.tickets.inbox.store import read_position, remove_waiting
from shared.database import Clock, insert_missing, read_transaction, upsert, write_transaction

log = structlog.get_logger()


_CLOCK_ERROR_MS = DAY
"""How far a mail server's clock, or its idea of its time zone, may be behind ours."""
_AT_ONCE = 200
_LAST_EMAILS = 50


def mailbox_name(settings: SupportSettings) -> str:
    """The name under which the database stores the configured IMAP folder: "user@host/folder"."""
    return f"{settings.imap_user or settings.address}@{settings.imap_host}/{settings.imap_folder}"[:300]


def find_skip_reason(entry: FolderEntry, connected_at: int, settings: SupportSettings) -> SkipReason | None:
    """Why an email that came before `connected_at` (ms) is skipped, or None if it is ingested."""
    if not settings.imap_skip_backlog:
        return None
    if entry.is_answered:
        return "answered"
    if entry.is_read:
        return "read"
    days = settings.imap_backlog_days
    return "old" if not days or entry.received_at < connected_at - days * DAY else None


def choose_emails(
    engine: Engine, settings: SupportSettings, clock: Clock, folder: ImapFolder, uidvalidity: int
) -> Iterator[FolderEntry]:
    """Yield the emails to ingest now, the backlog first. Ingest each email before asking for the next.

    Errors of the IMAP session and of the database are raised.
    """
    name = mailbox_name(settings)
    with read_transaction(engine) as connection:
        known = _read_connection(connection, name)
    if known is None or known.uidvalidity != uidvalidity:
        known = _record_connection(engine, settings, clock, folder, uidvalidity)
    yield from _waiting_emails(engine, name, folder, uidvalidity)
    with read_transaction(engine) as connection:
        position = read_position(connection, name, uidvalidity)
    for entry in folder.above(position):
        is_moved_in = entry.uid > known.last_uid and entry.received_at < known.connected_at - _CLOCK_ERROR_MS
        if is_moved_in and (reason := find_skip_reason(entry, known.connected_at, settings)):
            with write_transaction(engine) as connection:
                lock_inbox(connection)
                _add_to_backlog(connection, name, uidvalidity, [(entry, reason)])
            log.info("support.mailbox.skipped", uid=entry.uid, reason=reason)
        else:
            yield entry


def _waiting_emails(engine: Engine, name: str, folder: ImapFolder, uidvalidity: int) -> Iterator[FolderEntry]:
    c, after = mailbox_backlog.c, 0
    waiting = select(c.uid).where(c.mailbox == name, c.uidvalidity == uidvalidity, c.state == WAITING)
    while True:
        with read_transaction(engine) as connection:
            uids = list(connection.scalars(waiting.where(c.uid > after).order_by(c.uid).limit(_AT_ONCE)))
        if not uids:
            return
        entries, after = folder.find(uids), uids[-1]
        if gone := set(uids) - {entry.uid for entry in entries}:
            log.warning("support.mailbox.backlog_gone", emails=len(gone))
            with write_transaction(engine) as connection:
                for uid in gone:
                    remove_waiting(connection, name, uidvalidity, uid)
        yield from entries


def _record_connection(
    engine: Engine, settings: SupportSettings, clock: Clock, folder: ImapFolder, uidvalidity: int
) -> Row[Any]:
    """Decide which emails to skip in a folder that is new or has new UIDs, and return its row. It is one
    transaction, so neither a crash nor somebody who reads an email meanwhile changes the decision."""
    name, now = mailbox_name(settings), clock()
    with read_transaction(engine) as connection:
        position = read_position(connection, name, uidvalidity)
    entries = list(folder.above(position))
    with write_transaction(engine) as connection:
        lock_inbox(connection)
        known = _read_connection(connection, name)
        if known is not None and known.uidvalidity == uidvalidity:  # another instance was faster
            return known
        earlier = _find_connected_at(connection, name) or _find_under_other_name(connection, entries)
        earlier = earlier or _find_before_upgrade(connection, settings, entries, now)
        connected_at, waited = earlier or now, _read_waiting_times(connection, name)
        row = {"mailbox": name, "uidvalidity": uidvalidity, "connected_at": connected_at}
        upsert(connection, mailbox_connections, row | {"last_uid": entries[-1].uid if entries else position})
        c = mailbox_backlog.c
        connection.execute(delete(mailbox_backlog).where(c.mailbox == name, c.uidvalidity != uidvalidity))
        if not position:  # otherwise a release that recorded no connections has read it: just continue
            states: list[tuple[FolderEntry, str]] = []
            for entry in entries:
                # IMAP has whole seconds.
                is_new = earlier is not None and entry.received_at >= earlier - 1_000
                is_due = is_new or entry.received_at in waited
                reason = None if is_due else find_skip_reason(entry, connected_at, settings)
                states.append((entry, reason or WAITING))
            _add_to_backlog(connection, name, uidvalidity, states)
            skipped = sum(state != WAITING for _, state in states)
            log.info("support.mailbox.connected", emails=len(entries), skipped=skipped)
        return connection.execute(select(mailbox_connections).filter_by(mailbox=name)).one()


def _read_connection(connection: Connection, name: str) -> Row[Any] | None:
    return connection.execute(select(mailbox_connections).filter_by(mailbox=name)).one_or_none()


def _find_connected_at(connection: Connection, name: str) -> int | None:
    """When the folder was first read (ms), or None. Earlier releases did not record that time. For a folder
    that they read, the result is when its first email was ingested."""
    if (known := _read_connection(connection, name)) is not None:
        return int(known.connected_at)
    c = messages.c
    first: int | None = connection.scalar(select(func.min(c.ingested_at)).where(c.mailbox == name))
    return first


def _find_under_other_name(connection: Connection, entries: Sequence[FolderEntry]) -> int | None:
    """When the folder was first read under another host, user or name, or None. The folder is recognised by
    one of the last emails that were ingested from it."""
    c, present = messages.c, {(entry.received_at, entry.size) for entry in entries}
    from_a_folder = c.mailbox.in_(select(mailbox_positions.c.mailbox))
    last = select(c.mailbox, c.received_at, c.size).where(from_a_folder).order_by(c.message.desc())
    for row in connection.execute(last.limit(_LAST_EMAILS)).all():
        if (row.received_at, row.size) in present:
            return _find_connected_at(connection, row.mailbox)
    return None


def _find_before_upgrade(
    connection: Connection, settings: SupportSettings, entries: Sequence[FolderEntry], now: int
) -> int | None:
    """Estimate when the folder was connected (ms), after an upgrade: earlier releases kept no record of a
    folder that stayed empty. Returns the first email's arrival, or None if that email is too old for the
    backlog or predates the earlier release's first run. Only one folder can get this estimate."""
    c = mailbox_connections.c
    started = connection.scalar(delete(mailbox_connections).where(c.mailbox == "").returning(c.connected_at))
    # That release could log in only with a password.
    if started is None or not entries or settings.imap_login() != "password":
        return None
    first = min(entry.received_at for entry in entries)
    return first if first >= max(started - 1_000, now - settings.imap_backlog_days * DAY) else None


def _read_waiting_times(connection: Connection, name: str) -> set[int]:
    """The times of receipt of the waiting emails. These times identify the emails when their UIDs change."""
    c = mailbox_backlog.c
    times = select(c.received_at).where(c.mailbox == name)
    return set(connection.scalars(times.where(c.state == WAITING).except_(times.where(c.state != WAITING))))


def _add_to_backlog(
    connection: Connection, name: str, uidvalidity: int, states: Sequence[tuple[FolderEntry, str]]
) -> None:
    """Store the emails' backlog states (sorted by UID), and advance the folder's read position past them."""
    folder, position = (
        {"mailbox": name, "uidvalidity": uidvalidity},
        read_position(connection, name, uidvalidity),
    )
    rows = [
        folder | {"uid": entry.uid, "received_at": entry.received_at, "state": state}
        for entry, state in states
        if entry.uid > position
    ]
    if rows:
        insert_missing(connection, mailbox_backlog, rows)
        upsert(connection, mailbox_positions, folder | {"uid": rows[-1]["uid"]})
