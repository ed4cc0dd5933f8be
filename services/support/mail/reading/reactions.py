"""Recognise the emails that mail programs send when somebody reacts to an email with an emoji."""

from __future__ import annotations

import re

from services.support.mail.reading.mime_parts import Headers, Part, iterate_parts
from services.support.mail.spool import Raw

REACTION = "an emoji reaction"
"""The reason with which a reaction is stored."""

_GMAIL = "text/vnd.google.email-reaction+json"
_OUTLOOK = re.compile(
    r"\s*+(?:\[(?:like|heart|celebrate|laugh|surprised|sad|0)\]|[\[<]https://\S+/assets/reaction/\S+)"
    r"\s*+[^\n]{1,200}:\s*+(?:(?P<rule>_{10})|\w+\s?:.*@|\Z)"
)
"""Matches the text of an Outlook reaction, which no header identifies. The text has the name of a picture
("0" withdraws a reaction), one line in the sender's language, and the quoted email."""
_OUTLOOK_PICTURE = b"cdn.office.net/assets/reaction/"
_SEARCHED_BYTES = 20_000


def is_reaction(raw: Raw, headers: Headers, body: int, text: str) -> bool:
    """Whether the email is only an emoji reaction. `body` is the body's offset, and `text` is its text."""
    parts = list(iterate_parts(raw, headers, body))
    if not parts or any(part.is_marked_as_attachment for part in parts):
        return False
    if any(part.kind == _GMAIL for part in parts) or all(map(_is_marked_as_reaction, parts)):
        return True
    found = _OUTLOOK.match(text[:1_000])
    if found is None or not (headers.first("in-reply-to") or headers.first("references")):
        return False
    pages = (part.decoded(raw, _SEARCHED_BYTES) for part in parts if part.kind == "text/html")
    return bool(found["rule"]) or any(_OUTLOOK_PICTURE in page for page in pages)


def _is_marked_as_reaction(part: Part) -> bool:
    """Whether the part is marked as a reaction (RFC 9078). Other parts may still hold a written reply."""
    return (part.headers.first("content-disposition") or "").lower().startswith("reaction")
