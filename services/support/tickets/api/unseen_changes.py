"""Refuse a reply or a reminder whose sender has not seen the ticket's latest emails."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, func, select

from garant.client.author import current_author
from garant.errors import Conflict
from services.support.settings import SupportSettings
from services.support.tables import messages, outgoing_emails
from services.support.tickets.people.participants import read_participants
from services.support.tickets.people.recipient import BY_CUSTOMER
from services.support.tickets.people.reply_recipients import address_reply
from shared.requests.support.tickets import Seen


def refuse_unseen(connection: Connection, settings: SupportSettings, ticket: Row[Any], seen: Seen) -> None:
    """Raises Conflict if the locked `ticket` has changed from what was `seen`. The current author's own
    replies are no change."""
    c, m, author = outgoing_emails.c, messages.c, current_author()
    replies = select(c.author).filter_by(ticket=ticket.ticket, purpose="reply").order_by(c.created_at, c.id)
    unseen = [] if seen.replies is None else connection.scalars(replies.offset(seen.replies)).all()
    if any(one is None or one != author for one in unseen):
        raise Conflict(f"a colleague has answered ticket {ticket.ticket} meanwhile; read that reply first")
    received = select(func.count()).where(m.ticket == ticket.ticket, m.state.in_(BY_CUSTOMER), ~m.is_note)
    if seen.received is not None and connection.execute(received).scalar_one() > seen.received:
        raise Conflict(f"the customer has written in ticket {ticket.ticket} meanwhile; read that email first")
    if seen.recipient is not None:
        to = address_reply(connection, ticket, read_participants(connection, settings, ticket)).recipient
        if to is not None and to.address != seen.recipient:
            raise Conflict(f"replies to ticket {ticket.ticket} now go to somebody else; check the recipients")
