"""Reads the current state of a post from the database. A post is an incident update or a maintenance phase.

A post is identified by its announcement's key, such as "incident/ID/UPDATE". The rendered page is not used,
because it can lag behind what staff did on another instance.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Row, delete, select

from garant.time import MINUTE
from services.status.page.content.model import MaintenanceWindow, Texts
from services.status.page.history.component_states import public_id
from services.status.page.subscribers.announcements import Announcement
from services.status.tables import (
    announced,
    incident_updates,
    incidents,
    maintenance_changes,
    notifications,
    webhook_calls,
)
from shared.database import insert_missing
from shared.requests.status.page import Post

WITHDRAWAL = "withdrawal/"
"""The id prefix of queued requests to cancel an incident's emails. `recipient` holds the incident's id."""


def read_audience(connection: Connection, post: str) -> Post:
    """Returns whether a maintenance's post goes to subscribers and to customers, as staff last chose."""
    changes = _read_changes(connection, post.split("/")[1])
    audience = find_audience(changes)
    if "/announced/" in post:
        # A cancellation may be stored before a silent move is dispatched. It must not widen that audience.
        planned = find_audience([change for change in changes if change.action != "cancelled"])
        audience.notify_subscribers &= planned.notify_subscribers
        audience.notify_customers &= planned.notify_customers
    return audience


def find_audience(changes: Sequence[Row[Any]]) -> Post:
    """Returns the audience chosen in a maintenance's latest change. `changes` are the newest first."""
    return Post.model_validate(changes[0], from_attributes=True) if changes else Post()


def mark_overrun_end(connection: Connection, news: Announcement, prefix: str = "") -> Announcement:
    """Gives a maintenance's "done" a key of its own if its overrun was announced, since an overrun that is
    reported late follows an earlier "done". `prefix` begins the audience's keys in `announced`."""
    if isinstance(window := news.subject, MaintenanceWindow) and window.shown_phase == "done":
        overrun = f"{prefix}maintenance/{window.id}/overrunning/{window.ends_at}"
        if connection.scalar(select(announced.c.key).where(announced.c.key.startswith(overrun))):
            return replace(news, key=f"maintenance/{window.id}/done/{window.ends_at}")
    return news


def read_wording(connection: Connection, post: str) -> tuple[Texts, Texts] | None:
    """Returns the post's current title and text, which are empty if staff wrote none. Returns None if its
    incident is withdrawn. The update that announces a post-mortem has the post-mortem's text."""
    kind, id, part = post.split("/", 2)
    if kind == "maintenance":
        return next(((row.title, row.text) for row in _read_changes(connection, id) if row.title), ({}, {}))
    query = select(incidents, incident_updates.c.text, incident_updates.c.at).join(incident_updates)
    if (row := connection.execute(query.where(incident_updates.c.id == part)).first()) is None:
        return {}, {}
    is_post_mortem = row.post_mortem and row.post_mortem["at"] == row.at
    return None if row.withdrawn_at else (row.title, row.post_mortem["text"] if is_post_mortem else row.text)


def drop_withdrawn(connection: Connection, now: int) -> None:
    """Deletes the waiting notifications and webhook calls about withdrawn incidents, and queues an order for
    support to cancel their emails. The order is repeated a minute later, to catch emails in transit."""
    withdrawn = select(incidents.c.incident).where(incidents.c.withdrawn_at.is_not(None))
    prefix = "incident/" + incidents.c.incident + "/"
    for table, key, waits in (
        (notifications, notifications.c.id, notifications.c.purpose == "change"),
        (webhook_calls, webhook_calls.c.announcement, webhook_calls.c.state == "waiting"),
    ):
        is_withdrawn = withdrawn.where(key.startswith(prefix)).exists()
        connection.execute(delete(table).where(waits, key.startswith("incident/"), is_withdrawn))
    c = notifications.c
    connection.execute(
        delete(notifications).where(c.id.startswith(WITHDRAWAL), c.recipient.not_in(withdrawn))
    )
    found = connection.execute(withdrawn.add_columns(incidents.c.withdrawn_at))
    ids = {f"{WITHDRAWAL}{incident}/{at}": incident for incident, at in found}
    orders = [
        {"id": f"{key}/{due_at}", "purpose": "erase", "recipient": ids[key], "due_at": due_at}
        for key in insert_missing(connection, announced, [{"key": key, "at": now} for key in ids])
        for due_at in (0, now + MINUTE)  # the first overtakes every email in the queue
    ]
    insert_missing(connection, notifications, orders)


def _read_changes(connection: Connection, id: str) -> list[Row[Any]]:
    """Returns staff's changes to the maintenance with this public id, the newest first."""
    c = maintenance_changes.c
    names = connection.scalars(select(c.maintenance).distinct())
    own = c.maintenance.in_([name for name in names if public_id("maintenance", name) == id])
    return list(connection.execute(select(maintenance_changes).where(own).order_by(c.number.desc())))
