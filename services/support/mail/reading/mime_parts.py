"""Find the headers and MIME parts of an email, without copying its bytes.

Python's email package would build every part of a 50 MB email in memory, and its parsers of addresses and
parameters take quadratic time, or recurse, on hostile text. Here each byte is searched a limited number of
times, whatever the email contains.
"""

from __future__ import annotations

import re
from binascii import a2b_qp
from collections.abc import Iterator
from io import BytesIO

from msgspec import Struct

from services.support.mail.spool import Raw, iterate_pieces
from shared.user_input.encoded_words import decode_base64_pieces, decode_text

_HEAD_MOST = 4_194_304
_PART_HEAD_MOST = 65_536
_LINES_MOST = 50_000
_VALUE_MOST = 1_048_576
_DEPTH_MOST = 20
_PARTS_MOST = 1_000
_HITS_MOST = 50_000
_SMIME = ("application/pkcs7-mime", "application/x-pkcs7-mime")
_FIELD = re.compile(rb"([!-9;-~]{1,200})[ \t]*:")
_KIND = re.compile(r"\s*([\w!#$&^.+-]{1,80}/[\w!#$&^.+-]{1,80})")
_PARAMETER = re.compile(
    r';\s*([\w-]{1,40})(?:\*(\d{1,3}))?\*?\s*=\s*("(?:[^"\\]|\\.)*+"|[^;\s"]*)', re.DOTALL
)


class Headers(Struct, frozen=True):
    """Header fields in their order: names in lower case, values unfolded but not decoded."""

    fields: tuple[tuple[str, bytes], ...]

    def all(self, name: str) -> list[str]:
        """All values of the header `name`, decoded as UTF-8 or, if that fails, as windows-1252."""
        return [decode_text(value, "").strip() for found, value in self.fields if found == name]

    def first(self, name: str) -> str | None:
        """The topmost value of the header `name`."""
        return next((decode_text(value, "").strip() for found, value in self.fields if found == name), None)


class Part(Struct, frozen=True):
    """A part of the MIME tree: its media type, parameters and headers, and where its body begins and ends."""

    kind: str
    parameters: dict[str, str]
    headers: Headers
    start: int
    end: int

    @property
    def attached(self) -> bool:
        return self.kind not in ("text/plain", "text/html") or self.is_marked_as_attachment

    @property
    def is_marked_as_attachment(self) -> bool:
        """Whether the part has the header `Content-Disposition: attachment`."""
        return (self.headers.first("content-disposition") or "").lower().startswith("attachment")

    @property
    def is_smime(self) -> bool:
        """Whether the part is an S/MIME wrapper around an email (RFC 8551, section 3.10). A signed file such
        as order.pdf.p7m has the same media type, but does not count."""
        name = self.parameters.get("name", "").lower()
        return name == "smime.p7m" or (self.kind in _SMIME and name.count(".") < 2)

    def decoded(self, raw: Raw, most: int) -> bytes:
        """The part's decoded content. Long content may be cut, but not before `most` bytes."""
        content = BytesIO()  # joining the pieces would take twice the memory
        content.writelines(self.decode_pieces(raw, most))
        return content.getvalue()

    def decode_pieces(self, raw: Raw, most: int) -> Iterator[bytes]:
        """Like `decoded`, but in pieces."""
        encoding = (self.headers.first("content-transfer-encoding") or "").lower().strip('"')
        if encoding.startswith("base64"):
            return decode_base64_pieces(iterate_pieces(raw, self.start, min(self.end, self.start + most * 2)))
        if encoding.startswith("quoted"):
            return map(a2b_qp, iterate_pieces(raw, self.start, min(self.end, self.start + most * 4)))
        return iterate_pieces(raw, self.start, min(self.end, self.start + most))


def parse_headers(
    raw: Raw, start: int = 0, end: int | None = None, most: int = _HEAD_MOST
) -> tuple[Headers, int]:
    """Parse the headers at the offset `start`, and return them with the offset of the body. Never raises."""
    end = len(raw) if end is None else end
    if raw[start : start + 5] == b"From ":  # an mbox's separator
        start = min(end, raw.find(b"\n", start, start + 1_000) + 1 or start)
    if (first := raw[start : start + 2]).startswith((b"\n", b"\r\n")):
        return Headers(()), min(end, start + first.index(b"\n") + 1)
    limit = min(end, start + most)
    ends = [
        (at, at + len(mark)) for mark in (b"\n\r\n", b"\n\n") if (at := raw.find(mark, start, limit)) >= 0
    ]
    stop, body = min(ends, default=(limit, limit))
    if not _FIELD.match(head := raw[start:stop]):
        return Headers(()), start
    fields: list[tuple[str, list[bytes]]] = []
    for line in head.split(b"\n", _LINES_MOST)[:_LINES_MOST]:
        line = line.removesuffix(b"\r")
        if line[:1] in (b" ", b"\t") and fields:
            fields[-1][1].append(line)
        elif found := _FIELD.match(line):
            fields.append((found[1].decode().lower(), [line[found.end() :]]))
    return Headers(tuple((name, b"".join(lines)[:_VALUE_MOST]) for name, lines in fields)), body


def content_type(headers: Headers) -> tuple[str, dict[str, str]]:
    """The lower-case media type and its parameters. Without a valid Content-Type, the type is text/plain."""
    text = (headers.first("content-type") or "")[:2_000]
    found = _KIND.match(text)
    if not found:
        return "text/plain", {}
    return found[1].lower(), content_parameters(text[found.end() :])


def content_parameters(text: str) -> dict[str, str]:
    """Parse the parameters of a Content-Type or Content-Disposition value into a dict with lower-case keys. A
    long parameter that was split into pieces (RFC 2231) is joined."""
    parameters: dict[str, str] = {}
    for name, piece, value in _PARAMETER.findall(text):
        name, is_quoted = name.lower(), value[:1] == '"'
        value = re.sub(r"\\(.)", r"\1", value[1:-1]) if is_quoted else value
        if piece.strip("0"):
            parameters[name] = parameters.get(name, "") + value
        else:
            parameters.setdefault(name, value)
    return parameters


def iterate_parts(raw: Raw, top: Headers, body: int) -> Iterator[Part]:
    """Yield the leaf parts of an email in order, visiting at most 1,000 parts. A multipart that is nested too
    deeply counts as a leaf. Never raises."""
    kind, parameters = content_type(top)
    ahead = [(0, Part(kind, parameters, top, body, len(raw)))]
    seen = 0
    while ahead and seen < _PARTS_MOST:
        depth, part = ahead.pop()
        seen += 1
        if not part.kind.startswith("multipart/") or depth >= _DEPTH_MOST:
            yield part
            continue
        ahead += [(depth + 1, child) for child in reversed(child_parts(raw, part, _PARTS_MOST - seen))]


def child_parts(raw: Raw, part: Part, most: int) -> list[Part]:
    """The direct children of a multipart, limited by `most`. Without a boundary, the multipart's whole body
    is returned as one plain-text part."""
    children = []
    for start, end in _find_part_ranges(raw, part, most):
        headers, inner = parse_headers(raw, start, end, _PART_HEAD_MOST)
        children.append(Part(*content_type(headers), headers, inner, end))
    return children or [Part("text/plain", {}, part.headers, part.start, part.end)]


def _find_part_ranges(raw: Raw, part: Part, most: int) -> list[tuple[int, int]]:
    """The start and end offsets of each child of a multipart. The list is empty if it has no boundary."""
    boundary = part.parameters.get("boundary", "").rstrip().encode("utf-8", "replace")
    if not boundary:
        return []
    line = b"--" + boundary
    ranges: list[tuple[int, int]] = []
    part_start, at = -1, part.start
    for _ in range(_HITS_MOST):
        at = raw.find(line, at, part.end)
        if at < 0 or len(ranges) > most:
            break
        after = at + len(line)
        rest = raw[after : after + 100].split(b"\n", 1)[0].strip()
        if (at == part.start or raw[at - 1 : at] == b"\n") and rest in (b"", b"--"):
            if part_start >= 0:
                ranges.append((part_start, max(part_start, at - (2 if raw[at - 2 : at - 1] == b"\r" else 1))))
            part_start = -1
            if rest == b"--":
                return ranges
            next_line = raw.find(b"\n", after, part.end)
            part_start = part.end if next_line < 0 else next_line + 1
        at = after
    if part_start >= 0 and len(ranges) <= most:
        ranges.append((part_start, part.end))  # the closing boundary is missing
    return ranges
