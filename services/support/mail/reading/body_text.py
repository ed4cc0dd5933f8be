"""Extract all the text that a mail program would show for an email. This is the text of every part in order,
including forwarded emails, with only one part from each set of alternatives."""

from __future__ import annotations

import codecs
import re

from msgspec import Struct

from services.support.mail.reading.html_to_text import html_to_text
from services.support.mail.reading.mime_parts import Headers, Part, child_parts, content_type, parse_headers
from services.support.mail.reading.text_formats import (
    describe_invitation,
    enriched_to_text,
    read_signed_content,
    unwrap_flowed,
)
from services.support.mail.spool import Raw
from shared.user_input.encoded_words import decode_text, decode_words, sanitize_header

_DEPTH_MOST = 20
_PARTS_MOST = 1_000
SOURCE_MOST = 6_000_000
"""The maximum number of bytes that are decoded to extract an email's text. The limit is high because HTML may
embed pictures before the end of its text."""
_EMAILS = ("message/rfc822", "message/global")
_ENRICHED = ("text/enriched", "text/richtext")
_OTHER_TEXTS = ("text/markdown", "text/x-markdown", *_ENRICHED)
_META_CHARSET = re.compile(rb"""<meta[^<>]{0,200}charset=["']?([\w-]{1,40})""", re.IGNORECASE)
_WORD = re.compile(r"[^\W_]+")


class _Text(Struct, frozen=True):
    """The `text` that was extracted from a part, and the set of `words` that a mail program would show for
    it. `words` leaves out link targets and the alt texts of pictures."""

    text: str = ""
    words: frozenset[str] = frozenset()


def find_body_text(raw: Raw, headers: Headers, body: int, most: int, *, with_emails: bool = True) -> str:
    """The text of the email whose body begins at the offset `body`. A long text may be cut, but not before
    `most` bytes. If `with_emails` is false, attached emails are left out."""
    top = Part(*content_type(headers), headers, body, len(raw))
    return _Reader(most, with_emails).read(raw, top, 0).text


class _Reader:
    """Extracts the text of one email's MIME parts, within limits on their number, depth and size."""

    def __init__(self, most: int, with_emails: bool) -> None:
        self._most, self._with_emails = most, with_emails
        self._parts_left, self._bytes_left = _PARTS_MOST, SOURCE_MOST
        self._invitations: set[str] = set()

    def read(self, raw: Raw, part: Part, depth: int) -> _Text:
        if depth > _DEPTH_MOST or self._bytes_left <= 0:
            return _Text()
        if part.kind.startswith("multipart/"):
            return self._read_multipart(raw, part, depth)
        if part.kind in _EMAILS and self._with_emails:
            return self._read_email(self._decode(raw, part, SOURCE_MOST), depth)
        if part.is_smime:
            content = read_signed_content([self._decode(raw, part, SOURCE_MOST)])
            return self.read(content, _parse_entity(content), depth + 1)
        if part.kind == "text/calendar":
            invitation = describe_invitation(self._decode_text(raw, part, self._most))
            is_repeated = part.is_marked_as_attachment and invitation in self._invitations
            self._invitations.add(invitation)
            return _Text() if is_repeated else _plain(invitation)
        if part.is_marked_as_attachment:
            return _Text()
        if part.kind == "text/html":
            source = self._decode_text(raw, part, SOURCE_MOST)
            text = html_to_text(source)
            has_targets = "<" in text or "[" in text
            return _Text(text, _words(html_to_text(source, with_targets=False) if has_targets else text))
        return self._read_plain(raw, part) if part.kind in ("text/plain", *_OTHER_TEXTS) else _Text()

    def _read_plain(self, raw: Raw, part: Part) -> _Text:
        text = self._decode_text(raw, part, self._most)
        if part.kind in _ENRICHED:
            text = enriched_to_text(text)
        elif part.parameters.get("format", "").lower() == "flowed":
            text = unwrap_flowed(text, delete_space=part.parameters.get("delsp", "").lower() == "yes")
        return _plain(text)

    def _read_multipart(self, raw: Raw, part: Part, depth: int) -> _Text:
        if self._parts_left <= 0:
            return _Text()
        children = child_parts(raw, part, self._parts_left)
        self._parts_left -= len(children)
        texts = []
        for child in children:
            if part.kind == "multipart/digest" and child.headers.first("content-type") is None:
                texts.append(self._read_email(self._decode(raw, child, SOURCE_MOST), depth))
            else:
                texts.append(self.read(raw, child, depth + 1))
        if part.kind != "multipart/alternative":
            return _join(texts)
        # A calendar invitation is sent as an alternative, but mail programs show it beside the text.
        is_beside = [child.kind == "text/calendar" for child in children]
        chosen = _choose([one for one, beside in zip(texts, is_beside, strict=True) if not beside])
        return _join([chosen, *(one for one, beside in zip(texts, is_beside, strict=True) if beside)])

    def _read_email(self, raw: Raw, depth: int) -> _Text:
        email = _parse_entity(raw)
        lines = [
            f"{name}: {sanitize_header(decode_words(value[:2_000]))}"
            for name in ("From", "Date", "Subject", "To", "Cc")
            if (value := email.headers.first(name.lower()))
        ]
        heading = "\n".join(["---------- Forwarded message ----------", *lines]) if lines else ""
        return _join([_plain(heading), self.read(raw, email, depth + 1)])

    def _decode(self, raw: Raw, part: Part, most: int) -> bytes:
        data = part.decoded(raw, max(0, min(most + 1, self._bytes_left)))
        # A container part counts only half, because its text is counted again when it is read.
        self._bytes_left -= len(data) if part.kind.startswith("text/") else len(data) // 2
        return data

    def _decode_text(self, raw: Raw, part: Part, most: int) -> str:
        data, charset = self._decode(raw, part, most), part.parameters.get("charset", "")
        if not charset and data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
            charset = "utf-16"
        elif not charset and part.kind == "text/html" and (found := _META_CHARSET.search(data, 0, 4_096)):
            charset = "" if found[1].lower().startswith(b"utf") else found[1].decode()
        return decode_text(data, charset).removeprefix("\ufeff")


def _parse_entity(raw: Raw) -> Part:
    headers, body = parse_headers(raw)
    return Part(*content_type(headers), headers, body, len(raw))


def _plain(text: str) -> _Text:
    return _Text(text, _words(text))


def _words(text: str) -> frozenset[str]:
    return frozenset(_WORD.findall(text.casefold()))


def _join(texts: list[_Text]) -> _Text:
    shown = [one.text.strip("\r\n") for one in texts if one.text.strip()]
    return _Text("\n\n".join(shown), frozenset().union(*(one.words for one in texts)))


def _choose(alternatives: list[_Text]) -> _Text:
    """Choose among the alternative versions of a text. Mail programs show the last one. The first, usually
    plain text, reads better here, but may be incomplete or a stub ("Please view this as HTML"). So the result
    is the first version that has every word of the last one."""
    texts = [one for one in alternatives if one.text.strip()]
    if not texts:
        return _Text()
    return next(one for one in texts if texts[-1].words <= one.words)
