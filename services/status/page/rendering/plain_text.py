"""Makes user-written names and texts safe to display. Templates escape markup, and this module handles the
characters that remain dangerous after escaping."""

from __future__ import annotations

import re

_FORBIDDEN = re.compile(
    "[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]"
    "|[" + "".join(chr(plane << 16 | last) for plane in range(1, 17) for last in (0xFFFE, 0xFFFF)) + "]"
)
_DIRECTION_MARKS = re.compile("[\u202a-\u202e\u2066-\u2069]")

LINE_LENGTH = 120
"""The most characters of a name that a list shows. The item's own page shows the full name."""


def clean(text: str) -> str:
    """Replaces each character that XML 1.0 or HTML forbids with U+FFFD."""
    return _FORBIDDEN.sub("\ufffd", text)


def displayable(text: str) -> str:
    """Cleans the text like `clean`, and removes the Unicode marks that change the direction of text."""
    return _DIRECTION_MARKS.sub("", clean(text))


def one_line(text: str, most: int = LINE_LENGTH) -> str:
    """Sanitises the text, and returns it as one line of at most `most` characters."""
    return clip(" ".join(displayable(text).split()), most)


def clip(text: str, most: int) -> str:
    """Shortens `text` to `most` characters, ending it with an ellipsis if anything was cut."""
    return text if len(text) <= most else text[: most - 1].rstrip() + "…"


def paragraphs(text: str) -> list[str]:
    """Sanitises plain text and splits it at blank lines. Line breaks within a paragraph are kept."""
    parts = re.split(r"\n[ \t]*\n", displayable(text).replace("\r\n", "\n").replace("\r", "\n"))
    return [part.strip("\n") for part in parts if part.strip()]
