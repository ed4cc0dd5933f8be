"""Keep an erased person from coming back in the quotes of other people's later emails."""

from __future__ import annotations

from sqlalchemy import Connection, select

from services.support.mail.reading.forwards import ADDRESS
from services.support.mail.reading.rewrite_email import Rewrite
from services.support.settings import SupportSettings
from services.support.tables import ERASED, ERASURES, addresses, messages
from services.support.tickets.erasure.quoted_person import REMOVED, QuotedPerson
from services.support.tickets.erasure.stored_texts import rewrite_ticket
from services.support.tickets.inbox.received_email import ReceivedEmail
from services.support.tickets.participants.thread_emails import read_thread_emails
from shared.database import lock_name

_ADDRESSES_MOST = 200


def remove_erased_people(
    connection: Connection, settings: SupportSettings, email: ReceivedEmail, ticket: str
) -> None:
    """Take the erased addresses that `email` has brought into `ticket` out of it, with the quotes under them.
    Somebody who has come back as a contact, or has written in the ticket since, is left in."""
    found = (*email.parsed.recipients, *ADDRESS.findall(email.parsed.text))
    named = list(dict.fromkeys(map(str.lower, found)))[:_ADDRESSES_MOST]
    if not (erased := set(ERASURES.find(connection, named))):
        return
    for one in read_thread_emails(connection, settings, ticket):  # a web form names its writer in Reply-To
        erased -= {one.sender, one.forwarded_sender, *one.reply_to}
    erased -= set(connection.scalars(select(addresses.c.address).where(addresses.c.address.in_(erased))))
    if erased:
        lock_name(connection, ticket)
        was_theirs = select(messages).filter_by(ticket=ticket, reason=ERASED).exists()
        quoted = QuotedPerson(erased, (), (), is_own_thread=bool(connection.scalar(select(was_theirs))))
        rewrite_ticket(connection, ticket, Rewrite(quoted.remove_from, quoted.address, REMOVED))
