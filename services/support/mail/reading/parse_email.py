"""Parse incoming emails leniently. Any bytes give a `ParsedEmail`, whose contents must not be trusted."""

from __future__ import annotations

import re
from hashlib import sha256

from msgspec import Struct

from services.support.mail.reading.address_headers import (
    parse_recipients,
    parse_reply_to,
    parse_return_path,
    parse_sender,
)
from services.support.mail.reading.attachments import count_attachments
from services.support.mail.reading.automatic_email import (
    AutomaticKind,
    detect_automatic_email,
    is_reply_unwanted,
)
from services.support.mail.reading.body_text import find_body_text
from services.support.mail.reading.mime_parts import Headers, parse_headers
from services.support.mail.reading.reactions import is_reaction
from services.support.mail.spool import Raw, iterate_pieces, one_at_a_time
from services.support.mail.writing.compose_email import find_message_ids, has_own_form
from shared.user_input.encoded_words import decode_words, sanitize_header

_UNREADABLE = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f]")
_STEP = 1_048_576


class ParsedEmail(Struct, frozen=True):
    """The unverified contents of an incoming email. All texts are valid UTF-8 without NUL.

    - `sender`: the address in From, or None unless From has exactly one valid address.
    - `return_path`: None if unknown, and "" for the null path `<>`.
    - `references`: the Message-IDs in References and In-Reply-To, at most 100.
    - `recipients`: the first 50 addresses in To and Cc.
    - `automatic`: the kind of automatic email, or None if a person probably wrote it. `automatic_because`
      names the header that reveals this.
    - `reply_unwanted`: the email must get no automatic reply, although a person may have written it.
    - `own`: the Message-ID looks like one of ours. Anybody can forge that.
    - `content_digest`: a hash that is equal for two delivered copies of one email.
    - `unreadable`: the email could not be parsed at all.
    - `reply_to`: the addresses in Reply-To, in lower case.
    - `is_reaction`: the email is an emoji reaction to another email.
    """

    content_digest: str
    message_id: str | None = None
    sender: str | None = None
    sender_name: str = ""
    return_path: str | None = None
    subject: str = ""
    references: tuple[str, ...] = ()
    recipients: tuple[str, ...] = ()
    text: str = ""
    attachments: int = 0
    automatic: AutomaticKind | None = None
    automatic_because: str = ""
    reply_unwanted: bool = True
    own: bool = False
    unreadable: bool = False
    reply_to: tuple[str, ...] = ()
    is_reaction: bool = False


def parse_email(
    raw: Raw, *, own_domain: str = "", body_bytes: int = 262_144, headers: Headers | None = None
) -> ParsedEmail:
    """Parse any bytes as an email, without ever raising. The result's `text` is cut to `body_bytes` bytes of
    UTF-8. If `headers` are given, they are used instead of the email's own headers."""
    try:
        with one_at_a_time(raw):
            return _parse(raw, own_domain, body_bytes, headers)
    except Exception:  # no known email causes this, but an unforeseen one must not block later emails
        return ParsedEmail(digest_raw(raw), unreadable=True)


def digest_raw(raw: Raw) -> str:
    """The SHA-256 (hex) of all bytes of an email."""
    digest = sha256()
    for piece in iterate_pieces(raw):
        digest.update(piece)
    return digest.hexdigest()


def _parse(raw: Raw, own_domain: str, body_bytes: int, headers: Headers | None) -> ParsedEmail:
    delivered, body = parse_headers(raw)
    headers = headers or delivered
    name, sender = parse_sender(headers)
    return_path = parse_return_path(headers)
    machine = detect_automatic_email(headers, sender, return_path)
    # A bounce includes our own email, whose text must not be mistaken for the mail server's report.
    is_report = machine is not None and machine[0] in ("bounce", "report")
    message_id = next(iter(find_message_ids((headers.first("message-id") or "")[:2_000])), None)
    text = _clean_text(find_body_text(raw, headers, body, body_bytes, with_emails=not is_report), body_bytes)
    return ParsedEmail(
        content_digest=_digest_content(raw, delivered, body),
        message_id=message_id,
        sender=sender,
        sender_name=name,
        return_path=return_path,
        subject=sanitize_header(decode_words((headers.first("subject") or "")[:8_192])),
        references=_references(headers),
        recipients=parse_recipients(headers),
        text=text,
        attachments=count_attachments(raw),
        automatic=machine[0] if machine else None,
        automatic_because=machine[1] if machine else "",
        reply_unwanted=machine is not None or is_reply_unwanted(headers),
        own=message_id is not None and has_own_form(message_id, own_domain),
        reply_to=parse_reply_to(headers)[1],
        is_reaction=is_reaction(raw, headers, body, text),
    )


def _references(headers: Headers) -> tuple[str, ...]:
    ids: list[str] = []
    for name in ("references", "in-reply-to"):
        for value in headers.all(name)[:5]:
            ids += find_message_ids(value[:65_536]) + find_message_ids(value[65_536:][-65_536:])
    ids = list(dict.fromkeys(ids))
    return tuple(ids if len(ids) <= 100 else [*ids[:10], *ids[-90:]])


def _clean_text(text: str, most: int) -> str:
    text = _UNREADABLE.sub("", text.replace("\r\n", "\n").replace("\r", "\n"))
    return text.encode("utf-8", "replace")[:most].decode("utf-8", "ignore").strip("\n")


def _digest_content(raw: Raw, headers: Headers, body: int) -> str:
    """The SHA-256 (hex) of an email's Message-ID, From, Date, Subject and body. It ignores what mail servers
    may change: white space in headers, the style of line endings, and line breaks at the end of the body."""
    digest = sha256()
    for wanted in ("message-id", "from", "date", "subject"):
        values = [b" ".join(value.split()) for name, value in headers.fields if name == wanted]
        digest.update(wanted.encode() + b"\n" + b"\n".join(values) + b"\n\n")
    end = len(raw)
    while end > body and (last := raw[max(body, end - _STEP) : end]).endswith((b"\r", b"\n")):
        end -= len(last) - len(last.rstrip(b"\r\n"))
    while body < end:
        stop = min(end, body + _STEP)
        if stop < end and raw[stop - 1 : stop] == b"\r" and stop - 1 > body:
            stop -= 1  # do not split a CRLF between two chunks
        digest.update(raw[body:stop].replace(b"\r\n", b"\n"))
        body = stop
    return digest.hexdigest()
