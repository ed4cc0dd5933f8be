"""Cleans text that people have typed or pasted."""

from __future__ import annotations

import unicodedata

INVISIBLE = dict.fromkeys(map(ord, "\u00ad\u200b\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2060\ufeff"))
"""A table for `str.translate` that deletes invisible characters, such as soft hyphens and zero-width spaces.
People copy them by accident from web pages and emails."""


def clean_text(text: str) -> str:
    """Returns `text` without invisible characters and surrounding spaces, in Unicode normal form NFC."""
    return text.strip() if text.isascii() else unicodedata.normalize("NFC", text.translate(INVISIBLE)).strip()


def blank_unprintable(text: str) -> str:
    """Returns `text` with each line break or control character replaced by a space, so that untrusted text
    cannot forge a line of output."""
    return "".join(one if one.isprintable() else " " for one in text)
