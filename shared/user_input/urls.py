"""Hosts and URLs as people type them, or paste them from a browser."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Literal, NamedTuple
from urllib.parse import quote

from garant.text import clean_text
from shared.security.ip_addresses import format_ipv6
from shared.user_input.errors import UnreadableValue

_URL = re.compile(
    r"(?:(?P<scheme>[A-Za-z][A-Za-z0-9+.-]*)://)?(?P<authority>[^/?#]*)(?P<path>[^#]*)(?:#.*)?", re.DOTALL
)
_AUTHORITY = re.compile(r"(?:\[(?P<address>[^\]]+)\]|(?P<host>[^:]+))(?::(?P<port>[0-9]{1,5}))?")
_HOST = re.compile(r"(?=.{1,253}$)[a-z0-9_][a-z0-9_-]{0,62}(\.[a-z0-9_][a-z0-9_-]{0,62})*\.?")
_KEPT = "%/?:@!$&'()*+,;=[]|"
"""The characters in a path that are not percent-encoded, because browsers also send them unchanged."""


class WebAddress(NamedTuple):
    """A parsed host or URL. `scheme` and `port` are None, and `path` is empty, if they were not typed. `path`
    includes the query string, and is percent-encoded."""

    scheme: Literal["http", "https", "tcp"] | None
    host: str
    port: int | None
    path: str


def read_url(text: str) -> WebAddress:
    """Reads "shop.example", "[::1]:8080" or "https://müller.example/my page?x=1". Raises UnreadableValue."""
    typed = unwrap_url(text)
    with suppress(ValueError):
        return WebAddress(None, format_ipv6(typed), None, "")
    url = _URL.fullmatch(typed)
    if url is None or (url["scheme"] or "http").lower() not in ("http", "https"):
        raise UnreadableValue("url", text, "is not a web address; begin it with http:// or https://")
    if "@" in url["authority"]:
        shown = typed.replace(url["authority"].rpartition("@")[0], "…", 1)  # it may be a password
        raise UnreadableValue("url", shown, "has a user name; leave it out")
    authority = _AUTHORITY.fullmatch(url["authority"])
    host = authority and _read_host(authority)
    port = int(authority["port"]) if authority and authority["port"] else None
    if not host or not (port is None or 1 <= port <= 65_535) or re.search("[\0-\x1f\ud800-\udfff]", typed):
        raise UnreadableValue(
            "url", text, "is not a host or URL; write it like shop.example.com or https://shop.example.com/up"
        )
    path = quote(url["path"], safe=_KEPT)
    scheme = url["scheme"] and url["scheme"].lower()
    return WebAddress(scheme, host, port, f"/{path}" if path.startswith("?") else path)  # type: ignore[arg-type]


def unwrap_url(text: str) -> str:
    """Removes the invisible characters, and the surrounding quotes or angle brackets, of a pasted URL."""
    typed = clean_text(text)
    return typed[1:-1] if typed[:1] + typed[-1:] in ("<>", '""') else typed


def encode_path(path: str) -> str:
    """Percent-encodes the spaces and non-ASCII characters in `path`, as a browser does."""
    return re.sub("[^!-~]+", lambda found: quote(found[0]), path)


def _read_host(authority: re.Match[str]) -> str | None:
    try:
        if authority["address"]:
            return format_ipv6(authority["address"])
        host = authority["host"].lower()
        if not host.isascii():
            import idna  # Python's codec is IDNA 2003, which turns straße into strasse

            # Label by label, since IDNA 2008 forbids what browsers allow: underscores and symbols.
            labels = idna.uts46_remap(authority["host"], std3_rules=False).split(".")
            host = ".".join(
                one if one.isascii() else f"xn--{one.encode('punycode').decode()}" for one in labels
            )
    except ValueError:
        return None
    return host if _HOST.fullmatch(host) else None
