"""The vendor's colour, and shades of it that can be read on a background."""

from __future__ import annotations

import re

from shared.user_input.errors import UnreadableValue

MIN_CONTRAST = 4.5
"""The minimum contrast ratio for text under WCAG 2 level AA."""


def read_colour(text: str) -> str:
    """Returns #00aa55 for "00AA55" or "#0a5". Raises UnreadableValue."""
    if not (found := re.fullmatch(r"#?([0-9a-f]{6})|#([0-9a-f]{3})", text.lower())):
        raise UnreadableValue("colour", text, "is not a colour; write six hexadecimal digits, like #0b5fa5")
    return "#" + (found[1] or "".join(2 * digit for digit in found[2]))


def readable_shade(colour: str, background: str = "#ffffff") -> str:
    """The colour, mixed with as little black or white as it needs for MIN_CONTRAST with the background."""
    own, behind = bytes.fromhex(colour[1:]), bytes.fromhex(background[1:])
    end = max(0, 255, key=lambda grey: _contrast(bytes([grey] * 3), behind))
    shades = (bytes(one + (end - one) * percent // 100 for one in own) for percent in range(101))
    return "#" + next(shade for shade in shades if _contrast(shade, behind) >= MIN_CONTRAST).hex()


def _contrast(first: bytes, second: bytes) -> float:
    darker, lighter = sorted((_luminance(first), _luminance(second)))
    return (lighter + 0.05) / (darker + 0.05)


def _luminance(rgb: bytes) -> float:
    red, green, blue = (
        one / 255 / 12.92 if one <= 10 else ((one / 255 + 0.055) / 1.055) ** 2.4 for one in rgb
    )
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue
