"""Compose emails: the same email always gives the same bytes, and no value can become a header of its own."""

from __future__ import annotations

import base64
import binascii
import re
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime
from hashlib import sha256
from mimetypes import guess_type
from urllib.parse import quote

from msgspec import Struct

from garant.email_address import normalize_address
from shared.user_input.encoded_words import contains_control, encode_words

_PLAIN = re.compile(r"[!-~]{1,70}(?: [!-~]{1,70})*")
_ATOMS = re.compile(r"[A-Za-z0-9!#$%&'*+/=?^_`{|}~-]+(?: [A-Za-z0-9!#$%&'*+/=?^_`{|}~-]+)*")
_ID = re.compile(r"<[!-;=?-~]{1,250}>")
_LINK = re.compile(r"<https?://[!-;=?-~]{1,900}>")
_KEY = re.compile(r"(?!_)[A-Za-z0-9/+=_-]+(?:\.[A-Za-z0-9/+=_-]+)*")
_OURS = re.compile(r"<[a-z][a-z0-9-]*\.[A-Za-z0-9/+=_.-]{1,60}@([A-Za-z0-9.-]{1,200})>")
_BODY_CONTROL = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]")
_FILE_NAME = re.compile(r"[A-Za-z0-9 ._()-]{1,60}")
_LINE = 76
LOGO_DOMAIN = "@logo.garant.invalid"
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class HeaderInjection(ValueError):
    """A value would inject a header or is invalid in one. The message names the header, not the value."""


class AttachedFile(Struct, frozen=True):
    """A file to send with an email. Its Content-Type is derived from the extension of `name`."""

    name: str
    content: bytes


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
    date = format_datetime(_EPOCH + timedelta(seconds=email.date_ms // 1_000))
    headers = [
        ("Date", date.split(" ")),
        ("From", _mailbox("From", email.sender_name, email.sender)),
        ("To", _mailbox("To", email.to_name, email.to)),
        ("Subject", _unstructured("Subject", email.subject)),
        ("Message-ID", [_id("Message-ID", email.message_id)]),
    ]
    if email.cc:
        headers.insert(3, ("Cc", ", ".join(map(normalize_address, email.cc)).split(" ")))
    if email.references:
        references = [_id("References", one) for one in email.references]
        headers += [("In-Reply-To", references[-1:]), ("References", references)]
    headers += [(name, _unstructured(name, value)) for name, value in email.headers]
    headers.append(("MIME-Version", ["1.0"]))
    body = _body(email, headers)
    return b"".join(_folded(name, tokens) for name, tokens in headers) + b"\r\n" + body


def _body(email: Email, headers: list[tuple[str, list[str]]]) -> bytes:
    """Return the encoded body, and append its content type and transfer encoding to `headers`."""
    if not email.attachments:
        return _body_with_logo(email, headers)
    of_text: list[tuple[str, list[str]]] = []
    text = _body_with_logo(email, of_text)
    boundary = "=_a" + sha256(email.message_id.encode()).hexdigest()[:40]
    headers.append(("Content-Type", ["multipart/mixed;", f'boundary="{boundary}"']))
    start = f"--{boundary}\r\n".encode()
    parts = [start, *(_folded(name, tokens) for name, tokens in of_text), b"\r\n", text]
    for one in email.attachments:
        parts += [
            start,
            _folded("Content-Type", [media_type(one.name)]),
            _folded("Content-Disposition", _disposition(one.name)),
            _folded("Content-Transfer-Encoding", ["base64"]),
            b"\r\n",
            base64.encodebytes(one.content).replace(b"\n", b"\r\n"),
        ]
    return b"".join([*parts, f"--{boundary}--\r\n".encode()])


def media_type(file_name: str) -> str:
    kind, compression = guess_type(file_name, strict=False)
    if kind is None or compression or kind.startswith("message/"):  # an email in an email cannot be base64
        return "application/octet-stream"
    return kind


def _disposition(file_name: str) -> list[str]:
    """Content-Disposition for a name in any script and of any length (RFC 2231)."""
    _reject_control_characters("Content-Disposition", file_name)
    if _FILE_NAME.fullmatch(file_name):
        return ["attachment;", f'filename="{file_name}"']
    parts = re.findall("(?s).{1,55}(?<!%)(?<!%.)", "utf-8''" + quote(file_name, safe=""))
    if len(parts) == 1:
        return ["attachment;", f"filename*={parts[0]}"]
    numbered = "; ".join(f"filename*{number}*={part}" for number, part in enumerate(parts))
    return ["attachment;", *numbered.split(" ")]


def logo_id(png: bytes) -> str:
    """The logo's Content-ID, without brackets."""
    return sha256(png).hexdigest()[:16] + LOGO_DOMAIN


def _body_with_logo(email: Email, headers: list[tuple[str, list[str]]]) -> bytes:
    if not email.logo:
        return _text_body(email, headers)
    of_text: list[tuple[str, list[str]]] = []
    text = _text_body(email, of_text)
    headers.append(
        ("Content-Type", ["multipart/related;", 'type="multipart/alternative";', 'boundary="=_r"'])
    )
    image = (
        f"--=_r\nContent-Type: image/png\nContent-ID: <{logo_id(email.logo)}>\n"
        'Content-Disposition: inline; filename="logo.png"\nContent-Transfer-Encoding: base64\n\n'
        f"{base64.encodebytes(email.logo).decode()}--=_r--\n"
    ).replace("\n", "\r\n")
    return b"".join([b"--=_r\r\n", *(_folded(*one) for one in of_text), b"\r\n", text, image.encode()])


def _text_body(email: Email, headers: list[tuple[str, list[str]]]) -> bytes:
    text = ("text/plain;", "charset=utf-8")
    if email.html is None:
        headers.append(("Content-Type", list(text)))
        headers.append(("Content-Transfer-Encoding", ["quoted-printable"]))
        return _quoted(email.text)
    # "=_" cannot occur in quoted-printable, so no line of the text can be the boundary.
    boundary = "=_" + sha256(email.message_id.encode()).hexdigest()[:40]
    headers.append(("Content-Type", ["multipart/alternative;", f'boundary="{boundary}"']))
    out = b""
    for kind, content in (text, email.text), (("text/html;", "charset=utf-8"), email.html):
        out += b"--" + boundary.encode() + b"\r\n" + _folded("Content-Type", list(kind))
        out += _folded("Content-Transfer-Encoding", ["quoted-printable"]) + b"\r\n" + _quoted(content)
    return out + b"--" + boundary.encode() + b"--\r\n"


def _quoted(text: str) -> bytes:
    text = _BODY_CONTROL.sub("", re.sub(r"\r\n?|\n", "\n", text)).rstrip("\n") + "\n"
    return binascii.b2a_qp(text.replace("\n", "\r\n").encode("utf-8", "replace"), istext=True)


def _reject_control_characters(name: str, value: str) -> None:
    if contains_control(value):
        raise HeaderInjection(f"{name} contains a line end or another control character")


def _unstructured(name: str, value: str) -> list[str]:
    _reject_control_characters(name, value)
    if not value:
        return []
    if "=?" not in value and (_PLAIN.fullmatch(value) or _LINK.fullmatch(value)):
        return value.split(" ")  # a link (List-Unsubscribe) is not encoded, however long: machines read it
    return encode_words(value)


def _mailbox(header: str, name: str, at: str) -> list[str]:
    _reject_control_characters(header, name)
    spec = f"<{normalize_address(at)}>" if name else normalize_address(at)
    if not name:
        return [spec]
    if "=?" in name or not _PLAIN.fullmatch(name):
        return [*encode_words(name), spec]
    if _ATOMS.fullmatch(name):
        return [*name.split(" "), spec]
    quoted = name.replace("\\", "\\\\").replace('"', '\\"')
    return [*f'"{quoted}"'.split(" "), spec]


def _id(header: str, value: str) -> str:
    _reject_control_characters(header, value)
    if not _ID.fullmatch(value):
        raise HeaderInjection(f"{header} is not a Message-ID")
    return value


def _folded(name: str, tokens: list[str]) -> bytes:
    lines, line = [], f"{name}:"
    for token in tokens:
        if len(line) + 1 + len(token) > _LINE and line != f"{name}:":
            lines.append(line)
            line = ""
        line += f" {token}"
    return "\r\n".join([*lines, line]).encode() + b"\r\n"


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
