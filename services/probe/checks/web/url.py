"""The URL of a request, and the resolving of URLs found in Location headers and certificates."""

from __future__ import annotations

import re
from typing import NamedTuple
from urllib.parse import quote, unquote, urlsplit

from services.probe.checks.host_names import ascii_host

_USUAL_PORTS = {"http": 80, "https": 443}
_SCHEME = re.compile(r"([a-zA-Z][a-zA-Z0-9+.-]*):")
_MAX_AUTHORITY = 1_024
"""The length limit for host and port, since parsing an internationalised name takes quadratic time. No valid
host and port are this long."""
_UNESCAPED = "!$%&'()*+,/:;=?@[]^|\\"


class Url(NamedTuple):
    """An HTTP(S) URL. `host` is lower-case, without brackets. `target` is the path and query, in ASCII."""

    scheme: str
    host: str
    port: int
    target: str

    def __repr__(self) -> str:
        """Returns the URL without its query, which may contain a token."""
        return f"{self.scheme}://{self.authority}{self.path}"

    @property
    def path(self) -> str:
        """The target without its query."""
        return self.target.partition("?")[0]

    @property
    def authority(self) -> str:
        """The value of the Host header."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == _USUAL_PORTS[self.scheme] else f"{host}:{self.port}"


def join_url(base: Url, reference: str) -> Url | None:
    """Resolves `reference` (bytes read as Latin-1) against `base`, as a browser does.

    Returns None if the result is neither http nor https. Raises ValueError if it is not a valid URL.
    """
    path, mark, query = re.sub(r"[\t\r\n]", "", reference).strip(" ").partition("#")[0].partition("?")
    path = path.replace("\\", "/")
    scheme, host, port = base[:3]
    if named := _SCHEME.match(path):
        scheme, path = named[1].lower(), path[named.end() :]
        if scheme not in _USUAL_PORTS:
            return None
    if scheme != base.scheme or path.startswith("//"):
        authority, _, path = path.lstrip("/").partition("/")
        authority = authority.rpartition("@")[2]
        if len(authority) > _MAX_AUTHORITY:
            raise ValueError("host too long")
        parts = urlsplit(f"//{unquote(authority.encode('latin-1'))}")
        if not parts.hostname or " " in parts.hostname:
            raise ValueError("no host")
        host, port, path = ascii_host(parts.hostname), parts.port or _USUAL_PORTS[scheme], f"/{path}"
    elif not path:
        if not mark:
            return base
        path = base.path
    elif not path.startswith("/"):
        path = f"{base.path.rpartition('/')[0]}/{path}"
    target = _remove_dot_segments(path) + mark + query
    return Url(scheme, host, port, quote(target, _UNESCAPED, encoding="latin-1"))


def _remove_dot_segments(path: str) -> str:
    """Resolves "." and ".." in `path`. Unlike `urljoin`, keeps empty segments: "/a//b" is not "/a/b"."""
    kept: list[str] = []
    segments = path.split("/")[1:]
    for segment in segments:
        if segment == "..":
            del kept[-1:]
        elif segment != ".":
            kept.append(segment)
    if segments[-1] in (".", ".."):
        kept.append("")
    return "/" + "/".join(kept)
