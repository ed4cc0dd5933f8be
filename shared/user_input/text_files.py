"""The text in a file, in whichever encoding an editor or a spreadsheet program has saved it."""

from __future__ import annotations

import re
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE, BOM_UTF32_BE, BOM_UTF32_LE

BOM = "\ufeff"

_BOMS = {
    BOM_UTF32_LE: "utf-32-le",  # first, as it begins with the UTF-16 mark
    BOM_UTF32_BE: "utf-32-be",
    BOM_UTF8: "utf-8",
    BOM_UTF16_LE: "utf-16-le",
    BOM_UTF16_BE: "utf-16-be",
}
_SAMPLE_BYTES = 2_000
_ACCENTED = re.compile(rb"[A-Za-z]?[\x80-\xff]+[A-Za-z]?")
_LIKE_UTF8 = re.compile(rb"[\xc2-\xc5\xe2][\x80-\xbf]")
_LIKELY = re.compile(
    r"[äöüéèàâêîôûçëïìòùßáíóúñãõåøæœ£°«»\u00a0’]|(?<![a-z])(?!(?<=[A-Z]).[a-z])[ÄÖÜÉÈÀÇÅØ]"
    r"|(?<![A-Za-z])[–—“„‘§•·]|(?<=[aeiou])š"
    r"|[”®™…²](?![A-Za-z])|€(?![a-z])|(?<=[A-Z])[ÂÊÎÔÛËÏÌÒÙÁÍÓÚÑŒ](?![a-z])|(?<![A-Za-z])[ÎŒŠ](?=[a-z])"
)
"""Matches the non-ASCII characters that are common in Western European text, in their usual positions."""
_OTHER_SCRIPT = re.compile(r"[^\0-\x7f]{4}|[a-z][³¹¿¯¥][a-z]|[\udc80-\udcff]")
"""Matches the garbage that results when Cyrillic, Chinese or Polish is decoded as Western European."""


class TextUnreadable(ValueError):
    """The file is not readable text. Print the file's name before the message, which includes advice."""


def find_encoding(data: bytes) -> str:
    """Guesses a file's encoding. The returned codec does not strip a byte order mark: it decodes as `BOM`."""
    if marked := next((name for bom, name in _BOMS.items() if data.startswith(bom)), None):
        return marked
    head = data[:_SAMPLE_BYTES]
    for name, zeros in (("utf-16-le", head[1::2]), ("utf-16-be", head[::2])):
        if zeros.count(0) * 2 > len(zeros):
            return name
    return "utf-8" if _is_utf8(data) else _find_old_encoding(data)


def decode_text(data: bytes) -> str:
    """Decodes a file and drops its byte order mark. Raises TextUnreadable rather than garble a name."""
    encoding = find_encoding(data)
    if encoding.startswith("utf"):
        try:
            return data.decode(encoding).removeprefix(BOM)
        except UnicodeDecodeError:
            if encoding != "utf-8":
                raise TextUnreadable("is cut off or damaged; save it again") from None
    # Lines from two programs may have been joined in one file.
    data = data.removeprefix(BOM_UTF8)
    pieces = data.splitlines(keepends=True) if _LIKE_UTF8.search(data) else [data]
    encoding = _find_old_encoding(b"".join(piece for piece in pieces if not _is_utf8(piece)))
    texts: list[str] = []
    for piece in pieces:
        is_utf8 = piece.isascii() or (_LIKE_UTF8.search(piece) and _is_utf8(piece))
        text = piece.decode("utf-8" if is_utf8 else encoding, "surrogateescape")
        if not is_utf8 and (other := _OTHER_SCRIPT.search(text)):
            number = len(texts) + len(piece[: other.end()].splitlines())
            raise TextUnreadable(f"has an unknown encoding on line {number}; save it as UTF-8")
        texts.append(text)
    return "".join(texts)


def _is_utf8(data: bytes) -> bool:
    try:
        data.decode()
    except UnicodeDecodeError:
        return False
    return True


def _find_old_encoding(data: bytes) -> str:
    """Guesses the legacy encoding of Excel's "CSV", "CSV (Macintosh)" or "CSV (MS-DOS)". The encoding that
    gives the most plausible letters wins. In a tie, Mac line endings select the Mac encoding."""
    sample = b" ".join(found[0] for found, _ in zip(_ACCENTED.finditer(data), range(1_000), strict=False))
    is_mac = b"\r" in data and b"\n" not in data
    candidates = ("mac_roman", "cp1252", "cp850") if is_mac else ("cp1252", "mac_roman", "cp850")
    return max(candidates, key=lambda name: len(_LIKELY.findall(sample.decode(name, "replace"))))
