"""Searches a response body for a text, both in its source and as a person would read it on the page."""

from __future__ import annotations

import codecs
import html
import json
import re
import unicodedata
from collections.abc import Iterator
from functools import cached_property

_MARKS = ((codecs.BOM_UTF8, "utf-8-sig"), (codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16"))
_CHARSET = re.compile(r"""charset\s*=[\s"']*([\w.:-]{1,40})""", re.IGNORECASE | re.ASCII)
_DECLARATION = re.compile(
    r"""<(?:meta|\?xml)\s[^<>]{0,200}?(?:charset|encoding)\s*=\s*["']?([\w.:-]{1,40})""",
    re.IGNORECASE | re.ASCII,
)
_DECLARED_WITHIN = 8_192
# Browsers read these labels as a larger character set (the WHATWG's Encoding Standard).
_SUPERSETS = {
    "ascii": "cp1252",
    "iso8859-1": "cp1252",
    "iso8859-9": "cp1254",
    "tis-620": "cp874",
    "gb2312": "gb18030",
    "gbk": "gb18030",
    "big5": "big5hkscs",
    "shift_jis": "cp932",
    "euc_kr": "cp949",
    "utf-16": "utf-16-le",
}
_LABELS = {"windows-874": "cp874", "windows-31j": "cp932", "x-sjis": "cp932", "iso-8859-8-i": "iso8859-8"}
_WEB_CODECS = re.compile(
    r"utf-8|utf-16-.e|iso8859-\d+|cp(125\d|866|874|932|949)|koi8-.|mac-roman|gb18030|big5hkscs|euc_jp|iso2022_jp"
)
_BLOCK = re.compile(r"</?(?:br|p|div|li|d[dt]|t[dhr]|h[1-6]|title|section)\b[^<>]*>", re.IGNORECASE)
_TAG = re.compile(r"<[a-zA-Z/!][^<>]*>")
_ENDLESS_NUMBER = re.compile(r"&#[0-9]{100,}")
_JSON_ESCAPES = re.compile(r'(?:\\u[0-9a-fA-F]{4}|\\["\\/nrt])+')
_INVISIBLE = re.compile("[\u00ad\u200b\u2060]")
# Normalising a run of accents takes quadratic time, so text is split, but never before a common accent.
_PIECE = re.compile(r".{1,100}[^\0-\x7f]{0,30}[\u0300-\u036f\u3099\u309a]{0,3}", re.DOTALL)


class BodyText:
    """A decoded body to search with `in`. Case matters, but the kind and amount of white space does not."""

    def __init__(self, data: bytes, content_type: str) -> None:
        self._content_type = content_type.lower()
        self._source = _decode(data, content_type)

    def __contains__(self, text: str) -> bool:
        if text in self._source:
            return True
        text = _normalize(text)
        return bool(text) and any(text in form for form in self._forms)

    @cached_property
    def _forms(self) -> list[str]:
        return [_normalize(form) for form in self._readings()]

    def _readings(self) -> Iterator[str]:
        source = self._source
        yield source
        if "json" in self._content_type:
            yield _JSON_ESCAPES.sub(lambda escapes: json.loads(f'"{escapes[0]}"'), source)
        elif not self._content_type or "html" in self._content_type or "xml" in self._content_type:
            # Python refuses to convert a number of thousands of digits.
            yield html.unescape(_ENDLESS_NUMBER.sub("\ufffd", _TAG.sub("", _BLOCK.sub(" ", source))))


def _normalize(text: str) -> str:
    pieces = _PIECE.findall(_INVISIBLE.sub("", text))
    return " ".join("".join(unicodedata.normalize("NFC", piece) for piece in pieces).split())


def _decode(data: bytes, content_type: str) -> str:
    """Decodes a body by its byte order mark, else the Content-Type's charset, else its own declaration."""
    codec = next((codec for mark, codec in _MARKS if data.startswith(mark)), None)
    codec = codec or _find_codec(_CHARSET.search(content_type))
    if codec is None and "json" not in content_type.lower():
        codec = _find_codec(_DECLARATION.search(data[:_DECLARED_WITHIN].decode("latin-1")))
        if codec and codec.startswith("utf-16"):  # impossible: the declaration was readable as ASCII
            codec = "utf-8"
    if codec is not None:
        return data.decode(codec, errors="replace")
    try:
        return codecs.getincrementaldecoder("utf-8")().decode(data)  # the last character may be cut off
    except UnicodeDecodeError:
        return data.decode("cp1252", errors="replace")


def _find_codec(label: re.Match[str] | None) -> str | None:
    if label is None:
        return None
    try:
        name = codecs.lookup(_LABELS.get(label[1].lower(), label[1])).name
    except LookupError:
        return None
    name = _SUPERSETS.get(name, name)
    return name if _WEB_CODECS.fullmatch(name) else None
