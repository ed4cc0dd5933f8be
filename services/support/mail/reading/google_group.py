"""Read emails that came through a Google group of our own.

A group adds the headers of a mailing list, and puts itself into From if the author's domain has a strict
DMARC policy. Anybody can write such headers: `sender_authentication.py` decides whether to believe them.
"""

from __future__ import annotations

import re

from services.support.mail.reading.address_headers import parse_address, parse_sender
from services.support.mail.reading.mime_parts import Headers
from services.support.mail.reading.own_addresses import is_colleague, is_no_reply, is_our_mailbox
from services.support.settings import SupportSettings

_LIST = re.compile(r"list\s+([^\s;]{3,254})")


def find_own_group(headers: Headers, settings: SupportSettings) -> str | None:
    """The lower-case address of our own Google group that the email claims to have come through, or None."""
    if headers.first("x-google-group-id") is None:
        return None
    for value in headers.all("mailing-list"):
        group = parse_address(found[1]) if (found := _LIST.match(value.lower())) else None
        if group and (is_our_mailbox(group, settings) or is_colleague(group, settings)):
            return group
    return None


def restore_author_headers(headers: Headers, settings: SupportSettings) -> Headers:
    """Undo our Google group's changes to the headers: put the author back in From, and remove the group's
    mailing-list headers. The list headers stay if the email may be a newsletter or an all-staff email."""
    if (group := find_own_group(headers, settings)) is None:
        return headers
    fields = headers.fields
    if (parse_sender(headers)[1] or "").lower() == group:
        source = "x-original-from" if headers.first("x-original-from") else "x-original-sender"
        fields = tuple(
            ("from" if name == source else name, value) for name, value in fields if name != "from"
        )
    author = (parse_sender(Headers(fields))[1] or "").lower()
    # Keep the list headers for a no-reply author, because the group replaces a newsletter's own list headers.
    # Also keep them for a colleague, because our mailbox may be in a group for all employees.
    if is_no_reply(author) or (is_colleague(author, settings) and not is_our_mailbox(group, settings)):
        return Headers(fields)
    return Headers(tuple(field for field in fields if not _is_added_by_group(*field, group)))


def _is_added_by_group(name: str, value: bytes, group: str) -> bool:
    text = value.decode("utf-8", "replace").strip().lower()
    marks = (group, group.replace("@", "."), "googlegroups.com", "groups.google.com")
    return (name, text) == ("precedence", "list") or (
        name.startswith("list-") and any(one in text for one in marks)
    )
