"""Recognise forwarded emails, across languages and mail programs."""

from __future__ import annotations

import re

from services.support.mail.reading.address_headers import parse_address
from services.support.mail.reading.mime_parts import iterate_parts, parse_headers
from services.support.mail.reading.threads import FORWARD_PREFIXES, subject_prefixes
from services.support.mail.spool import Raw

_HEADERS = ("x-forwarded-message-id", "resent-from", "resent-to", "resent-date", "resent-message-id")
_IN_BRACKETS = re.compile(r"^\s*\[fwd?:|\(fwd\)", re.IGNORECASE)
_MARKER = re.compile(
    r"forwarded|weitergeleitet|transféré|réexpédié|inoltrat|reenviad|encaminhad|doorgestuurd|vidarebefordra"
    r"|videresend|välitetty|przekaz|přeposl|prepos|továbbított|redirecționat|prosli?jeđen|iletilen"
    r"|пересыла|пересла|перенаправ|转发|轉寄|転送|전달",
    re.IGNORECASE,
)
_FROM = re.compile(
    r"[>\s*]*(?:from|von|de|da|van|från|fra|od|lähettäjä|feladó|de la|kimden|šalje|от|від|від кого|发件人"
    r"|寄件者|差出人|送信元|mittente|nadawca|отправитель|expeditorul|saatja|gönderen)[\s*]*[:\uff1a](.*)",
    re.IGNORECASE,
)
ADDRESS = re.compile(r"[\w.%+=-]{1,64}@[\w-]+(?:\.[\w-]+)+")
_WROTE = re.compile(r"\d.*<([^<>\s]+@[^<>\s]+)>[^<>]*:\s*$")
"""Matches a line like "On 3.11.2026, Anna <anna@demo.example> wrote:". Outlook for Mac begins forwards with
such a line, as it does replies."""
_ATTRIBUTION = re.compile(r"(?:\d:\d\d|\d{4}|@|wrote|schrieb|écrit|scritto).*:$", re.IGNORECASE)
"""Matches the "... wrote:" line above the quote in a reply, or the end of that line if it was wrapped."""
_LINES_READ = 500


def is_forward(raw: Raw, subject: str, text: str, ticket_subject: str = "") -> bool:
    """Whether the email forwards or redirects another email, or is a reply to such a forward. If the ticket's
    own subject (`ticket_subject`) already has "Fwd:", then "Re: Fwd:" is only a reply to the ticket."""
    prefixes = subject_prefixes(subject)
    if not FORWARD_PREFIXES.isdisjoint(subject_prefixes(ticket_subject)):
        prefixes = prefixes[:1]
    if not FORWARD_PREFIXES.isdisjoint(prefixes):
        return True
    if len(_IN_BRACKETS.findall(subject)) > len(_IN_BRACKETS.findall(ticket_subject)):
        return True
    headers, body = parse_headers(raw)
    if any(headers.first(name) is not None for name in _HEADERS):
        return True
    if any(part.kind.startswith("message/") for part in iterate_parts(raw, headers, body)):
        return True
    return _announces_forward(text)


def find_forwarded_sender(text: str) -> str | None:
    """The lower-case sender of the first email that is quoted in `text`, or None. Anybody can forge it."""
    for line in text.split("\n")[:_LINES_READ]:
        if (found := _FROM.match(line[:300])) and (addresses := ADDRESS.findall(found[1])):
            return parse_address(addresses[-1].lower())
        if found := _WROTE.search(line[:300]):
            return parse_address(found[1].lower())
    return None


def _announces_forward(text: str) -> bool:
    """Whether a line such as "--- Forwarded message ---" is directly above the first email that is quoted in
    `text`. Such a line further down belongs to the quoted email, and is ignored."""
    above = ""
    for line in text.split("\n")[:_LINES_READ]:
        line = line[:300].strip()
        if line.startswith(">") and _ATTRIBUTION.search(above) and not _MARKER.search(above):
            return False
        if _FROM.match(line):
            return len(above) < 80 and bool(_MARKER.search(above))
        if line.startswith("--") and line.endswith("--") and _MARKER.search(line):
            return True
        if line.startswith(">") and line.strip("> ") and not _MARKER.search(line):
            return False
        above = line if line.strip("> ") else above
    return False
