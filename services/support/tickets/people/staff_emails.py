"""Which tickets our emails to staff are about."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from sqlalchemy import Select, select

from services.support.tables import notifications, outgoing_emails


def select_staff_emails(message_ids: Collection[str]) -> Select[Any]:
    """The query for those of the Message-IDs that are of our emails to staff, each with its ticket."""
    sent = outgoing_emails.c
    return (
        select(sent.message_id, notifications.c.ticket)
        .join(notifications)
        .where(sent.message_id.in_(message_ids), sent.purpose.in_(("at-risk", "missed")))
    )
