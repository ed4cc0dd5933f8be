"""Full-text search for tickets: finds any part of a word in an email, a note or a sender's name.

For each ticket, one text holds its distinct words in lower case and without accents. The database searches
that text with LIKE, and a trigram index makes this quick: SQLite's FTS5 or PostgreSQL's pg_trgm.
"""

from __future__ import annotations

import re
import unicodedata

from sqlalchemy import (
    BindParameter,
    ColumnElement,
    Connection,
    and_,
    bindparam,
    delete,
    false,
    func,
    insert,
    null,
    or_,
    select,
    union_all,
)

from services.support.mail.reading.parse_email import parse_email
from services.support.mail.sending.outbox import TEXT_BYTES, get_email
from services.support.mail.writing.render_email import FOOTER_MARK
from services.support.tables import (
    addresses,
    contacts,
    messages,
    notes,
    outgoing_emails,
    ticket_words,
    tickets,
)
from shared.database import lock_name
from shared.user_input.words import fold_text, spellings

DROP_OLD_WORDS = "INSERT INTO ticket_words (ticket_words) VALUES ('optimize')"
"""The statement that makes SQLite's index forget deleted words."""

_WORD = re.compile(r"[^\W_]{1,60}")
_ACCENTS = re.compile("[\u0300-\u036f]+")
_SPELLED_UMLAUT = re.compile("(?<=[ao])e|(?<=(?<![aeq])u)e")
"""Matches the umlaut's e in "baeckerei" and "mueller", but not the e in "bauer", "neue" or "quelle"."""
_INDEXED_MOST = 8_000
"""The maximum number of distinct words that are indexed for one ticket."""
_EMAILS_MOST = 200
"""Only this many of a ticket's newest emails are indexed, because a machine may send thousands."""
_SEARCHED_MOST = 10

_ticket: BindParameter[str] = bindparam("ticket")
_newest_emails = (
    select(messages.c.sender_name, messages.c.sender, messages.c.subject, messages.c.text)
    .where(messages.c.ticket == _ticket)
    .order_by(messages.c.message.desc())
    .limit(_EMAILS_MOST)
)
_TEXTS = union_all(
    select(tickets.c.account, tickets.c.subject, contacts.c.name, addresses.c.address)
    .select_from(tickets.outerjoin(contacts).outerjoin(addresses))
    .where(tickets.c.ticket == _ticket),
    select(_newest_emails.subquery()),
    select(notes.c.text, null(), null(), null()).where(notes.c.ticket == _ticket),
)
_sent = outgoing_emails.c
_REPLIES = select(_sent.id, func.substr(_sent.data, 1, TEXT_BYTES)).where(
    _sent.ticket == _ticket, _sent.purpose == "reply", _sent.data.is_not(None)
)
_number = select(tickets.c.number).where(tickets.c.ticket == _ticket).scalar_subquery()
_DELETE = delete(ticket_words).where(ticket_words.c.number == _number)
_INSERT = insert(ticket_words).values(number=_number)


def index_ticket(connection: Connection, ticket: str) -> None:
    """Rebuild the ticket's search index. Call this whenever one of its texts is added, erased or moved."""
    lock_name(connection, ticket)
    which = {"ticket": ticket}
    texts = [ticket, ticket.removeprefix("T-").lstrip("0")]
    texts += [text for row in connection.execute(_TEXTS, which) for text in row if text]
    for reply, beginning in connection.execute(_REPLIES, which).all():
        # `beginning` is empty if the email is packed
        if data := beginning or get_email(connection, reply, with_files=False).data:
            # Leave out the quote: its words must leave the index when the quoted email is moved or erased.
            texts.append(parse_email(data).text.rsplit(FOOTER_MARK, 1)[0])
    connection.execute(_DELETE, which)
    connection.execute(_INSERT, which | {"words": join_words("\n".join(texts))})


def join_words(text: str) -> str:
    """The text's distinct words in the format of `ticket_words`: each word has a space on both sides."""
    words = _split_words(text)[:_INDEXED_MOST]
    words += [fold_text(word) for word in words if not word.isascii()]  # "soren" beside "søren"
    return f" {' '.join(dict.fromkeys(words))} "


def has_words(text: str) -> ColumnElement[bool]:
    """The SQL criterion for rows of `ticket_words` that contain every word of `text`, even as part of a word.

    A number must match a whole word, or a ticket's number would be found in many other tickets. The index
    needs three characters, so short words are padded with spaces. One letter therefore matches only a whole
    word, and two letters only the start of a word.
    """
    words = _split_words(text)[:_SEARCHED_MOST]
    spelled = {word for spelling in spellings(text) for word in _split_words(spelling)}
    criteria = (
        or_(*(ticket_words.c.words.like(_pattern(form)) for form in _list_forms(word, spelled)))
        for word in words
    )
    return and_(*criteria) if words else false()


def _list_forms(word: str, spelled: set[str]) -> list[str]:
    """The spellings of `word` to search for. "Bäckerei" is indexed as "backerei", so "baeckerei" tries that
    too. `spelled` has the query's words with umlauts written out, so "Müller" also tries "mueller"."""
    shorter = _SPELLED_UMLAUT.sub("", word)
    forms = {word, word.replace("oe", "œ"), *([shorter] if len(shorter) > 3 else [])}
    return sorted(forms | {one for one in spelled if _SPELLED_UMLAUT.sub("", one) == shorter})


def _pattern(word: str) -> str:
    if word.isdecimal() or len(word) == 1:
        return f"% {word} %"
    return f"% {word}%" if len(word) == 2 else f"%{word}%"


def _split_words(text: str) -> list[str]:
    """The distinct words of a text, in lower case and without accents."""
    plain = _ACCENTS.sub("", unicodedata.normalize("NFKD", text.casefold()))
    return list(dict.fromkeys(_WORD.findall(plain)))
