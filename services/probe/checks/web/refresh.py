"""Detects a page that redirects the browser with a Refresh header or `<meta http-equiv="refresh">`."""

from __future__ import annotations

import contextlib
import re
from html.parser import HTMLParser

from services.probe.checks.web.response import Response

_SEARCHED_BYTES = 8_192
_HINT = re.compile(rb"""http-equiv\s*=\s*["']?refresh""", re.IGNORECASE)
# A page that stays longer than three seconds is meant to be read.
_REFRESH = re.compile(r"\s*[0-3](?:\.\d*)?[\s;,]+(?:url\s*=\s*)?(.*)", re.IGNORECASE | re.DOTALL)
_INERT = ("noscript", "template", "textarea", "title")


def refresh_location(response: Response, page: bytes) -> str:
    """Returns the URL to which `page` refreshes within about 3 s, written as in a Location header, or ""."""
    instruction, start = response.header("refresh"), page[:_SEARCHED_BYTES]
    if not instruction and _HINT.search(start):
        parser = _RefreshParser()
        with contextlib.suppress(AssertionError, ValueError):  # a malformed declaration or number
            parser.feed(start.decode("utf-8", errors="replace"))
        instruction = parser.instruction.encode().decode("latin-1")
    match = _REFRESH.match(instruction)
    location = match[1].strip() if match else ""
    return location[1:].partition(location[0])[0] if location.startswith(("'", '"')) else location


class _RefreshParser(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self.instruction = ""
        self._inert_until: str | None = None

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if self._inert_until or self.instruction:
            return
        attributes = {name: value or "" for name, value in attrs}
        if tag in _INERT:
            self._inert_until = tag
        elif tag == "meta" and attributes.get("http-equiv", "").lower() == "refresh":
            self.instruction = attributes.get("content", "")

    def handle_endtag(self, tag: str) -> None:
        if tag == self._inert_until:
            self._inert_until = None
