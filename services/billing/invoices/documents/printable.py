"""Makes any text printable in a PDF. PDF/A forbids characters that the font lacks, but user input such as a
ticket's subject may contain any character."""

from __future__ import annotations

import struct
import unicodedata
from collections.abc import Mapping
from functools import cache
from importlib.resources import files

MISSING = "□"
"""The placeholder that is printed for a character that the font lacks."""
PRINTED_AS = "PDFs print it as {printed!r}; if that is wrong, enter it in Latin letters"


def printable(text: str) -> str:
    """Returns the text on one line, without invisible characters, and with MISSING in place of each character
    that the font lacks."""
    if text.isascii() and text.isprintable():
        return text
    return "".join(map(_print, unicodedata.normalize("NFC", text)))


def transliterate(text: str) -> str:
    """Like `printable`, but spells characters that the font lacks in Latin letters, so that a name or an
    address stays readable."""
    if _characters().issuperset(text):
        return printable(text)
    from anyascii import anyascii  # few addresses need it

    # Vowel signs, as in Thai or Hindi, are marks that `printable` would drop.
    return printable("".join(one if _print(one) not in ("", MISSING) else anyascii(one) for one in text))


def find_transliterated(details: Mapping[str, str | None]) -> dict[str, str]:
    """Returns the fields of a customer's billing details that contain letters which the font lacks, each with
    the Latin spelling that PDFs print."""
    return {
        name: transliterate(text)
        for name, text in details.items()
        if text and name != "email" and MISSING in printable(text)
    }


def _print(character: str) -> str:
    category = unicodedata.category(character)
    if character.isspace():
        return "\u00a0" if character in "\u00a0\u202f" else " "
    if category in ("Cc", "Cf"):
        return ""
    if category != "Co" and character in _characters():
        return character
    return "" if category in ("Mn", "Me") else MISSING


@cache
def _characters() -> frozenset[str]:
    """Returns the characters that both the regular and the bold font have."""
    fonts = files("services.billing.invoices.documents").joinpath("fonts")
    regular, bold = (fonts.joinpath(f"LiberationSans-{one}.ttf").read_bytes() for one in ("Regular", "Bold"))
    return frozenset(_read_characters(regular) & _read_characters(bold))


def _read_characters(font: bytes) -> set[str]:
    """Returns the characters that a TrueType font covers. They are read from the font's "cmap" table, in the
    subtable for Unicode on Windows (format 4)."""

    def read(shape: str, at: int) -> tuple[int, ...]:
        return struct.unpack_from(f">{shape}", font, at)

    (cmap,) = read("I", font.index(b"cmap") + 8)
    subtables = (read("HHI", cmap + 4 + 8 * n) for n in range(read("H", cmap + 2)[0]))
    table = cmap + next(offset for platform, encoding, offset in subtables if (platform, encoding) == (3, 1))
    count = read("H", table + 6)[0] // 2
    ends, starts = read(f"{count}H", table + 14), read(f"{count}H", table + 16 + 2 * count)
    # The last range only marks the end.
    return {chr(one) for start, end in zip(starts[:-1], ends, strict=False) for one in range(start, end + 1)}
