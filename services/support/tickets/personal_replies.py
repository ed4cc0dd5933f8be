"""Compose a reply written in the console, with the author's signature and a quote of the answered email."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, select

from garant.choices import Language
from garant.client.author import current_author
from services.support.installation.profile.store import read_profile
from services.support.mail.reading.received_emails import get_message
from services.support.mail.sending.outbox import with_text
from services.support.mail.sending.packed_emails import read_emails
from services.support.mail.writing.render_email import Quote, RenderedEmail, render_personal_reply
from services.support.mail.writing.translations import format_instant
from services.support.settings import SupportSettings
from services.support.tables import messages, outgoing_emails, staff_signatures
from services.support.tickets.participants.recipient import BY_CUSTOMER
from services.support.tickets.participants.thread_emails import read_thread_emails
from services.support.tickets.subscriptions.accepted_terms import local_zone
from shared.user_input.quoted_history import read_new_text

_MAX_QUOTE_LENGTH = 10_000


def read_signature(connection: Connection, person: str | None) -> str:
    """The signature of a member of staff; empty if they have written none."""
    return connection.scalar(select(staff_signatures.c.text).filter_by(person=person)) or ""


def write_personal_reply(
    connection: Connection,
    settings: SupportSettings,
    ticket: str,
    text: str,
    language: Language,
    recipients: set[str],
) -> tuple[RenderedEmail, int | None]:
    """Render the current author's reply to `recipients` (in lower case). Also returns the number of the
    quoted email, or None. The customer's newest email is quoted, but only if every recipient wrote or
    received it."""
    signed = "\n\n".join(filter(None, (text.strip("\n"), read_signature(connection, current_author()))))
    emails = read_thread_emails(connection, settings, ticket)
    answered = next((one for one in reversed(emails) if not (one.is_note or one.is_by_staff)), None)
    quote, number = None, None
    if answered is not None and recipients <= {answered.sender, *answered.recipients}:
        row = get_message(connection, answered.message)
        if new_text := _read_new_text(connection, row):
            time = format_instant(row.received_at, local_zone(connection, settings), language)
            quote, number = Quote(row.sender_name or row.sender, time, new_text), row.message
    return render_personal_reply(signed, language, ticket, settings.sender_name, quote), number


def _read_new_text(connection: Connection, email: Row[Any]) -> str:
    """A received email's text without its quoted history, shortened if very long. The result is empty if an
    earlier email of the ticket was erased, because quotes of the erased text could no longer be
    recognised."""
    m, c = messages.c, outgoing_emails.c
    before = (m.ticket == email.ticket) & (m.message < email.message)
    received = connection.scalars(select(m.text).where(before, m.state.in_((*BY_CUSTOMER, "staff")))).all()
    if None in received:
        return ""
    sent = read_emails(
        connection,
        c.ticket == email.ticket,
        c.purpose != "copy",
        c.created_at <= email.ingested_at,
        with_files=False,
    )
    earlier = [*received, *(with_text(one).text or "" for one in sent)]
    text = read_new_text(email.text or "", earlier, read_profile(connection).company).strip()
    return text[:_MAX_QUOTE_LENGTH] + (" […]" if text[_MAX_QUOTE_LENGTH:] else "")
