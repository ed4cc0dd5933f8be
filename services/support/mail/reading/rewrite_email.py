"""Change the texts in a received email, and in the emails and text files that are attached to it."""

from __future__ import annotations

import re
from base64 import encodebytes
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from email.header import Header
from itertools import chain
from typing import NamedTuple
from urllib.parse import quote

from garant.client.support.inbox import Attachment
from services.support.mail.reading.address_headers import COMMENT, parse_addresses
from services.support.mail.reading.attachments import iterate_attachments
from services.support.mail.reading.body_text import SOURCE_MOST, find_body_text
from services.support.mail.reading.mime_parts import Headers, iterate_parts, parse_headers
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.spool import Raw, iterate_pieces, spool
from services.support.mail.writing.compose_email import media_type
from shared.database.blobs import LARGE_BYTES
from shared.user_input.encoded_words import decode_text, decode_words, find_codec
from shared.user_input.text_files import find_encoding

_MAILBOX = re.compile(rf'(?:"[^"]*+"|{COMMENT.pattern}|[^@])*+(?:"[^"]*+"|{COMMENT.pattern}|[^,;])*+[,;]?')
"""One address with its name, which may hold commas, as in `Rossi, Anna <anna@example.com>`."""
_EMAILS = ("message/rfc822", "message/global")
_SHORT_MOST = 60_000  # `parse_email` cuts no text of this many characters
_DEPTH_MOST = 5
_ENCODED_AT_ONCE = 57 * 4_096  # a line of base64 holds 57 bytes


class Rewrite(NamedTuple):
    """`change` gives the new form of a text. Mailboxes that match `address` leave the headers, and an
    attached email from such a mailbox is replaced by the text `placeholder`."""

    change: Callable[[str], str]
    address: re.Pattern[str] = re.compile("(?!)")
    placeholder: str = ""


def rewrite_email(raw: Raw, text: str, rewrite: Rewrite, depth: int = 0) -> Raw | None:
    """The email with changed headers, `text` and files, or None if nothing changes. A changed body becomes
    plain text, because a passage cannot be cut out of HTML reliably. The files keep their numbers."""
    headers, body = parse_headers(raw)
    fields = [(name, decode_text(value, "").strip()) for name, value in headers.fields]
    changed = [(name, _rewrite_header(name, value, rewrite)) for name, value in fields]
    files = rewrite_files(raw, rewrite, depth)
    parts = list(iterate_parts(raw, headers, body))
    if len(text) > _SHORT_MOST or any(one.kind in _EMAILS for one in parts):  # those are rewritten as files
        text = find_body_text(raw, headers, body, SOURCE_MOST, with_emails=False).replace("\r\n", "\n")
    new_text, pages = rewrite.change(text), [one for one in parts if not one.attached]
    sources = (one.decoded(raw, LARGE_BYTES).decode("latin-1") for one in pages)
    is_same = new_text == text and not files and not any(map(rewrite.address.search, sources))
    keeps_body = (
        is_same or sum(one.end - one.start for one in pages if one.kind == "text/plain") > SOURCE_MOST
    )
    if keeps_body and changed == fields:
        return None
    head = [f"{name}: {value}\r\n".encode() for name, value in changed if value]
    if keeps_body:
        return spool(chain(head, [b"\r\n"], iterate_pieces(raw, body)))

    def compose() -> Iterator[bytes]:
        yield from (one for one in head if not one.startswith(b"content-"))
        yield b'Content-Type: multipart/mixed; boundary="=_rewritten"\r\n\r\n'
        yield from _compose_part("text/plain; charset=utf-8", new_text.encode())
        for one, read in iterate_attachments(raw):
            name, kind, data = files.get(one.number) or (one.name, one.kind, read())
            disposition = f"Content-Disposition: attachment; filename*=utf-8''{quote(name, safe='')}"
            yield from _compose_part(f"{kind}\r\n{disposition}", data)
        yield b"--=_rewritten--\r\n"

    return spool(compose())


def rewrite_files(raw: Raw, rewrite: Rewrite, depth: int = 0) -> dict[int, tuple[str, str, Raw]]:
    """The results of `rewrite_file` for those files of an email that change, by number."""
    return {
        one.number: new
        for one, read in iterate_attachments(raw)
        if may_change(one, rewrite) and (new := rewrite_file(one, read(), rewrite, depth))
    }


def rewrite_file(
    file: Attachment, data: Raw, rewrite: Rewrite, depth: int = 0
) -> tuple[str, str, Raw] | None:
    """The new name, media type and content of a file, or None if they stay. Only emails and text files are
    opened."""
    name, new = rewrite.change(file.name), None
    if _is_email(file):
        email = parse_email(data)
        if rewrite.address.search(email.sender or ""):  # the file's name is often the email's subject
            return f"{rewrite.placeholder}.txt", "text/plain", rewrite.placeholder.encode()
        new = rewrite_email(data, email.text, rewrite, depth + 1) if depth < _DEPTH_MOST else None
    elif _is_text(file) and isinstance(data, bytes):
        text = data.decode(codec := _choose_codec(file, data))
        if "\0" not in text and (changed := rewrite.change(text)) != text:
            new = changed.encode(codec, "replace")
    return None if new is None and name == file.name else (name, file.kind, new or data)


def may_change(file: Attachment, rewrite: Rewrite) -> bool:
    """Whether `rewrite_file` may change the file. Ask first, because decoding a picture takes long."""
    return _is_email(file) or _is_text(file) or rewrite.change(file.name) != file.name


def decode_files(files: Iterable[tuple[Attachment, Callable[[], Raw]]], depth: int = 0) -> Iterator[bytes]:
    """The contents of the emails and text files among `files`, in pieces, to search them for addresses."""
    for file, read in files:
        if _is_email(file) or _is_text(file):
            data = read()
            yield from (piece.replace(b"\0", b"") for piece in iterate_pieces(data))  # UTF-16 becomes ASCII
            if _is_email(file) and depth < _DEPTH_MOST:
                yield parse_email(data).text.encode()
                yield from decode_files(iterate_attachments(data), depth + 1)


def _is_text(file: Attachment) -> bool:
    kinds = file.kind, media_type(file.name)
    return any(one.startswith("text/") for one in kinds) or file.name.lower().endswith((".log", ".json"))


def _choose_codec(file: Attachment, data: bytes) -> str:
    """The declared or guessed codec of a text file, provided that it gives the same bytes back."""
    declared = None if b"\0" in data else find_codec(file.kind.partition("charset=")[2])
    codec = "utf-16-be" if data.startswith(b"\xfe\xff") else declared or find_encoding(data)
    with suppress(ValueError):
        if data.decode(codec).encode(codec) == data:
            return codec
    return "latin-1"


def _is_email(file: Attachment) -> bool:
    return file.kind.startswith(_EMAILS) or file.name.lower().endswith(".eml")


def _rewrite_header(name: str, value: str, rewrite: Rewrite) -> str:
    if name in ("subject", "thread-topic"):
        subject = rewrite.change(old := decode_words(value))
        return value if subject == old else Header(subject, "utf-8").encode(linesep="\r\n")
    if not rewrite.address.search(value):
        return value
    if name.endswith(("to", "cc", "from", "sender")):
        found = ((one, Headers(((name, one.encode()),))) for one in _MAILBOX.findall(value))
        parsed = ((one, " ".join(parse_addresses(header, name)) or one) for one, header in found)
        value = "".join(one for one, address in parsed if not rewrite.address.search(address))
    return rewrite.address.sub("", value).strip(" ,")


def _compose_part(kind: str, data: Raw) -> Iterator[bytes]:
    yield f"--=_rewritten\r\nContent-Type: {kind}\r\nContent-Transfer-Encoding: base64\r\n\r\n".encode()
    for at in range(0, len(data), _ENCODED_AT_ONCE):
        yield encodebytes(data[at : at + _ENCODED_AT_ONCE]).replace(b"\n", b"\r\n")
    yield b"\r\n"
