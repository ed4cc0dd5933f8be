"""Stores the alerts to staff and their delivery state."""

from __future__ import annotations

from collections import defaultdict

import structlog
from pydantic import ValidationError
from sqlalchemy import Connection, delete, func, select

from garant.client.status.alerts import AlertCall, SentAlert
from garant.client.support.staff_alerts import StaffAlert
from garant.errors import InvalidRequest
from garant.time import DAY
from services.status.page.subscribers.webhooks.store import ALERT_PREFIX, queue_alert_calls
from services.status.tables import alerts, webhook_calls
from shared.alerts.wording import UNUSABLE_VALUE, describe_alert
from shared.database import insert_missing

log = structlog.get_logger()

KEPT_MS = 30 * DAY


def check_alert(alert: StaffAlert) -> None:
    """Raises InvalidRequest unless the alert can be stored, read back and rendered as text."""
    try:
        stored = StaffAlert.model_validate_json(alert.model_dump_json())
    except ValueError as error:
        raise InvalidRequest(UNUSABLE_VALUE) from error
    describe_alert(stored, "en")


def queue_alert(connection: Connection, alert: StaffAlert, console_url: str) -> None:
    """Queues the alert's emails and webhook calls in the caller's transaction, unless its id exists."""
    row = {
        "alert": alert.alert,
        "at": alert.at,
        "body": alert.model_dump_json(),
        "email": "waiting",
        "reason": "",
    }
    if insert_missing(connection, alerts, [row]):
        queue_alert_calls(connection, alert, console_url)
    connection.execute(delete(alerts).where(alerts.c.at < alert.at - KEPT_MS))


def list_alerts(connection: Connection, limit: int, only: str | None = None) -> list[SentAlert]:
    """The latest alerts, newest first. `only` selects one id."""
    query = select(alerts).order_by(alerts.c.at.desc(), alerts.c.alert).limit(limit)
    rows = connection.execute(query if only is None else query.where(alerts.c.alert == only)).all()
    c, calls = webhook_calls.c, defaultdict[str, list[AlertCall]](list)
    theirs = select(c.announcement, c.hook, c.state, c.reason).order_by(c.hook)
    for call in connection.execute(
        theirs.where(c.announcement.in_([ALERT_PREFIX + row.alert for row in rows]))
    ):
        calls[call.announcement].append(AlertCall(hook=call.hook, state=call.state, reason=call.reason))
    found = []
    for row in rows:
        try:
            alert = StaffAlert.model_validate_json(row.body)
            text = describe_alert(alert, "en")
        except ValidationError, InvalidRequest:  # earlier releases stored alerts without `check_alert`
            log.warning("status.alert.unreadable", alert=row.alert)
            continue
        found.append(
            SentAlert(
                alert=row.alert,
                at=row.at,
                title=text.title,
                lines=text.lines("en"),
                about=alert.about,
                email=row.email,
                reason=row.reason,
                webhooks=calls[ALERT_PREFIX + row.alert],
            )
        )
    return found


def oldest_waiting(connection: Connection) -> int | None:
    """When the oldest alert still waiting for support or a webhook was queued (ms), or None if none waits."""
    c = webhook_calls.c
    queries = (
        select(func.min(alerts.c.at)).where(alerts.c.email == "waiting"),
        select(func.min(c.created_at)).where(c.state == "waiting", c.announcement.startswith(ALERT_PREFIX)),
    )
    return min(
        (at for query in queries if (at := connection.execute(query).scalar()) is not None), default=None
    )
