"""Decode the text of emails: charsets and encoded words (RFC 2047), tolerantly; check what a header may
contain.

An encoded word is ASCII until somebody decodes it. Whoever checks a value for line ends must therefore also
check what its encoded words contain, and the encoded words in those.
"""

from __future__ import annotations

import binascii
import codecs
import re
from collections.abc import Iterable
from io import BytesIO

CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029]")
"""What no header may contain: control characters, and the separators of lines and paragraphs."""

WORD = re.compile(r"=\?([^?]{1,60})\?([bBqQ])\?((?:[^?]|\?(?!=)){0,2000})\?=")
_BETWEEN = re.compile(r"(\?=)[ \t\r\n]+(?==\?[^?]{1,60}\?[bBqQ]\?)")
_CODECS = {
    "iso8859-1": "cp1252",
    "iso8859-9": "cp1254",
    "iso8859-11": "cp874",
    "tis-620": "cp874",
    "gb2312": "gb18030",
    "gbk": "gb18030",
    "big5": "cp950",
    "shift_jis": "cp932",
    "euc_jp": "euc_jis_2004",
    "iso2022_jp": "iso2022_jp_ext",
    "euc_kr": "cp949",
}
"""The charsets under whose name email programs send a larger one, and the codecs that read that one."""
_CHARSET = re.compile("utf|iso|cp|koi|mac|gb|big5|shift|euc|hz|tis")
"""How the names of Python's codecs begin that are charsets of emails, unlike idna and rot13."""
_NESTED = 8
_NOT_BASE64 = re.sub(rb"[A-Za-z0-9+/]", b"", bytes(range(256)))


def decode_text(data: bytes, charset: str) -> str:
    """Decode `data`, replacing what the charset does not have. Without a known charset it is read as UTF-8 if
    it is valid, else as windows-1252. Never raises."""
    codec = _find_codec(charset)
    if codec is None:
        try:
            return data.decode()
        except UnicodeDecodeError:
            codec = "cp1252"
    try:
        text = data.decode(codec, "replace")
    except ValueError:  # some codecs raise at what "replace" does not cover
        text = data.decode("utf-8", "replace")
    return text.encode("utf-8", "replace").decode()


def _find_codec(charset: str) -> str | None:
    name = re.sub("^(x-)?(windows-)?", lambda found: "cp" if found[2] else "", charset[:60].strip().lower())
    try:
        codec = codecs.lookup(name.removesuffix("-i")).name  # iso-8859-8-i is Hebrew in its usual order
    except (LookupError, ValueError):
        return None
    return _CODECS.get(codec, codec) if _CHARSET.match(codec) else None


def decode_base64(data: bytes) -> bytes:
    """Decode base64 with anything between its characters, and with any ending."""
    return decode_base64_pieces([data])


def decode_base64_pieces(pieces: Iterable[bytes]) -> bytes:
    """Like `decode_base64`, with only one piece in memory at a time. They may be cut anywhere."""
    decoded, rest = BytesIO(), b""
    for piece in pieces:
        clean = rest + piece.translate(None, _NOT_BASE64)
        whole = len(clean) // 4 * 4
        decoded.write(binascii.a2b_base64(clean[:whole]))
        rest = clean[whole:]
    if len(rest) > 1:
        decoded.write(binascii.a2b_base64(rest.ljust(4, b"=")))
    return decoded.getvalue()


def decode_words(value: str) -> str:
    """Decode the encoded words in `value`, once; control characters in them stay. Never raises."""
    value = _BETWEEN.sub(r"\1", value)
    out: list[str] = []
    previous: tuple[str, bytes] | None = None
    at = 0
    for word in WORD.finditer(value):
        charset = word[1].partition("*")[0].lower()
        data = _bytes_of(word[2], word[3])
        if previous and previous[0] == charset and word.start() == at:
            data = previous[1] + data  # a character may be split between two words
        elif previous:
            out.append(decode_text(previous[1], previous[0]))
        out.append(value[at : word.start()])
        previous, at = (charset, data), word.end()
    if previous:
        out.append(decode_text(previous[1], previous[0]))
    out.append(value[at:])
    return "".join(out)


def _bytes_of(encoding: str, text: str) -> bytes:
    data = text.encode("utf-8", "replace")
    if encoding in "bB":
        return decode_base64(data)
    return binascii.a2b_qp(data.replace(b"_", b" ").replace(b"\n", b"=0A"), header=False)


def contains_control(value: str) -> bool:
    """Whether `value` contains a control character, as it is or in encoded words at any depth."""
    for _ in range(_NESTED):
        if CONTROL.search(value):
            return True
        further = decode_words(value)
        if further == value:
            return False
        value = further
    return True


def sanitize_header(text: str, most: int = 300) -> str:
    """Make `text` safe for any header: one line of at most `most` characters without control characters, also
    when it is decoded."""
    text = text[: most * 4].encode("utf-8", "replace").decode()
    text = " ".join(CONTROL.sub(" ", text).split())[:most].strip()
    if "=?" in text and contains_control(text):
        text = text.replace("=?", "= ?")[:most].strip()
    return text


def encode_words(text: str) -> list[str]:
    """Encode `text` as words of at most 64 characters each, in UTF-8 and base64."""
    out, chunk = [], b""
    for character in text:
        piece = character.encode("utf-8", "replace")
        if len(chunk) + len(piece) > 39:
            out.append(chunk)
            chunk = b""
        chunk += piece
    return [f"=?utf-8?b?{binascii.b2a_base64(part, newline=False).decode()}?=" for part in [*out, chunk]]
