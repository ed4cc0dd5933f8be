"""Reads a severity or a kind from a ticket's tags or fields."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from garant.events import TicketKind
from shared.user_input.words import fold_text

RANKED_KINDS: tuple[TicketKind, ...] = ("bug", "global", "account", "unclassified")
"""The ticket kinds, the best for the customer first. If a ticket has several kinds, the first one wins."""


def read_tags(tags: Iterable[str], name: str) -> list[str]:
    """The values of the tags `name:value`."""
    parts = (tag.partition(":") for tag in tags)
    return [value for prefix, colon, value in parts if colon and fold_text(prefix) == name]


def choose_value[Value: str](given: list[str], known: Sequence[Value]) -> tuple[Value | None, bool]:
    """Returns (choice, is_clear). The choice is the first `known` value that occurs in `given`, or None.
    `is_clear` is False if `given` has any value other than the choice."""
    words = set(map(fold_text, given))
    chosen = next((one for one in known if one in words), None)
    return chosen, words <= {chosen}
