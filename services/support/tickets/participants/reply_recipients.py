"""Choose who gets a reply: those of a ticket's participants who got the email that it answers.

Somebody who was left out of an email stays in the ticket, but must not read the answer to it.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Row, func, select

from garant.client.support.contacts import Recipient
from services.support.tables import messages, outgoing_emails
from services.support.tickets.participants.participant_choices import address_digest, read_choices
from services.support.tickets.participants.participants import Participants
from services.support.tickets.participants.recipient import BY_CUSTOMER


def address_reply(connection: Connection, ticket: Row[Any], people: Participants) -> Participants:
    """`people`, with the `recipient` and `copies` of a reply to the customer's newest email.

    The reply also goes to the people whom staff have included since that email. No email from before the
    first response takes the requester out, who also gets any reply that nobody else would get.
    """
    newest, readers = _find_newest_email(connection, ticket.ticket, people)
    if people.recipient is None or not newest:
        return people
    requester, choices = people.recipient.address.lower(), read_choices(connection, ticket.ticket)
    included = {digest for digest, choice in choices.items() if choice.included_until >= newest}
    readers = {*readers, *(one for one in (requester, *people.copies) if address_digest(one) in included)}
    written_at = connection.execute(select(messages.c.received_at).filter_by(message=newest)).scalar_one()
    is_first = ticket.responded_at is None or written_at < ticket.responded_at
    if (is_first and not people.is_stand_in) or readers.isdisjoint(people.copies):
        readers.add(requester)
    return _limit_to(people, readers)


def address_forward(
    connection: Connection, ticket: str, people: Participants, answered: str | None
) -> Participants:
    """`people`, with the `recipient` and `copies` of an answer that staff wrote in their mail program.

    It quotes the email with the Message-ID `answered`, by default the customer's newest email. So nobody is
    added to that email's readers, and `recipient` is None if none of them gets replies.
    """
    m, c = messages.c, outgoing_emails.c
    received = select(m.message, m.raw_digest).where(m.ticket == ticket, m.message_id == (answered or ""))
    keys = []
    for email in connection.execute(received.order_by(m.message)).all():
        if email.message in people.readers:
            return _limit_to(people, people.readers[email.message])
        keys.append(forward_key(email.raw_digest))
    query = select(c.id, c.message_id, func.lower(c.recipient).label("recipient"))
    sent = connection.execute(query.where(c.ticket == ticket)).all()
    keys += [reply_key(one.id) for one in sent if one.message_id == answered]
    if readers := {one.recipient for one in sent if reply_key(one.id) in keys}:
        return _limit_to(people, readers)
    if answered is not None:
        return _limit_to(people, _readers_of_erased(people))
    newest, readers_of_newest = _find_newest_email(connection, ticket, people)
    return _limit_to(people, readers_of_newest) if newest else people


def forward_key(raw_digest: str) -> str:
    """The key in the outbox ids of an answer that was forwarded from the email with this digest."""
    return raw_digest[:32]


def reply_key(email: str) -> str:
    """The part of an outbox id that a reply shares with its copies. A copy's id adds its recipient."""
    start, _, key = email.rpartition("/")
    return key.rpartition(".")[0] if start.endswith("/copy") else key


def _find_newest_email(
    connection: Connection, ticket: str, people: Participants
) -> tuple[int, Collection[str]]:
    """The number of the customer's newest email, or 0, and who got it."""
    m = messages.c
    erased = select(func.max(m.message)).where(m.ticket == ticket, m.state.in_(BY_CUSTOMER), m.text.is_(None))
    newest = max(people.newest_email, connection.scalar(erased.where(~m.is_note)) or 0)
    return newest, people.readers.get(newest, _readers_of_erased(people))


def _readers_of_erased(people: Participants) -> list[str]:
    """An erased email no longer tells who was in copy, so only the requester counts as its reader."""
    return [people.recipient.address.lower()] if people.recipient and not people.is_stand_in else []


def _limit_to(people: Participants, readers: Collection[str]) -> Participants:
    """Leave out of `recipient` and `copies` everybody but `readers`. The first copy may become the
    recipient, and those left out are among the `others`."""
    to, copies = people.recipient, tuple(one for one in people.copies if one in readers)
    if to is None or to.address.lower() in readers:
        return replace(people, copies=copies)
    if not copies:
        return replace(people, recipient=None, copies=())
    others = (to.address.lower(), *(one for one in people.others if one != copies[0]))
    first = Recipient(copies[0], people.names.get(copies[0], ""), to.language, to.contact)
    return replace(people, recipient=first, others=others, copies=copies[1:])
