"""What to probe for an address that somebody has typed, or pasted from a browser."""

from __future__ import annotations

import re

from shared.probe_checks import HOST, ParsedCheck, parse_check
from shared.user_input.errors import UnreadableValue
from shared.user_input.urls import WebAddress, read_url


def read_target_address(text: str) -> WebAddress:
    """Reads a host, with or without scheme, port and path. Raises UnreadableValue."""
    if re.fullmatch(HOST, text) and text.count(":") != 1:  # one colon is that of a port
        return WebAddress(None, text, None, "")
    address = read_url(text)
    if not re.fullmatch(HOST, address.host):
        raise UnreadableValue("url", text, "is not a host; begin it with a letter or a digit")
    return address


def check_of_address(address: WebAddress, scheme: str = "", path: str = "") -> ParsedCheck | None:
    """The check that probes exactly this address; None for a bare host. `scheme` and `path` count where it
    has none of its own; a port with neither is checked by TCP. Raises UnreadableValue."""
    if not (address.scheme or address.port or address.path):
        return None
    if not (address.scheme or scheme or address.path):
        return ParsedCheck("tcp", address.port)
    scheme = address.scheme or ("http" if address.port == 80 else scheme or "https")
    path = address.path or path or "/"
    try:
        return parse_check(f"{scheme}:{address.port or ''}{path}")
    except ValueError:
        raise UnreadableValue("path", path, "is longer than 150 characters; probe a shorter URL") from None
