"""Turns an address that somebody has typed, or pasted from a browser, into a host and a check."""

from __future__ import annotations

import re
from contextlib import suppress

from shared.targets.checks import HOST, MAX_PATH_LENGTH, ParsedCheck, parse_check
from shared.user_input.errors import UnreadableValue
from shared.user_input.urls import WebAddress, read_url


def read_target_address(text: str) -> WebAddress:
    """Reads a host, with or without scheme, port and path. Raises UnreadableValue."""
    if re.fullmatch(HOST, text) and text.count(":") != 1:  # a single colon separates a port
        return WebAddress(None, text, None, "")
    address = read_url(text)
    if not re.fullmatch(HOST, address.host):
        raise UnreadableValue("url", text, "is not a host; begin it with a letter or a digit")
    return address


def read_host(text: str) -> str:
    """Reads a host without scheme, port or path. An internationalised name becomes Punycode, and an IPv6
    address loses its brackets. Any other host stays as written, to match Prometheus's labels. Raises
    ValueError."""
    if re.fullmatch(HOST, text):
        return text
    with suppress(UnreadableValue):
        address = read_target_address(text)
        if address == WebAddress(None, address.host, None, "") and "#" not in text:
            return address.host
    shown = "this" if "@" in text else repr(text[:60])  # it may have a password
    raise ValueError(f"{shown} is not allowed; use a host name or an address, without scheme, port or path")


def check_of_address(address: WebAddress, scheme: str = "", path: str = "") -> ParsedCheck | None:
    """Returns the check that probes exactly this address, or None for a bare host. `scheme` and `path` fill
    in what the address lacks. A plain host:port gets a TCP check unless `scheme` is given. Raises
    UnreadableValue."""
    if not (address.scheme or address.port or address.path):
        return None
    if not (address.scheme or scheme or address.path):
        return ParsedCheck("tcp", address.port)
    scheme = address.scheme or ("http" if address.port == 80 else scheme or "https")
    path = address.path or path or "/"
    try:
        return parse_check(f"{scheme}:{address.port or ''}{path}")
    except ValueError:
        raise UnreadableValue(
            "path", path, f"is longer than {MAX_PATH_LENGTH:,} characters; probe a shorter URL"
        ) from None
