"""Change the texts in a received email, and in the emails and text files that are attached to it."""

from __future__ import annotations

import re
from base64 import encodebytes
from collections.abc import Callable, Iterator
from email.header import Header
from typing import NamedTuple
from urllib.parse import quote

from garant.client.support.inbox import Attachment
from services.support.email.reading.attachments import iterate_attachments
from services.support.email.reading.mime_parts import iterate_parts, parse_headers
from services.support.email.reading.parse_email import parse_email
from services.support.email.spool import Raw, spool
from shared.database.blobs import LARGE_BYTES
from shared.user_input.encoded_words import decode_text, decode_words

_MAILBOX = re.compile(r'(?:"[^"]*+"|[^,])++')
_DEPTH_MOST = 5
_ENCODED_AT_ONCE = 57 * 4_096  # a line of base64 holds 57 bytes


class Rewrite(NamedTuple):
    """`change` gives the new form of a text. Mailboxes that match `address` leave the headers, and an
    attached email from such a mailbox is replaced by the text `placeholder`."""

    change: Callable[[str], str]
    address: re.Pattern[str] = re.compile("(?!)")
    placeholder: str = ""


def rewrite_email(raw: Raw, text: str, rewrite: Rewrite, depth: int = 0) -> Raw | None:
    """The email with changed headers, `text` and files, or None if nothing changes. The new body is plain
    text, because a passage cannot be cut out of HTML reliably. The files keep their numbers."""
    headers, body = parse_headers(raw)
    fields = [(name, decode_text(value, "").strip()) for name, value in headers.fields]
    changed = [(name, _rewrite_header(name, value, rewrite)) for name, value in fields]
    files = rewrite_files(raw, rewrite, depth)
    new_text = rewrite.change(text)
    pages = (one for one in iterate_parts(raw, headers, body) if not one.attached)
    is_same = changed == fields and new_text == text and not files
    if is_same and not any(
        rewrite.address.search(one.decoded(raw, LARGE_BYTES).decode("latin-1")) for one in pages
    ):
        return None

    def compose() -> Iterator[bytes]:
        kept = (
            f"{name}: {value}\r\n" for name, value in changed if value and not name.startswith("content-")
        )
        yield "".join(kept).encode() + b'Content-Type: multipart/mixed; boundary="=_rewritten"\r\n\r\n'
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
    elif file.kind.startswith("text/") and isinstance(data, bytes):
        text = decode_text(data, "")
        new = changed.encode() if (changed := rewrite.change(text)) != text else None
    return None if new is None and name == file.name else (name, file.kind, new or data)


def may_change(file: Attachment, rewrite: Rewrite) -> bool:
    """Whether `rewrite_file` may change the file. Ask first, because decoding a picture takes long."""
    return _is_email(file) or file.kind.startswith("text/") or rewrite.change(file.name) != file.name


def _is_email(file: Attachment) -> bool:
    return file.kind in ("message/rfc822", "message/global") or file.name.lower().endswith(".eml")


def _rewrite_header(name: str, value: str, rewrite: Rewrite) -> str:
    if name in ("subject", "thread-topic"):
        subject = rewrite.change(old := decode_words(value))
        return value if subject == old else Header(subject, "utf-8").encode(linesep="\r\n")
    if not rewrite.address.search(value):
        return value
    if name.endswith(("to", "cc", "from", "sender")):
        return ",".join(one for one in _MAILBOX.findall(value) if not rewrite.address.search(one)).strip()
    return rewrite.address.sub("", value)


def _compose_part(kind: str, data: Raw) -> Iterator[bytes]:
    yield f"--=_rewritten\r\nContent-Type: {kind}\r\nContent-Transfer-Encoding: base64\r\n\r\n".encode()
    for at in range(0, len(data), _ENCODED_AT_ONCE):
        yield encodebytes(data[at : at + _ENCODED_AT_ONCE]).replace(b"\n", b"\r\n")
    yield b"\r\n"
