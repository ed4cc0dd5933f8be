"""What happened in a ticket, in order: emails both ways, notes, and what staff did."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Literal

from msgspec import Struct

from garant.client.reading import takes_json
from garant.client.support.inbox import Attachment
from garant.client.support.tickets import TicketDetails

_FOOTER = "\n\n--\n"
"""What support writes below every answer."""
_CHANGES = {
    "SeverityChanged": "severity",
    "TicketClassified": "kind",
    "WorkLogged": "minutes",
    "WorkCorrected": "minutes",
    "TicketClosed": "",
    "TicketReopened": "",
    "TicketWithdrawn": "",
}
"""The events that the timeline shows, each with the field that it changes."""
_HIDDEN = ("repeat", "quarantined", "discarded")
_ATTRIBUTION = re.compile(r"\d:\d\d|\b\d{4}\b|@|wrote|schrieb|a écrit|ha scritto", re.IGNORECASE)
"""What tells "On Monday Anna wrote:" from a sentence that ends in a colon."""
_WORD = re.compile(r"\w+")


EntryKind = Literal["received", "sent", "automatic", "staff", "note", "change"]
_KINDS: dict[str, EntryKind] = {"staff": "staff", "automatic": "automatic", "bounce": "automatic"}
"""The kind of an email that came in, by its state; others are the customer's."""


class Entry(Struct, frozen=True):
    """Something that happened at `at` (ms).

    `received`, `sent`, `automatic` (written by a program) and `staff` (by staff, in their mail program) are
    emails; `quoted` is what one repeats of earlier ones. `note` is for staff only. Support's API has each
    under `source` and `id`. `change` is what staff did: `name` is that of the event, and `value` what it
    changed to. `is_note`: an email that is internal.
    """

    kind: EntryKind
    at: int
    author: str = ""
    text: str = ""
    quoted: str = ""
    source: str = ""
    id: str = ""
    files: Sequence[Attachment] = ()
    name: str = ""
    to: str = ""
    value: str | int = ""
    problem: str = ""
    is_note: bool = False


@takes_json
def read_timeline(ticket: TicketDetails) -> list[Entry]:
    """The entries of a ticket as support's API gives it, the oldest first."""
    entries = [*_received(ticket), *_sent(ticket), *_notes(ticket), *_changes(ticket)]
    return sorted(entries, key=lambda entry: (entry.at, entry.name == "copy"))  # copies below their reply


def _received(ticket: TicketDetails) -> Iterator[Entry]:
    shown = {one for email in ticket.emails for one in _list_phrases(email.text or "")}
    for email in ticket.messages:
        if email.state in _HIDDEN:
            continue
        kind = "staff" if email.is_note else _KINDS.get(email.state, "received")
        text, quoted = split_quote(email.text or "")
        is_history = email is ticket.messages[0] and _is_attribution(quoted.partition("\n")[0])
        if kind == "automatic" or not (is_history or _is_repeated(quoted, shown)):
            text, quoted = (email.text or "").rstrip(), ""
        shown.update(_list_phrases(email.text or ""))
        yield Entry(
            kind,
            email.received_at,
            email.sender_name or email.sender or "",
            text,
            quoted,
            "messages",
            str(email.message),
            email.attachments,
            is_note=email.is_note,
        )


def _is_repeated(quoted: str, shown: set[str]) -> bool:
    """Whether a quote has only phrases that are `shown` in the ticket already. A pasted log, a forwarded
    email and answers between the quoted lines begin with ">", too."""
    lines = (line for line in quoted.split("\n") if not _is_attribution(line))
    return all(shown.issuperset(_list_phrases(line)) for line in lines)


def _list_phrases(text: str) -> list[str]:
    """Each word, and each pair of neighbours: they stay the same where a mail program breaks lines anew."""
    words = _WORD.findall(text)
    return [*words, *map(" ".join, pairwise(words))]


def _is_attribution(line: str) -> bool:
    return line.rstrip().endswith(":") and bool(_ATTRIBUTION.search(line))


def _sent(ticket: TicketDetails) -> Iterator[Entry]:
    for email in ticket.emails:
        is_reply = email.purpose == "reply"
        yield Entry(
            "sent" if is_reply else "automatic",
            email.created_at,
            email.author or "",
            (email.text or "").rsplit(_FOOTER, 1)[0].strip("\n"),
            source="outbox",
            id=email.id,
            files=email.attachments,
            name=email.purpose,
            to=email.recipient or "?",
            value=email.state,
            problem=(email.reason or "") if email.state in ("refused", "bounced", "cancelled") else "",
        )


def _notes(ticket: TicketDetails) -> Iterator[Entry]:
    for note in ticket.notes:
        yield Entry(
            "note",
            note.at,
            note.author or "",
            note.text or "",
            source="notes",
            id=note.note,
            files=note.attachments,
        )


def _changes(ticket: TicketDetails) -> Iterator[Entry]:
    for recorded in ticket.events:
        event, author = recorded.event, recorded.author or ""
        if event["type"] in _CHANGES:
            value = event.get(_CHANGES[event["type"]], "")
            yield Entry("change", recorded.recorded_at, author, name=event["type"], value=value)
    if ticket.assigned_at:
        yield Entry(
            "change",
            ticket.assigned_at,
            ticket.assigned_by or "",
            name="Assigned",
            value=ticket.assignee or "",
        )


def split_quote(text: str) -> tuple[str, str]:
    """What somebody wrote, and the earlier emails that a mail program repeats below it."""
    lines = text.rstrip().split("\n")
    start = len(lines)
    while start and (not lines[start - 1].strip() or lines[start - 1].startswith(">")):
        start -= 1
    if start == len(lines):
        return text.rstrip(), ""
    if start and _is_attribution(lines[start - 1]):
        start -= 1
    written = "\n".join(lines[:start]).rstrip()
    return (written, "\n".join(lines[start:]).strip("\n")) if written else (text.rstrip(), "")
