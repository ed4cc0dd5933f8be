"""Keep an erased person from coming back in the quotes of other people's later emails."""

from __future__ import annotations

from sqlalchemy import Connection, select

from services.support.email.reading.forwards import ADDRESS
from services.support.email.reading.rewrite_email import Rewrite
from services.support.inbox.received_email import ReceivedEmail
from services.support.tables import ERASED, ERASURES, addresses, messages
from services.support.tickets.full_text import index_ticket
from services.support.tickets.people.quoted_person import REMOVED, QuotedPerson
from services.support.tickets.people.stored_texts import rewrite_message

_ADDRESSES_MOST = 200


def remove_erased_people(connection: Connection, email: ReceivedEmail, number: int, ticket: str) -> None:
    """Take erased addresses, and the quotes under them, out of the stored email `number` of `ticket`.
    Somebody who has come back as a contact, or has written in the ticket since, is left in."""
    named = list(dict.fromkeys(ADDRESS.findall(email.parsed.text.lower())))[:_ADDRESSES_MOST]
    if not named or not (erased := set(ERASURES.find(connection, named))):
        return
    thread = connection.execute(select(messages.c.sender, messages.c.reason).filter_by(ticket=ticket)).all()
    erased -= {(one.sender or "").lower() for one in thread}
    erased -= set(connection.scalars(select(addresses.c.address).where(addresses.c.address.in_(erased))))
    if erased:
        quoted = QuotedPerson(erased, (), (), is_own_thread=any(one.reason == ERASED for one in thread))
        rewrite_message(connection, number, Rewrite(quoted.remove_from, quoted.address, REMOVED))
        index_ticket(connection, ticket)
