"""Compose emails: the same email always gives the same bytes, and no value can become a header of its own."""

from __future__ import annotations

import re
from base64 import encodebytes
from binascii import b2a_qp
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from email.header import Header
from email.message import Message
from email.policy import compat32
from email.utils import format_datetime, formataddr
from functools import cached_property
from hashlib import sha256
from itertools import chain
from mimetypes import guess_type
from urllib.parse import quote

from msgspec import Struct

from garant.email_address import normalize_address
from services.support.mail.spool import Raw, iterate_pieces
from shared.user_input.encoded_words import contains_control

_POLICY = compat32.clone(linesep="\r\n", max_line_length=None)
"""Writes header values as they are. The newer policies decode `=?...?=` in people's text, and encode long
Message-IDs and links, which mail programs then do not recognise."""
_PLAIN = re.compile(r"(?:[!-~]+(?: [!-~]+)*)?")
_ID = re.compile(r"<[!-;=?-~]{1,250}>")
_KEY = re.compile(r"(?!_)[A-Za-z0-9/+=_-]+(?:\.[A-Za-z0-9/+=_-]+)*")
_OURS = re.compile(r"<[a-z][a-z0-9-]*\.[A-Za-z0-9/+=_.-]{1,60}@([A-Za-z0-9.-]{1,200})>")
_BODY_CONTROL = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]")
_FILE_NAME = re.compile(r"[A-Za-z0-9 ._()-]{1,60}")
LOGO_DOMAIN = "@logo.garant.invalid"
_NEXT_FILE, _AFTER_FILES = b"\r\n--=_mixed\r\n", b"\r\n--=_mixed--\r\n"
_ENCODED_AT_ONCE = 57 * 4_096  # a line of base64 holds 57 bytes


class HeaderInjection(ValueError):
    """A value would inject a header or is invalid in one. The message names the header, not the value."""


class AttachedFile(Struct, frozen=True, dict=True):
    """A file to send with an email. Its Content-Type is derived from the extension of `name`."""

    name: str
    content: bytes

    @cached_property
    def digest(self) -> bytes:
        return sha256(self.name.encode()).digest() + sha256(self.content).digest()


class Email(Struct, frozen=True):
    """An email to one recipient, which may name further addresses in `cc`.

    `sender` and `to` are addresses; their names may be empty. `date_ms` is in ms since the epoch. Message-IDs
    have their angle brackets; the last of `references` is the email that this one answers. `headers` are
    additional ones, such as ("Auto-Submitted", "auto-replied"). Without `html` it is plain text.
    """

    message_id: str
    sender_name: str
    sender: str
    to_name: str
    to: str
    subject: str
    text: str
    date_ms: int
    html: str | None = None
    references: tuple[str, ...] = ()
    headers: tuple[tuple[str, str], ...] = ()
    attachments: tuple[AttachedFile, ...] = ()
    logo: bytes = b""
    """The logo as a PNG, which `html` refers to by its Content-ID (see `logo_id`)."""
    cc: tuple[str, ...] = ()


def compose_email(email: Email) -> bytes:
    """The email as RFC 5322 bytes: UTF-8 in quoted-printable, lines that end in CRLF. Control characters in
    the text are left out.

    Raises HeaderInjection, InvalidAddress.
    """
    data = compose_without_files(email)
    return b"".join(insert_files(data, compose_files(email.attachments))) if email.attachments else data


def compose_without_files(email: Email) -> bytes:
    """Like `compose_email`, but leaves the attachments to `compose_files` and `insert_files`."""
    message = Message()
    message["Date"] = format_datetime(datetime.fromtimestamp(email.date_ms // 1_000, UTC))
    message["From"] = _mailbox("From", email.sender_name, email.sender)
    message["To"] = _mailbox("To", email.to_name, email.to)
    if email.cc:
        message["Cc"] = ",\n ".join(map(normalize_address, email.cc))
    message["Subject"] = _encode("Subject", email.subject)
    message["Message-ID"] = _id("Message-ID", email.message_id)
    if email.references:
        message["In-Reply-To"] = _id("In-Reply-To", email.references[-1])
        message["References"] = "\n ".join(_id("References", one) for one in email.references)
    for name, value in email.headers:
        message[name] = _encode(name, value)
    message["MIME-Version"] = "1.0"
    body = _body(email)
    for name, value in body.items():
        message[name] = value
    message.set_payload(body.get_payload())
    return message.as_bytes(policy=_POLICY)


def compose_files(files: Sequence[AttachedFile]) -> Iterator[bytes]:
    """The MIME parts of an email's attachments, in pieces. Raises HeaderInjection."""
    for file in files:
        yield _NEXT_FILE + _file("attachment", AttachedFile(file.name, b"")).as_bytes(policy=_POLICY)
        for at in range(0, len(file.content), _ENCODED_AT_ONCE):
            yield encodebytes(file.content[at : at + _ENCODED_AT_ONCE]).replace(b"\n", b"\r\n")


def insert_files(email: bytes, files: Iterable[bytes]) -> Iterator[bytes]:
    """The pieces of an email from `compose_without_files`, with the parts from `compose_files` in place."""
    return chain([email.removesuffix(_AFTER_FILES)], files, [_AFTER_FILES])


def split_files(raw: Raw) -> tuple[bytes, Iterator[bytes] | None]:
    """Undoes `insert_files`. The second result is None if the email has no files."""
    start = raw.find(_NEXT_FILE, raw.find(_NEXT_FILE) + 1)
    if start < 0 or raw[-len(_AFTER_FILES) :] != _AFTER_FILES:
        return raw[:], None
    return raw[:start] + _AFTER_FILES, iterate_pieces(raw, start, len(raw) - len(_AFTER_FILES))


def _body(email: Email) -> Message:
    body = _text("plain", email.text)
    if email.html is not None:
        body = _multipart("alternative", body, _text("html", email.html))
    if email.logo:
        logo = _file("inline", AttachedFile("logo.png", email.logo))
        logo["Content-ID"] = f"<{logo_id(email.logo)}>"
        body = _multipart("related", body, logo)
        body.set_param("type", "multipart/alternative")
    if email.attachments:
        body = _multipart("mixed", body)
    return body


def _multipart(subtype: str, *parts: Message) -> Message:
    multipart = Message()
    # "=_" cannot occur in quoted-printable or base64, so no line of a part can be the boundary.
    multipart.add_header("Content-Type", f"multipart/{subtype}", boundary=f"=_{subtype}")
    multipart.set_payload(list(parts))
    return multipart


def _part(kind: str, encoding: str, content: bytes) -> Message:
    part = Message()
    part["Content-Type"], part["Content-Transfer-Encoding"] = kind, encoding
    part.set_payload(content.decode())
    return part


def _text(subtype: str, text: str) -> Message:
    text = _BODY_CONTROL.sub("", re.sub(r"\r\n?", "\n", text)).rstrip("\n") + "\n"
    quoted = b2a_qp(text.encode("utf-8", "replace"))
    return _part(f"text/{subtype}; charset=utf-8", "quoted-printable", quoted)


def _file(disposition: str, file: AttachedFile) -> Message:
    part = _part(media_type(file.name), "base64", encodebytes(file.content))
    part["Content-Disposition"] = f"{disposition};\n {_file_name(file.name)}"
    return part


def _file_name(name: str) -> str:
    """The parameter for a file name in any script and of any length (RFC 2231)."""
    _reject_control_characters("Content-Disposition", name)
    if _FILE_NAME.fullmatch(name):
        return f'filename="{name}"'
    parts = re.findall("(?s).{1,55}(?<!%)(?<!%.)", "utf-8''" + quote(name, safe=""))
    if len(parts) == 1:
        return f"filename*={parts[0]}"
    return ";\n ".join(f"filename*{number}*={part}" for number, part in enumerate(parts))


def media_type(file_name: str) -> str:
    kind, compression = guess_type(file_name, strict=False)
    if kind is None or compression or kind.startswith(("message/", "multipart/")):  # these cannot be base64
        return "application/octet-stream"
    return kind


def logo_id(png: bytes) -> str:
    """The logo's Content-ID, without brackets."""
    return sha256(png).hexdigest()[:16] + LOGO_DOMAIN


def _reject_control_characters(name: str, value: str) -> None:
    if contains_control(value):
        raise HeaderInjection(f"{name} contains a line end or another control character")


def _encode(header: str, text: str, longest: int = 950) -> str:
    """Return `text` as encoded words, unless it is plain ASCII of at most `longest` characters. The default
    fits a line's 998 bytes, and leaves a link (List-Unsubscribe) readable for machines."""
    _reject_control_characters(header, text)
    if len(text) <= longest and "=?" not in text and _PLAIN.fullmatch(text):
        return text
    return Header(text.encode("utf-8", "replace"), "utf-8", 76, header).encode()


def _mailbox(header: str, name: str, address: str) -> str:
    # Quoting may double a name's length, and the address shares its line.
    return formataddr((_encode(header, name, longest=300), normalize_address(address)))


def _id(header: str, value: str) -> str:
    _reject_control_characters(header, value)
    if not _ID.fullmatch(value):
        raise HeaderInjection(f"{header} is not a Message-ID")
    return value


def find_message_ids(text: str) -> list[str]:
    """Find the Message-IDs in a text that are safe to repeat in our headers. They keep their brackets."""
    return [found for found in _ID.findall(text) if "=?" not in found or not contains_control(found)]


def make_message_id(kind: str, key: str, domain: str) -> str:
    """Return `<kind.key@domain>`, which is always the same for the same key. `kind` is a lower-case word such
    as "reply". A key that is long or has unsafe characters is hashed."""
    if not (len(key) <= 60 and _KEY.fullmatch(key)):
        key = "_" + sha256(key.encode("utf-8", "surrogatepass")).hexdigest()[:40]
    return f"<{kind}.{key}@{domain.lower()}>"


def has_own_form(message_id: str, domain: str) -> bool:
    """Whether a Message-ID has the form that `make_message_id` gives. Anybody can forge that."""
    found = _OURS.fullmatch(message_id)
    return found is not None and found[1].lower() == domain.lower()
