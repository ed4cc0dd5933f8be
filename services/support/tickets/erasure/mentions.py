"""List the mentions of a name, and remove those that staff choose.

Nothing is stored about a mention, because that would keep the erased name. Each request brings the name.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from functools import partial
from hashlib import sha256

from sqlalchemy import Connection, Engine, select

from garant.client.support.contacts import Mention, RemovedMentions
from services.support.mail.reading.received_emails import lock_inbox
from services.support.mail.reading.rewrite_email import Rewrite
from services.support.tables import messages, tickets
from services.support.tickets.erasure.quoted_person import REMOVED, find_name, split_name
from services.support.tickets.erasure.stored_texts import (
    find_tickets_with,
    find_work_with,
    rewrite_message,
    rewrite_ticket,
)
from services.support.tickets.full_text import DROP_OLD_WORDS
from shared.database import lock_names, read_transaction, write_transaction
from shared.database.erasure import overwrite_free_pages

_SEARCHED_MOST = 300
"""The most tickets, and the most emails without a ticket, that one search reads."""
_CONTEXT = 80
_SPACE = re.compile(r"\s[\s>]*")

type _Place = str | int
"""A ticket, or the number of an email that has no ticket."""


def list_mentions(connection: Connection, name: str, account: str | None) -> list[Mention]:
    """The mentions of any word of `name` where all its words occur, and in all tickets of the `account`."""
    words, c = split_name(name), messages.c
    if not words:
        return []
    near = find_tickets_with(connection, words, tickets.c.account == account) if account else set()
    far = find_tickets_with(connection, [" ".join(words)]) | find_work_with(connection, words[-1:])
    has_name = ((c.subject + " " + c.text).icontains(word) for word in words)
    loose = select(c.message).where(c.ticket.is_(None), *has_name).order_by(c.message.desc())
    places = [*sorted(near, reverse=True), *sorted(far - near, reverse=True)][:_SEARCHED_MOST]
    found: dict[str, Mention] = {}

    def collect(place: _Place, text: str) -> str:
        found.update((one.mention, one) for _, one in _find_mentions(place, text, name))
        return text

    for place in (*places, *connection.scalars(loose.limit(_SEARCHED_MOST))):
        _rewrite(connection, place, Rewrite(partial(collect, place)))
    return list(found.values())


def remove_mentions(engine: Engine, name: str, account: str | None, ids: Collection[str]) -> RemovedMentions:
    """Remove the mentions with these ids. An id is ignored if the text around its mention has changed."""
    with read_transaction(engine) as connection:
        chosen = [one for one in list_mentions(connection, name, account) if one.mention in ids]
    places, removed = {one.ticket or one.message or 0 for one in chosen}, set[str]()

    def remove(place: _Place, text: str) -> str:
        for (start, end), one in reversed(list(_find_mentions(place, text, name))):
            if one.mention in ids:
                removed.add(one.mention)
                text = text[:start] + REMOVED + text[end:]
        return text

    with write_transaction(engine) as connection:
        lock_inbox(connection)
        lock_names(connection, {one.ticket for one in chosen if one.ticket})
        for place in places:
            _rewrite(connection, place, Rewrite(partial(remove, place)))
    return RemovedMentions(
        removed=len(removed), left_on_disk=not overwrite_free_pages(engine, DROP_OLD_WORDS)
    )


def _rewrite(connection: Connection, place: _Place, rewrite: Rewrite) -> None:
    if isinstance(place, str):
        rewrite_ticket(connection, place, rewrite)
    else:
        rewrite_message(connection, place, rewrite)


def _find_mentions(place: _Place, text: str, name: str) -> Iterator[tuple[tuple[int, int], Mention]]:
    """Yield each mention with its span. Its id is a hash of the words around it, so the copies of a reply
    share one mention."""
    ticket, message = (place, None) if isinstance(place, str) else (None, place)
    for start, end in find_name(text, name):
        around = text[max(0, start - _CONTEXT) : start], text[start:end], text[end : end + _CONTEXT]
        before, said, after = (_SPACE.sub(" ", one) for one in around)
        id = sha256(repr((place, before, said, after)).encode()).hexdigest()[:12]
        yield (
            (start, end),
            Mention(mention=id, ticket=ticket, message=message, before=before, text=said, after=after),
        )
