"""Write emails about a ticket, addressed to a recipient and placed in the ticket's thread.

An email's Message-ID is derived from the ticket and the purpose. So each email is written only once, and a
reply to it can be matched to the ticket.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Row, select

from garant.client.support.contacts import Recipient
from garant.email_address import InvalidAddress
from services.support.mail.reading.threads import link_message, reply_subject
from services.support.mail.sending.outbox import queue_email
from services.support.mail.writing.compose_email import AttachedFile, Email, HeaderInjection
from services.support.mail.writing.render_email import RenderedEmail
from services.support.mail.writing.write_email import write_email
from services.support.settings import SupportSettings
from services.support.tables import messages
from services.support.tickets.participants.recipient import BY_CUSTOMER
from shared.clock import Clock

_MOST_REFERENCES = 20
_MESSAGE_ID_LENGTH = 250


def queue_ticket_email(
    connection: Connection,
    settings: SupportSettings,
    ticket: Row[Any],
    to: Recipient,
    purpose: str,
    rendered: RenderedEmail,
    clock: Clock,
    key: str = "",
    headers: tuple[tuple[str, str], ...] = (),
    attachments: tuple[AttachedFile, ...] = (),
    *,
    quotes: int | None = None,
    shared: Email | None = None,
) -> bool:
    """Put an email into the outbox under the id `ticket/TICKET/PURPOSE[/KEY]`, unless that id exists. Returns
    False if an address or a name is not valid in an email. `quotes` and `shared` are as in `queue_email`."""
    email = write_ticket_email(
        connection, settings, ticket, to, purpose, rendered, clock, key, headers, attachments
    )
    id = "/".join(filter(None, ("ticket", ticket.ticket, purpose, key)))
    try:
        about = {"ticket": ticket.ticket, "contact": to.contact, "account": ticket.account}
        queue_email(connection, id, purpose, email, quotes=quotes, shared=shared, **about)
    except HeaderInjection, InvalidAddress:
        return False
    link_message(connection, email.message_id, ticket.ticket)
    return True


def write_ticket_email(
    connection: Connection,
    settings: SupportSettings,
    ticket: Row[Any],
    to: Recipient,
    purpose: str,
    rendered: RenderedEmail,
    clock: Clock,
    key: str = "",
    headers: tuple[tuple[str, str], ...] = (),
    attachments: tuple[AttachedFile, ...] = (),
) -> Email:
    """An email with the ticket's subject, in the thread of the customer's emails."""
    return write_email(
        settings,
        purpose,
        f"{ticket.ticket}.{key}" if key else ticket.ticket,
        to,
        replace(rendered, subject=reply_subject(ticket.ticket, ticket.subject or "")),
        clock(),
        references=_references(connection, ticket.ticket),
        headers=headers,
        attachments=attachments,
    )


def _references(connection: Connection, ticket: str) -> tuple[str, ...]:
    """The Message-IDs of the customer's first email and of the newest ones, in order. The last one is the
    email that ours answers."""
    c = messages.c
    rows = connection.execute(
        select(c.message_id)
        .where(c.ticket == ticket, c.state.in_(BY_CUSTOMER), c.message_id.is_not(None), ~c.is_note)
        .order_by(c.message)
    )
    ids = [id for id in rows.scalars() if len(id) <= _MESSAGE_ID_LENGTH]
    return tuple(dict.fromkeys([*ids[:1], *ids[-_MOST_REFERENCES:]]))
