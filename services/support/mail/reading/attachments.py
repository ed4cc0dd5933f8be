"""List, decode and serve the attachments of an email, even if the email is malformed."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from functools import partial
from itertools import islice
from urllib.parse import quote, unquote

from fastapi import Response
from fastapi.responses import StreamingResponse
from msgspec.structs import replace

from garant.client.support.inbox import Attachment
from garant.errors import NotFound
from services.support.mail.reading.mime_parts import Part, content_parameters, iterate_parts, parse_headers
from services.support.mail.reading.pasted_files import PastedFile, find_pasted_files
from services.support.mail.reading.text_formats import read_signed_content
from services.support.mail.spool import Raw, iterate_pieces, one_at_a_time, spool
from services.support.mail.writing.compose_email import LOGO_DOMAIN, AttachedFile
from shared.user_input.encoded_words import decode_words, sanitize_header

_NAME_LENGTH = 150
_FILES_MOST = 1_000
_SIGNATURES_MOST = 3
_OPENED_MOST = 50_000_000
"""The maximum total size (bytes) of the HTML and S/MIME parts of an email that are searched for embedded
files. Parts beyond the limit are listed as whole files."""
_CHARSET_AND_LANGUAGE = re.compile(r"([\w-]*)'[\w-]*'")


def list_attachments(raw: Raw) -> list[Attachment]:
    with one_at_a_time(raw):
        return [_describe(number, part) for number, (_, part) in _find_attachments(raw)]


def count_attachments(raw: Raw) -> int:
    with one_at_a_time(raw):
        return sum(1 for _ in _find_attachments(raw))


def read_attachments(raw: Raw) -> tuple[AttachedFile, ...]:
    """The names and decoded contents of all attachments of an email, for forwarding them."""
    with one_at_a_time(raw):
        return tuple(AttachedFile(_file_name(file[1]), _decode(*file)) for _, file in _find_attachments(raw))


def iterate_attachments(raw: Raw) -> Iterator[tuple[Attachment, Callable[[], Raw]]]:
    """Yield each attachment with a function that decodes it, without holding a large one in memory. Its
    `kind` includes a declared charset, as in "text/csv; charset=iso-8859-2"."""

    def read(source: Raw, part: Part) -> Raw:
        return spool(part.decode_pieces(source, part.end - part.start))

    for number, (source, part) in _find_attachments(raw):
        charset = re.sub(r"[^\w-]", "", part.parameters.get("charset", ""))
        kind = f"{part.kind}; charset={charset}" if charset else part.kind
        yield _describe(number, replace(part, kind=kind)), partial(read, source, part)


def download_attachment(raw: Raw, number: int) -> Response:
    """An HTTP response that downloads the email's attachment with this number. Raises NotFound."""
    with one_at_a_time(raw):
        source, part = _get_attachment(raw, number)
        pieces = part.decode_pieces(source, part.end - part.start)
        if isinstance(raw, bytes):
            return make_download(_describe(number, part), b"".join(pieces))
        if source is not raw:  # a slow client must not keep a decoded page in memory
            pieces = iterate_pieces(spool(pieces))
        return make_download(_describe(number, part), pieces)


def make_download(attachment: Attachment, content: bytes | Iterator[bytes]) -> Response:
    """An HTTP response that makes browsers save the file. The file is unchecked, so it must not be shown."""
    name = quote(attachment.name or f"file-{attachment.number}", safe="")
    headers = {
        "Content-Disposition": f"attachment; filename*=utf-8''{name}",
        "X-Content-Type-Options": "nosniff",
    }
    if isinstance(content, bytes):
        return Response(content, headers=headers, media_type=attachment.kind)
    return StreamingResponse(content, headers=headers, media_type=attachment.kind)


def _describe(number: int, part: Part) -> Attachment:
    return Attachment(number=number, name=_file_name(part), kind=part.kind, size=_estimate_size(part))


def _get_attachment(raw: Raw, number: int) -> tuple[Raw, Part]:
    for found, file in _find_attachments(raw):
        if found == number:
            return file
    raise NotFound(f"the email has no attachment {number}")


def _find_attachments(raw: Raw) -> Iterator[tuple[int, tuple[Raw, Part]]]:
    return enumerate(islice(_find_files(raw), _FILES_MOST), 1)


def _find_files(raw: Raw) -> Iterator[tuple[Raw, Part]]:
    """Yield (source, part) for each file in an email, where `source` holds the part's bytes. Every part that
    is not body text counts as a file, even if it cannot be opened. Files that are embedded in other parts
    come last, so that the outer files keep their numbers and links to them stay valid."""
    sources, room, seen = [raw], _OPENED_MOST, set[bytes]()
    for source in sources:
        parts = list(iterate_parts(source, *parse_headers(source)))
        yield from ((source, part) for part in parts if part.attached and not _is_our_logo(part))
        for part in parts:
            length, is_page = part.end - part.start, part.kind == "text/html" and not part.attached
            if is_page and length > room:
                yield source, replace(part, parameters={"name": "message.html"})
            elif is_page:
                room -= length
                page, charset = _decode(source, part), part.parameters.get("charset", "")
                yield from ((page, file) for file in find_pasted_files(page, charset, seen))
            elif part.is_smime and length <= room and len(sources) <= _SIGNATURES_MOST:
                room -= length
                sources.append(read_signed_content(part.decode_pieces(source, length)))


def _is_our_logo(part: Part) -> bool:
    return LOGO_DOMAIN in (part.headers.first("content-id") or "")


def _decode(raw: Raw, part: Part) -> bytes:
    return part.decoded(raw, part.end - part.start)


def _estimate_size(part: Part) -> int:
    """Estimate a part's size in bytes without decoding it. A base64 line of 78 bytes holds 57 bytes."""
    if isinstance(part, PastedFile):
        return part.size
    length = part.end - part.start
    is_base64 = (part.headers.first("content-transfer-encoding") or "").lower() == "base64"
    return length * 57 // 78 if is_base64 else length


def _file_name(part: Part) -> str:
    """The file name that the sender gave the part, without control characters and directories."""
    disposition = (part.headers.first("content-disposition") or "")[:2_000]
    written = content_parameters(disposition).get("filename") or part.parameters.get("name", "")
    if encoded := _CHARSET_AND_LANGUAGE.match(written):  # RFC 2231: utf-8'de'Bericht%20M%C3%A4rz.pdf
        try:
            written = unquote(written[encoded.end() :], encoded[1] or "utf-8", "replace")
        except LookupError:
            written = written[encoded.end() :]
    name = sanitize_header(decode_words(written), _NAME_LENGTH)
    return re.split(r"[/\\]", name)[-1].strip(". ")
