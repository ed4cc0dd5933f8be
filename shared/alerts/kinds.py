"""The kinds of alerts that a recipient can choose."""

from __future__ import annotations

from typing import get_args

from garant.choices import AlertKind

ALERT_KINDS: tuple[AlertKind, ...] = get_args(AlertKind)


def parse_kinds(text: str) -> tuple[AlertKind, ...]:
    """Parses a list of kinds such as "target,ticket", or the word "all" or "none". Raises ValueError."""
    words = text.lower().replace(",", " ").split()
    if words in (["all"], ["none"]):
        return ALERT_KINDS if words == ["all"] else ()
    if not words or not set(words) <= set(ALERT_KINDS):
        raise ValueError(
            f"write all, none, or some of these with commas between them: {', '.join(ALERT_KINDS)}"
        )
    return tuple(kind for kind in ALERT_KINDS if kind in words)
