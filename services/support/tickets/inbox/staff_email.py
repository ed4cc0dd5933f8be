"""Tell whether an email from our staff is meant for the customer.

Forwarding an internal remark cannot be undone, whereas a note can still be sent from the console. So a
doubtful email is treated as a note.
"""

from __future__ import annotations

import re

from services.support.mail.reading.address_headers import parse_addresses
from services.support.mail.reading.forwards import is_forward
from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.reading.own_addresses import is_our_mailbox
from services.support.settings import SupportSettings
from services.support.tickets.inbox.email_context import ReferencedTicket
from services.support.tickets.inbox.received_email import ReceivedEmail

_BY_MAIL_PROGRAM = re.compile(
    r"\W*(auto(matic|mated|matische|matisch)?[- ]?(reply|response|antwort|antwoord)|out of (the )?office|ooo"
    r"|abwesen\w+|absen(t|te|ce)|réponse automatique|risposta automatica|fuori (sede|ufficio)"
    r"|respuesta automática|(recall|rückruf|read|gelesen|lu|letto)(?=\s*:))\b",
    re.IGNORECASE,
)
"""Matches the subjects of absence notices, recalls and read receipts that no header identifies."""


def went_to_customer(email: ReceivedEmail, ticket: ReferencedTicket) -> bool:
    """Whether the customer was a direct recipient (To, Cc or Bcc) of this email from staff."""
    headers, _ = parse_headers(email.fetched.raw)
    recipients = (*email.parsed.recipients, *parse_addresses(headers, "bcc"))
    return any(one.lower() in ticket.customers for one in recipients)


def went_to_others(email: ReceivedEmail, settings: SupportSettings) -> bool:
    """Whether the email has a recipient besides us and its sender."""
    others = (one for one in email.parsed.recipients if one.lower() != email.sender)
    return not all(is_our_mailbox(one, settings) for one in others)


def is_written_by_program(email: ReceivedEmail, ticket_subject: str) -> bool:
    """Whether a program wrote the email. Mailing list headers don't count: our address may be a list."""
    parsed = email.parsed
    if parsed.automatic in ("auto-generated", "bulk") and parsed.automatic_because != "X-Loop":
        return True
    found = _BY_MAIL_PROGRAM.match(parsed.subject)
    return found is not None and not ticket_subject.lower().startswith(found[0].lower())


def find_why_internal(email: ReceivedEmail, ticket: ReferencedTicket, settings: SupportSettings) -> str:
    """Why a staff email that did not go to the customer is internal, or "" if it is an answer to forward."""
    parsed = email.parsed
    if is_forward(email.fetched.raw, parsed.subject, parsed.text, ticket.answered_subject or ticket.subject):
        return "it is a forward"
    if not email.addressed_to_us:
        return "it went to others, with us in copy"
    if went_to_others(email, settings):
        return "it also went to others, but not to the customer"
    if ticket.in_internal_thread:
        return "it answers an internal email"
    if ticket.answers_unknown_email:
        return "it answers an email that is not in the ticket"
    if ticket.requester is not None and ticket.forward_to.recipient is None:
        return "nobody who got the email that it answers gets replies"
    return ""
