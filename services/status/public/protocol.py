"""What passes between the public process and its origin, the status service. During an upgrade the two are of
different releases, so add fields only."""

from __future__ import annotations

from msgspec import Struct

from shared.locales.locale import LANGUAGES

FORMS = (
    ("POST", "subscribe/"),
    ("GET", "confirm/{token}"),
    ("POST", "confirm/{token}"),
    ("GET", "unsubscribe/{token}"),
    ("POST", "unsubscribe/{token}"),
)
"""The only requests of visitors that are passed on, each below `/{language}/`."""
FORM_PREFIXES = tuple(f"/{language}/{what}/" for language in LANGUAGES for what in ("confirm", "unsubscribe"))
VISITOR_HEADER = "Garant-Visitor"
"""The address of whoever sent a form, for the limit on requests from one source."""

FEED_PATH = "/pages"
"""A stream of JSON lines: every `File`, then `UpToDate`; and so again for what changes."""
HEARTBEAT_S = 10.0
"""How often `UpToDate` comes while nothing changes."""


class File(Struct, frozen=True, tag="file"):
    """`path` begins with a slash. `content` None: the file was removed."""

    path: str
    content: bytes | None


class UpToDate(Struct, frozen=True, tag="up-to-date"):
    """The files so far are all that there are."""
