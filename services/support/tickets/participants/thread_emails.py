"""Read the sender and recipients of each email in a ticket. They come from the stored emails, so the result
stays correct when emails are merged, split off or erased."""

from __future__ import annotations

from msgspec import Struct
from sqlalchemy import Connection, func, select

from services.support.mail.reading.address_headers import parse_addresses, parse_recipients, parse_reply_to
from services.support.mail.reading.forwards import find_forwarded_sender
from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.reading.own_addresses import is_staff
from services.support.mail.reading.reactions import REACTION
from services.support.mail.reading.received_emails import read_beginning
from services.support.mail.reading.sender_authentication import authenticate_sender
from services.support.settings import SupportSettings
from services.support.tables import messages, raw_messages, tickets
from services.support.tickets.participants.recipient import BY_CUSTOMER
from services.support.tickets.ticket_events import email_origin
from shared.database.blobs import unless_large

_BEGINNING_BYTES = 100_000
"""How much of an email is read for its headers."""
_EMAILS_AT_EACH_END = 100
"""Only this many of a ticket's oldest and of its newest emails are read: a machine may send thousands."""
_MAX_SEARCHED_EMAILS = 500
"""How many recent emails are searched for a recipient. No column has recipients, so the emails are parsed."""
_SEARCHED_BYTES = 20_000
_DELIVERED_TO = ("delivered-to", "x-original-to", "envelope-to", "x-envelope-to")


class ThreadEmail(Struct, frozen=True):
    """The people and flags of one email in a ticket. Addresses are in lower case.

    `recipients` are in To and Cc, and `delivered_to` are the addresses by which the email reached us.
    `has_opened_ticket` is true if the email opened this ticket, or one that was merged into it.
    `was_released` means that staff released the email from quarantine. `is_verified` is False if they did so
    although our mail server had not verified the sender. `is_reply` means that the headers refer to another
    email. If staff forwarded an email, `forwarded_sender` is its original sender. With `adds_copies`, the
    people named in the email get copies of replies by default. `is_automatic` includes emoji reactions.
    """

    message: int
    sender: str
    contact: str | None
    has_opened_ticket: bool
    is_by_staff: bool
    is_note: bool
    adds_copies: bool
    was_released: bool
    is_verified: bool
    is_reply: bool
    is_from_list: bool
    is_automatic: bool
    reply_to: tuple[str, ...]
    reply_to_name: str
    recipients: tuple[str, ...]
    delivered_to: tuple[str, ...]
    forwarded_sender: str | None


def read_thread_emails(connection: Connection, settings: SupportSettings, ticket: str) -> list[ThreadEmail]:
    """The emails that people wrote in the ticket, oldest first, except erased ones."""
    c = messages.c
    written = (c.ticket == ticket) & c.state.in_((*BY_CUSTOMER, "staff")) & c.sender.is_not(None)
    numbers = connection.execute(select(c.message).where(written).order_by(c.message)).scalars().all()
    numbers = [*numbers[:_EMAILS_AT_EACH_END], *numbers[_EMAILS_AT_EACH_END:][-_EMAILS_AT_EACH_END:]]
    opened = tickets.c.origin.in_([email_origin(number) for number in numbers])
    origins = set(connection.execute(select(tickets.c.origin).where(opened)).scalars())
    beginning = unless_large(raw_messages.c.data, _BEGINNING_BYTES).label("beginning")
    rows = connection.execute(
        select(c.message, c.sender, c.contact, c.state, c.is_note, c.decided_at, c.automatic, beginning)
        .add_columns(c.adds_copies, c.reason, func.substr(c.text, 1, 20_000).label("text"))
        .join(raw_messages)
        .where(c.message.in_(numbers))
        .order_by(c.message)
    )
    emails = []
    for row in rows:
        headers, _ = parse_headers(read_beginning(connection, row.message, row.beginning, _BEGINNING_BYTES))
        sender = row.sender.lower()
        name, reply_to = parse_reply_to(headers)
        passes_on = is_staff(sender, settings) and row.state != "staff"
        emails.append(
            ThreadEmail(
                row.message,
                sender,
                row.contact,
                email_origin(row.message) in origins,
                row.state == "staff" or is_staff(sender, settings),
                row.is_note,
                row.adds_copies,
                row.decided_at is not None,
                row.decided_at is None or authenticate_sender(headers, row.sender, settings) is not None,
                any(headers.first(one) for one in ("in-reply-to", "references")),
                row.automatic == "list",
                row.automatic not in (None, "list") or row.reason.endswith(REACTION),
                reply_to,
                name,
                tuple(one.lower() for one in parse_recipients(headers)),
                tuple(one.lower() for one in parse_addresses(headers, *_DELIVERED_TO)),
                find_forwarded_sender(row.text or "") if passes_on else None,
            )
        )
    return emails


def find_emails_naming(connection: Connection, address: str) -> list[int]:
    """The numbers of customers' recent emails with `address` (in lower case) in To, Cc or Reply-To."""
    c = messages.c
    newest = select(c.message).where(c.state.in_(BY_CUSTOMER)).order_by(c.message.desc())
    query = select(raw_messages.c.message, unless_large(raw_messages.c.data, _SEARCHED_BYTES))
    searched = raw_messages.c.message.in_(newest.limit(_MAX_SEARCHED_EMAILS))
    found = []
    for message, compressed in connection.execute(query.where(searched)):
        beginning = read_beginning(connection, message, compressed, _SEARCHED_BYTES)
        if address.encode() in beginning.lower():  # parsing the headers of every email would be slow
            named = parse_addresses(parse_headers(beginning)[0], "to", "cc", "reply-to")
            if address in map(str.lower, named):
                found.append(message)
    return found
