"""Answer a ticket: email the reply from staff to the customer, and record the first response."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from hashlib import sha256

from msgspec.structs import replace
from sqlalchemy import Connection, select

from garant.client.support.contacts import Recipient
from garant.errors import Conflict, InvalidRequest
from services.support.installation.profile.store import apply_profile
from services.support.mail.reading.own_addresses import is_our_mailbox
from services.support.mail.writing.compose_email import AttachedFile
from services.support.mail.writing.render_email import render_reply
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets.full_text import index_ticket
from services.support.tickets.participants.participants import Participants, read_participants
from services.support.tickets.participants.reply_recipients import address_reply
from services.support.tickets.personal_replies import write_personal_reply
from services.support.tickets.ticket_commands import record_response
from services.support.tickets.ticket_emails import queue_ticket_email, write_ticket_email
from services.support.tickets.ticket_events import get_ticket, lock_ticket, update_ticket
from shared.clock import Clock

_PURPOSE = "reply"


def answer_ticket(
    connection: Connection,
    settings: SupportSettings,
    ticket: str,
    text: str,
    clock: Clock,
    key: str | None = None,
    attachments: tuple[AttachedFile, ...] = (),
    copies_to: Sequence[str] | None = None,
    *,
    is_personal: bool = False,
    check: Callable[[], None] | None = None,
) -> bool:
    """Email `text` and the attachments to the customer, and record the response. Returns False for a repeat.

    `address_reply` chooses the recipient, and the default for `copies_to`, who get the reply too. Each gets a
    separate email, unless the reply `is_personal` (see `queue_reply`).

    The response counts as soon as the email is in the outbox, even if the mail relay is unreachable. If the
    email is stuck, is refused or bounces, the response stays recorded, but the ticket waits for staff again.

    Without a key, the same text is sent only once, in case of a double click. A new key sends it again.
    Raises Conflict if the key was used with another text, and InvalidRequest if a recipient is missing or
    invalid. `check` can refuse the reply: it is called under the ticket's lock, but not for a repeat.
    """
    row = lock_ticket(connection, ticket)
    text_digest = _digest(text, attachments)
    email_key = text_digest if key is None else f"{_digest(key)}.{text_digest}"
    own = f"ticket/{ticket}/{_PURPOSE}/"
    replies = select(outgoing_emails.c.id).where(outgoing_emails.c.ticket == ticket)
    # A key counts as used even if it was used on a ticket that has since been merged into this one.
    sent = {
        id.removeprefix(own) if key is None else id.rpartition("/")[2]
        for id in connection.execute(replies).scalars()
    }
    if email_key in sent:
        return False
    if key is not None and any(one.startswith(f"{_digest(key)}.") for one in sent):
        raise Conflict(f"idempotency key {key!r} was already used for a different text; choose a new one")
    if check is not None:
        check()
    people = address_reply(connection, row, read_participants(connection, settings, row))
    if copies_to is not None:
        people = replace(people, copies=tuple(copies_to))
    record_response(connection, ticket, None, clock, key)
    queue_reply(
        connection, settings, ticket, people, text, email_key, clock, attachments, is_personal=is_personal
    )
    return True


def queue_reply(
    connection: Connection,
    settings: SupportSettings,
    ticket: str,
    people: Participants,
    text: str,
    email_key: str,
    clock: Clock,
    attachments: tuple[AttachedFile, ...] = (),
    *,
    is_personal: bool = False,
    is_forwarded: bool = False,
) -> None:
    """Put a reply to the `recipient` and `copies` of `people` into the outbox, once for each `email_key`.
    Record the response first. Raises InvalidRequest if there is no recipient or an address is invalid.

    All recipients of a personal or forwarded reply get the very same email, which names them in To and Cc, so
    that a reply to all leaves nobody out. Each still has a row in the outbox, with its own delivery state.
    """
    row, to = get_ticket(connection, ticket), people.recipient
    if to is None:
        raise InvalidRequest(
            f"ticket {ticket} has no known recipient (no contact, or an erased one): choose another "
            "requester, or respond another way and record the response without a text"
        )
    settings = apply_profile(connection, settings)
    others = [one for one in people.copies if one.lower() != to.address.lower()]
    shared, quotes = None, None
    if is_personal:
        others = [one for one in dict.fromkeys(map(str.lower, others)) if not is_our_mailbox(one, settings)]
        everybody = {to.address.lower(), *others}
        rendered, quotes = write_personal_reply(connection, settings, ticket, text, to.language, everybody)
    else:
        rendered = render_reply(text, to.language, ticket, settings.sender_name)
    if is_personal or is_forwarded:
        email = write_ticket_email(connection, settings, row, to, _PURPOSE, rendered, clock, email_key)
        shared = replace(email, cc=tuple(others), attachments=attachments)
    copies = (
        (Recipient(one, "", to.language), "copy", f"{email_key}.{_digest(one.lower())}") for one in others
    )
    for recipient, purpose, key in ((to, _PURPOSE, email_key), *copies):
        if not queue_ticket_email(
            connection,
            settings,
            row,
            recipient,
            purpose,
            rendered,
            clock,
            key,
            attachments=attachments,
            quotes=quotes,
            shared=shared,
        ):
            raise InvalidRequest("no email can be sent to one of the addresses: respond another way")
    update_ticket(
        connection, ticket, last_reply=f"ticket/{ticket}/{_PURPOSE}/{email_key}", reply_problem=None
    )
    index_ticket(connection, ticket)


def _digest(text: str, attachments: tuple[AttachedFile, ...] = ()) -> str:
    digest = sha256(text.encode("utf-8", "surrogatepass"))
    for one in attachments:
        digest.update(one.digest)
    return digest.hexdigest()[:24]
