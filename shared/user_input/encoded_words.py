"""Tolerantly decode the charsets and encoded words (RFC 2047) of emails, and check header values.

An encoded word is plain ASCII until it is decoded. A check for line breaks in a value must therefore also
look inside its encoded words, and inside the encoded words nested in those.
"""

from __future__ import annotations

import binascii
import codecs
import re
from collections.abc import Iterable, Iterator

import webencodings

CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029]")
"""The characters that no header may contain: control characters, and line and paragraph separators."""

WORD = re.compile(r"=\?([^?]{1,60})\?([bBqQ])\?((?:[^?]|\?(?!=)){0,2000})\?=")
_BETWEEN = re.compile(r"(\?=)[ \t\r\n]+(?==\?[^?]{1,60}\?[bBqQ]\?)")
_SUPERSETS = {"gbk": "gb18030", "big5": "cp950", "euc-jp": "euc_jis_2004", "iso-2022-jp": "iso2022_jp_ext"}
"""The codecs for charsets in which email programs send characters, such as €, that webencodings lacks."""
_NOT_AS_ON_THE_WEB = re.compile("ascii|ansi_x3|646|367|^us$|^unicode$|ucs|utf.?16|hkscs|2022-?(kr|cn)|hz")
"""Matches the charsets that browsers refuse or read differently. An email in "us-ascii" is often UTF-8."""
_CHARSET = re.compile("utf|iso|cp|koi|mac|gb|big5|shift|euc|hz|tis")
"""Matches the names of Python codecs that are real email charsets, unlike idna and rot13."""
_NESTED = 8
_NOT_BASE64 = re.sub(rb"[A-Za-z0-9+/]", b"", bytes(range(256)))


def decode_text(data: bytes, charset: str) -> str:
    """Decode `data`, replacing bytes that are invalid in `charset`. If the charset is unknown, try UTF-8 and
    then windows-1252. Never raises."""
    codec = find_codec(charset)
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


def find_codec(charset: str) -> str | None:
    name = re.sub(r"^windows-(\d+)$", r"cp\1", charset[:60].strip().lower().removeprefix("x-"))
    try:
        web = webencodings.lookup(name) or webencodings.lookup(codecs.lookup(name).name.replace("_", "-"))
        if web is None or _NOT_AS_ON_THE_WEB.search(name):
            codec = codecs.lookup(name).name
        else:
            codec = _SUPERSETS.get(web.name, web.codec_info.name)
    except LookupError, ValueError:
        return None
    return codec if _CHARSET.match(codec) else None


def decode_base64(data: bytes) -> bytes:
    """Decode base64, ignoring foreign characters and missing or wrong padding."""
    return b"".join(decode_base64_pieces([data]))


def decode_base64_pieces(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Like `decode_base64`, but piece by piece to save memory. Pieces may be cut anywhere."""
    rest = b""
    for piece in pieces:
        clean = rest + piece.translate(None, _NOT_BASE64)
        whole = len(clean) // 4 * 4
        yield binascii.a2b_base64(clean[:whole])
        rest = clean[whole:]
    if len(rest) > 1:
        yield binascii.a2b_base64(rest.ljust(4, b"="))


def decode_words(value: str) -> str:
    """Decode one level of encoded words in `value`, keeping any control characters. Never raises."""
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
    """Make `text` safe for any header: one line of at most `most` characters, with no control characters even
    after its encoded words are decoded."""
    text = text[: most * 4].encode("utf-8", "replace").decode()
    text = " ".join(CONTROL.sub(" ", text).split())[:most].strip()
    if "=?" in text and contains_control(text):
        text = text.replace("=?", "= ?")[:most].strip()
    return text
