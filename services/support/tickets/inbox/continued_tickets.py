"""Link a ticket to the ticket that an urgent reply to it has opened. The link is a note on each of them, so
staff see it, and it follows moves and merges."""

from __future__ import annotations

import re
from typing import Any

from sqlalchemy import Connection, Row, select, tuple_

from services.support.installation.profile.store import apply_profile
from services.support.settings import SupportSettings
from services.support.tables import messages, notes, tickets
from services.support.tickets.notes import add_note
from services.support.tickets.participants.participant_choices import copy_choices, store_choice
from shared.alerts.wording import alert_locale

_CONTINUED = "continued/email/"
"""With the urgent reply's number appended, the id of the note on the ticket that it answered."""


def link_continuation(
    connection: Connection, settings: SupportSettings, old: str, new: str, number: int, sender: str, at: int
) -> None:
    """Note that email `number`, received at `at` (ms), answered the ticket `old` and opened `new`. Whom staff
    have excluded from the old ticket's replies is excluded from the new one's too, except the `sender`."""
    locale = alert_locale(apply_profile(connection, settings).staff_language)
    add_note(connection, old, locale.text("continued_in", ticket=new), at, f"{_CONTINUED}{number}")
    add_note(connection, new, locale.text("continues", ticket=old), at, f"continues/email/{number}")
    copy_choices(connection, old, new)
    store_choice(connection, new, sender, gets_replies=True)


def list_continuations(connection: Connection, ticket: Row[Any]) -> list[str]:
    """The tickets that urgent replies to `ticket` have opened, the latest first. Only tickets that are newer
    than `ticket` count, because merges could close a circle."""
    ids = connection.scalars(select(notes.c.note).filter_by(ticket=ticket.ticket))
    found = (re.fullmatch(rf"{_CONTINUED}([0-9]{{1,15}})", one) for one in ids)
    c, numbers = tickets.c, [int(one[1]) for one in found if one]
    is_newer = tuple_(c.received_at, c.number) > (ticket.received_at, ticket.number)
    query = select(c.ticket).join(messages).where(messages.c.message.in_(numbers), is_newer)
    return list(connection.scalars(query.order_by(c.number.desc())))
