"""Reads the placeholders of a translated text."""

from __future__ import annotations

from string import Formatter


def fields(text: str) -> set[str]:
    return {name for _, name, _, _ in Formatter().parse(text) if name}
