"""Singular and plural in the English of commands and errors. Translated texts use `Locale.count`."""

from __future__ import annotations


def plural(number: int, one: str, many: str = "") -> str:
    """Returns `one` if `number` is 1, and otherwise `many`, which defaults to `one` plus "s"."""
    return one if number == 1 else many or f"{one}s"


def counted(number: int, one: str, many: str = "") -> str:
    """A number with its noun, like "1 credit" and "1,200 credits"."""
    return f"{number:,} {plural(number, one, many)}"
