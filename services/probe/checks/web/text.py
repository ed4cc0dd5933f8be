"""Searches a response body for a text, both in its source and as a person would read it on the page."""

from __future__ import annotations

import codecs
import html
import json
import re
import unicodedata
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property

import webencodings

_CHARSET = re.compile(r"""charset\s*=[\s"']*([\w.:-]{1,40})""", re.IGNORECASE | re.ASCII)
_DECLARATION = re.compile(
    r"""<(?:meta|\?xml)\s[^<>]{0,200}?(?:charset|encoding)\s*=\s*["']?([\w.:-]{1,40})""",
    re.IGNORECASE | re.ASCII,
)
_DECLARED_WITHIN = 8_192
_WITHOUT_LABEL = re.compile("cp(874|932|949)|big5hkscs|iso2022_jp|iso8859-16|mac-roman|utf-16-.e")
"""Matches the codecs of the web whose names in Python are not among the web's labels."""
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
    encoding = _find_encoding(_CHARSET.search(content_type))
    if encoding is None and "json" not in content_type.lower():
        encoding = _find_encoding(_DECLARATION.search(data[:_DECLARED_WITHIN].decode("latin-1")))
        if encoding and encoding.name.startswith("utf-16"):  # impossible: it was declared in ASCII
            encoding = webencodings.UTF8
    if encoding is None:
        try:
            codecs.getincrementaldecoder("utf-8")().decode(data)  # the last character may be cut off
        except UnicodeDecodeError:
            encoding = webencodings.lookup("windows-1252")
    return str(webencodings.decode(data, encoding or "utf-8")[0])


def _find_encoding(label: re.Match[str] | None) -> webencodings.Encoding | None:
    if label is None:
        return None
    encoding = webencodings.lookup(label[1])
    if encoding is None:  # servers also send names such as MS949, and browsers then recognise the text
        with suppress(LookupError):
            codec = codecs.lookup(label[1])
            if _WITHOUT_LABEL.fullmatch(codec.name):
                return webencodings.Encoding(codec.name, codec)
            encoding = webencodings.lookup(codec.name.replace("_", "-"))
    if encoding is None or encoding.name in ("replacement", "x-user-defined"):
        return None
    return webencodings.lookup("gb18030") if encoding.name == "gbk" else encoding  # as browsers decode it
