"""Finds and changes objects in a PDF that Typst wrote.

The module supports only the structure that Typst writes: uncompressed objects, and a single cross-reference
table. A general PDF library would not fit in billing's memory beside Typst.
"""

from __future__ import annotations

import re
import zlib

UNKNOWN_STRUCTURE = "Typst wrote a PDF of an unknown structure; install the version in uv.lock"
_END = re.compile(rb"trailer\s*<<.*>>\s*startxref\s+(?P<table>\d+)\s+%%EOF\s*", re.DOTALL)
_ENTRY = re.compile(rb"(\d{10}) 00000 n")
_COMPRESSED = re.compile(
    rb"\d+ 0 obj\s*<</Length (?P<length>\d+)(?!.*/Subtype/Image)"
    rb"(?P<before>.*)/Filter/FlateDecode(?P<after>.*>>\s*stream\n)"
)
_MOST_UNCOMPRESSED_BYTES = 300_000


def uncompress_streams(pdf: bytes) -> bytes:
    """Returns the PDF with its pages, fonts and attachments uncompressed, or unchanged if the result would be
    too large.

    The support service stores each email as a delta against an earlier email, which saves no space if the
    streams are compressed. Raises ValueError if the file has an unexpected structure.
    """
    if len(pdf) > _MOST_UNCOMPRESSED_BYTES:
        return pdf
    plain = pdf
    for head in reversed(find_objects(pdf, _COMPRESSED)):  # from the end, so that the others stay in place
        end = head.end() + int(head["length"])
        content = zlib.decompress(pdf[head.end() : end])
        stream = b"%d%b%b%b" % (len(content), head["before"], head["after"], content)
        plain = replace_bytes(plain, head.start("length"), end, stream)
        if len(plain) > _MOST_UNCOMPRESSED_BYTES:
            return pdf
    return plain


def find_objects(pdf: bytes, beginning: re.Pattern[bytes]) -> list[re.Match[bytes]]:
    """Returns a match for each PDF object that starts with the pattern `beginning`, in the file's order.

    Only the offsets in the cross-reference table are tried, because text such as a customer's name could
    imitate the start of an object. Raises ValueError if the file has an unexpected structure.
    """
    end = _read_end(pdf)
    offsets = sorted(map(int, _ENTRY.findall(pdf, int(end["table"]), end.start())))
    return [found for offset in offsets if (found := beginning.match(pdf, offset))]


def replace_bytes(pdf: bytes, start: int, stop: int, new: bytes) -> bytes:
    """Replaces the bytes from `start` to `stop` inside a PDF object, and corrects the offsets of the later
    objects in the cross-reference table."""
    end, longer = _read_end(pdf), len(new) - (stop - start)
    table = int(end["table"])

    def move(entry: re.Match[bytes]) -> bytes:
        return entry[0] if int(entry[1]) < stop else b"%010d 00000 n" % (int(entry[1]) + longer)

    entries = _ENTRY.sub(move, pdf[table : end.start("table")])
    return b"%b%b%b%b%d\n%%%%EOF" % (pdf[:start], new, pdf[stop:table], entries, table + longer)


def _read_end(pdf: bytes) -> re.Match[bytes]:
    if end := _END.fullmatch(pdf, pdf.rfind(b"\ntrailer") + 1):
        return end
    raise ValueError(UNKNOWN_STRUCTURE)
