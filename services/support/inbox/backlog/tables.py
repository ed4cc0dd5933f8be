"""When each mailbox was connected, and its emails from before that which were not ingested."""

from __future__ import annotations

from sqlalchemy import BigInteger, Column, Connection, Index, String, Table, delete

from services.support.tables import metadata

WAITING = "waiting"
"""The state of an email that is to be ingested. Any other state is the reason why it is skipped."""

mailbox_connections = Table(
    "mailbox_connections",
    metadata,
    Column("mailbox", String(300), primary_key=True),
    Column("uidvalidity", BigInteger, nullable=False),
    Column("connected_at", BigInteger, nullable=False),
    Column("last_uid", BigInteger, nullable=False),
)
"""`last_uid` is the highest UID that the folder had when it was first opened with this UIDVALIDITY.

A row without a `mailbox` is from the upgrade of a version that did not record connections and had ingested
nothing from a folder; `connected_at` is its first start."""

mailbox_backlog = Table(
    "mailbox_backlog",
    metadata,
    Column("mailbox", String(300), primary_key=True),
    Column("uidvalidity", BigInteger, primary_key=True),
    Column("uid", BigInteger, primary_key=True),
    Column("received_at", BigInteger, nullable=False),
    Column("state", String(20), nullable=False),
    Index("mailbox_backlog_by_state", "mailbox", "state", "uid"),
)
"""The emails below a mailbox's position that were not ingested."""


def remove_waiting(connection: Connection, mailbox: str, uidvalidity: int, uid: int) -> bool:
    """Take an email off the backlog. Returns False if it did not wait there."""
    c = mailbox_backlog.c
    this = (c.mailbox == mailbox) & (c.uidvalidity == uidvalidity) & (c.uid == uid)
    return bool(connection.execute(delete(mailbox_backlog).where(this, c.state == WAITING)).rowcount)
