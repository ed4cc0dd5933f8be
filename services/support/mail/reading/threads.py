"""Find the ticket that an email is about, by the ticket id in its subject or the Message-IDs it refers to.

Neither proves anything: `classify_email` decides who may join a ticket.
"""

from __future__ import annotations

import re
from hashlib import sha256

from sqlalchemy import Connection, select

from services.support.mail.reading.parse_email import ParsedEmail
from services.support.tables import ticket_message_ids
from shared.database import insert_missing, upsert

_TICKET_ID = re.compile(r"\[\s*(T-\d{6,12})\s*\]", re.IGNORECASE)
FORWARD_PREFIXES = frozenset(
    {
        *("fw", "fwd", "wg", "wtr", "tr", "i", "inoltro", "rv", "reenv", "enc", "doorst", "vb", "vl", "vs"),
        "videresend",
        *("pd", "fs", "trs", "ilt", "továbbítás", "redir", "πρθ", "пересл", "转发", "轉寄", "転送", "전달"),
        *("הועבר", "إعادة توجيه"),
    }
)
"""The subject prefixes of a forwarded email. "VS" is a forward in Norway, but a reply in Finland."""
_REPLY_PREFIXES = (
    "re",
    "aw",
    "antw",
    "rif",
    "r",
    "sv",
    "res",
    "odp",
    "ynt",
    "vá",
    "回复",
    "答复",
    "回覆",
    "返信",
)
_PREFIX = rf"({'|'.join(sorted({*FORWARD_PREFIXES, *_REPLY_PREFIXES}))})\.?(?:\[\d+\])?\s*[:\uff1a]\s*"
_REPLY_PREFIX = re.compile(rf"^\s*(?:{_PREFIX})+", re.IGNORECASE)
_PREFIX_OR_TAG = re.compile(rf"{_PREFIX}|(?:\[[^\]]*\]|\*+[^*]*\*+|ext(?:ernal|ern)?\s*:)\s*", re.IGNORECASE)
SUBJECT_LENGTH = 200


def referenced_ticket_ids(connection: Connection, parsed: ParsedEmail) -> list[str]:
    """The ids of the tickets that an email refers to, likeliest first: the ids in its subject, then the
    tickets of the emails that it answers (latest first), then the ticket of its automated thread."""
    tickets = ticket_ids_in(parsed.subject)
    digests = [message_id_digest(one) for one in reversed(parsed.references)]
    if thread := automated_thread_digest(parsed):
        digests.append(thread)
    if digests:
        rows = connection.execute(select(ticket_message_ids).where(ticket_message_ids.c.digest.in_(digests)))
        by_digest = {row.digest: row.ticket for row in rows}
        tickets += [by_digest[digest] for digest in digests if digest in by_digest]
    return list(dict.fromkeys(tickets))


def find_linked_ticket(connection: Connection, message_id: str) -> str | None:
    query = select(ticket_message_ids.c.ticket).where(
        ticket_message_ids.c.digest == message_id_digest(message_id)
    )
    return connection.execute(query).scalar_one_or_none()


def link_message(connection: Connection, message_id: str, ticket: str) -> None:
    """Link a Message-ID to a ticket, so that replies find the ticket. An existing link is not replaced."""
    insert_missing(
        connection, ticket_message_ids, [{"digest": message_id_digest(message_id), "ticket": ticket}]
    )


def link_automated_thread(connection: Connection, parsed: ParsedEmail, ticket: str) -> None:
    """Link an automated email's thread to `ticket`. An earlier link is replaced, because a thread moves to a
    new ticket when its old ticket has been closed for too long to reopen."""
    if digest := automated_thread_digest(parsed):
        upsert(connection, ticket_message_ids, {"digest": digest, "ticket": ticket})


def automated_thread_digest(parsed: ParsedEmail) -> str | None:
    """Return a digest that identifies an automated email's thread, or None if a person wrote the email or it
    lacks a sender or references. Such emails need their own thread key because they may not refer to each
    other. For example, Jira's emails about one issue all refer to the same made-up Message-ID."""
    if parsed.automatic is None or not parsed.sender or not parsed.references:
        return None
    parts = (parsed.sender.lower(), strip_subject(parsed.subject), parsed.references[0])
    return message_id_digest("\n".join(parts))


def ticket_ids_in(subject: str) -> list[str]:
    """The ids of tickets in a subject, the last one first: replies put theirs at the end."""
    return list(dict.fromkeys(found.upper() for found in reversed(_TICKET_ID.findall(subject))))


def message_id_digest(message_id: str) -> str:
    """The SHA-256 hash that is stored for a Message-ID. It finds a reply's ticket but identifies nobody."""
    return sha256(message_id.encode("utf-8", "surrogatepass")).hexdigest()


def strip_subject(subject: str) -> str:
    """A subject without "Re:", "AW:", "TR:", "RIF:" and the like, and without ids of tickets."""
    text = " ".join(_TICKET_ID.sub(" ", subject).split())
    return _REPLY_PREFIX.sub("", text).strip()


def subject_prefixes(subject: str) -> list[str]:
    """The prefixes of a subject, such as "re" and "fwd", in lower case and newest first. Tags such as "[EXT]"
    between the prefixes are skipped."""
    prefixes, at = [], 0
    subject = subject.replace("İ", "I").strip()
    while found := _PREFIX_OR_TAG.match(subject, at):
        prefixes += [found[1].lower()] if found[1] else []
        at = found.end()
    return prefixes


def reply_subject(ticket: str, subject: str) -> str:
    """The subject of an email about a ticket: "Re: ... [T-000017]"."""
    text = strip_subject(subject)
    return f"Re: {text[:SUBJECT_LENGTH]} [{ticket}]" if text else f"[{ticket}]"
