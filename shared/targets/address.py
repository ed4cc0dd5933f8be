"""Turns an address that somebody has typed, or pasted from a browser, into a host and a check."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import cast

from shared.targets.checks import HOST, MAX_PATH_LENGTH, ParsedCheck, parse_check
from shared.user_input.errors import UnreadableValue
from shared.user_input.urls import WebAddress, read_url, unwrap_url

_PARTS = re.compile(
    r"(?:(?P<scheme>[A-Za-z][A-Za-z0-9+.-]*)://)?(?P<user>[^/?#]*@)?"
    r"(?P<host>\[[^]]*]|[^/?#:]*)(?::(?P<port>[^/?#]*))?"
)


def read_target_address(text: str) -> WebAddress:
    """Reads a host, with or without scheme, port and path, or "tcp://host:port". Raises UnreadableValue,
    whose `kind` names the cause: "scheme", "user", "port", "tcp", or "url" for the host."""
    text = unwrap_url(text)
    if re.fullmatch(HOST, text) and text.count(":") != 1:  # a single colon separates a port
        return WebAddress(None, text, None, "")
    parts = cast("re.Match[str]", _PARTS.match(text))  # every part is optional
    scheme, port = (parts["scheme"] or "").lower(), parts["port"]
    if scheme not in ("", "http", "https", "tcp"):
        advice = "use http://, https:// or tcp://host:port, or give only the host and choose its checks"
        raise UnreadableValue("scheme", f"{scheme}://", f"is not supported; {advice}")
    if parts["user"]:  # it may have a password
        raise UnreadableValue("user", f"…@{parts['host']}", "has a user name; leave it out")
    if port is not None and not (re.fullmatch("[0-9]{1,5}", port) and 1 <= int(port) <= 65_535):
        raise UnreadableValue("port", text, "has no port from 1 to 65535; an IPv6 address goes in brackets")
    address = read_url(text[parts.start("host") :] if scheme == "tcp" else text)
    if scheme == "tcp":
        if not address.port or address.path not in ("", "/"):
            raise UnreadableValue("tcp", text, "needs a port and no path, like tcp://db.example.com:5432")
        address = address._replace(scheme="tcp", path="")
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
    if address.scheme == "tcp" or not (address.scheme or scheme or address.path):
        return ParsedCheck("tcp", address.port)
    scheme = address.scheme or ("http" if address.port == 80 else scheme or "https")
    path = address.path or path or "/"
    try:
        return parse_check(f"{scheme}:{address.port or ''}{path}")
    except ValueError:
        raise UnreadableValue(
            "path", path, f"is longer than {MAX_PATH_LENGTH:,} characters; probe a shorter URL"
        ) from None
