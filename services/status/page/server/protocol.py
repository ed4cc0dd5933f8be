"""The protocol between the public process and its origin, the status service. During an upgrade the two run
different releases, so fields may only be added."""

from __future__ import annotations

from msgspec import Struct

from garant.choices import LANGUAGES

FORMS = (
    ("POST", "subscribe/"),
    ("GET", "confirm/"),
    ("GET", "confirm/{token}"),
    ("POST", "confirm/{token}"),
    ("GET", "unsubscribe/"),
    ("GET", "unsubscribe/{token}"),
    ("POST", "unsubscribe/{token}"),
)
"""The only visitor requests that are forwarded to the status service. Each path is below `/{language}/`."""
FORM_PREFIXES = tuple(f"/{language}/{what}/" for language in LANGUAGES for what in ("confirm", "unsubscribe"))
VISITOR_HEADER = "Garant-Visitor"
"""The header with the IP address of the visitor who sent a form. It is used for rate limiting."""

FEED_PATH = "/pages"
"""The path of the page feed, a stream of JSON lines. The feed begins with every `File`, followed by
`UpToDate`. Whenever files change, it sends those files and another `UpToDate`."""
HEARTBEAT_S = 10.0
"""The interval between `UpToDate` messages while no file changes."""


class File(Struct, frozen=True, tag="file"):
    """A file in the page feed. `path` begins with a slash. `content` is None if the file was removed."""

    path: str
    content: bytes | None


class UpToDate(Struct, frozen=True, tag="up-to-date"):
    """A message in the page feed which says that all current files have been sent."""
