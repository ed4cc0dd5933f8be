"""Refuse a reply or a reminder whose sender has not seen the ticket's latest emails."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, func, select

from garant.errors import Conflict
from services.support.settings import SupportSettings
from services.support.tables import messages, outgoing_emails
from services.support.tickets.participants.participants import read_participants
from services.support.tickets.participants.recipient import BY_CUSTOMER
from services.support.tickets.participants.reply_recipients import address_reply
from shared.requests.support.tickets import Seen


def refuse_unseen(connection: Connection, settings: SupportSettings, ticket: Row[Any], seen: Seen) -> None:
    """Raises Conflict if the locked `ticket` has changed from what was `seen`. The sender's own replies
    count too, because they may come from another device, or from somebody who shares the login."""
    m = messages.c
    replies = (
        select(func.count()).select_from(outgoing_emails).filter_by(ticket=ticket.ticket, purpose="reply")
    )
    if seen.replies is not None and connection.execute(replies).scalar_one() > seen.replies:
        raise Conflict(f"somebody has answered ticket {ticket.ticket} meanwhile; read that reply first")
    received = select(func.count()).where(m.ticket == ticket.ticket, m.state.in_(BY_CUSTOMER), ~m.is_note)
    if seen.received is not None and connection.execute(received).scalar_one() > seen.received:
        raise Conflict(f"the customer has written in ticket {ticket.ticket} meanwhile; read that email first")
    if seen.recipient is not None:
        to = address_reply(connection, ticket, read_participants(connection, settings, ticket)).recipient
        if to is not None and to.address != seen.recipient:
            raise Conflict(f"replies to ticket {ticket.ticket} now go to somebody else; check the recipients")
