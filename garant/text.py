"""Cleans text that people have typed or pasted."""

from __future__ import annotations

import unicodedata

INVISIBLE = dict.fromkeys(map(ord, "\u00ad\u200b\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2060\ufeff"))
"""What comes along when people copy from a web page or an email."""


def clean_text(text: str) -> str:
    """`text` without invisible characters and surrounding spaces, its accents joined to their letters."""
    return text.strip() if text.isascii() else unicodedata.normalize("NFC", text.translate(INVISIBLE)).strip()


def blank_unprintable(text: str) -> str:
    """`text` with a space for each line end or control character, which could forge a line of output."""
    return "".join(one if one.isprintable() else " " for one in text)
