"""Email addresses as people type them, or copy them from a mail program."""

from __future__ import annotations

import re
from typing import NamedTuple

from garant.email_address import InvalidAddress, normalize_address
from garant.text import clean_text
from shared.user_input.errors import UnreadableValue

_LONGEST = 20_000
_SEPARATORS = " \t\r\n,;"
_ENTRY = re.compile(
    r'(?:"(?P<quoted>(?:[^"\\]|\\.)*)"\s*|(?P<name>[^<>@;\n"]*+)|(?P<repeated>[^<>\s,;"]++) ?)'
    r"<(?P<inner>[^<>]*)>"
    r"|(?P<bare>[^<>()\s,;]++)(?: ?\((?P<comment>[^()@]*)\))?"
)


class NamedAddress(NamedTuple):
    """An email address with its display name, which is empty if none was typed."""

    name: str
    address: str


def read_addresses(text: str) -> list[NamedAddress]:
    """Reads a list like `Müller, Eva <eva@mueller.example>; info@mueller.example`, dropping duplicates. An
    empty text gives an empty list. Raises UnreadableValue if the text contains anything but addresses."""
    rest = clean_text(text).strip(_SEPARATORS)
    if len(rest) > _LONGEST:
        raise UnreadableValue("address", text, f"is longer than {_LONGEST} characters; list fewer addresses")
    found: dict[str, NamedAddress] = {}
    while rest:
        entry = _ENTRY.match(rest)
        if entry is None:
            raise _unreadable(rest)
        typed = (entry["bare"] or entry["inner"]).strip()
        address = _read_address(typed)
        if entry["repeated"] and _read_address(entry["repeated"]).lower() != address.lower():
            rest, address = rest[entry.end("repeated") :], _read_address(entry["repeated"])
        else:
            rest = rest[entry.end() :]
        name = re.sub(r"\\(.)", r"\1", entry["quoted"] or "") or entry["name"] or entry["comment"] or ""
        found.setdefault(address.lower(), NamedAddress(" ".join(name.split()), address))
        rest = rest.lstrip().lstrip(_SEPARATORS)
    return list(found.values())


def _read_address(typed: str) -> str:
    bare = typed[1:-1] if typed[:1] + typed[-1:] in ("''", '""') else typed
    try:
        return normalize_address(re.sub("(?i)^mailto:", "", bare))
    except InvalidAddress:
        raise _unreadable(typed) from None


def _unreadable(typed: str) -> UnreadableValue:
    advice = "write it like eva@example.com or Eva Muster <eva@example.com>"
    return UnreadableValue("address", typed, f"is not an email address; {advice}")
