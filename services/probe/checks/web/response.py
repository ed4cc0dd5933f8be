"""The response type shared by HTTP/1.1 and HTTP/2, and the error for a check that fails."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple

from services.probe.checks.check_result import Outcome

MAX_HEAD_BYTES = 256 * 1_024
"""The size limit for the status line and headers together, as in Chromium."""
_UNAMBIGUOUS = ("location", "content-disposition")


class CheckFailed(Exception):
    """The check is not up. The message is a stable reason that never quotes the request or the response."""

    def __init__(self, reason: str, outcome: Outcome = "down") -> None:
        super().__init__(reason)
        self.outcome: Outcome = outcome


class Response(NamedTuple):
    """An HTTP response. `headers` has lower-case names and Latin-1 values. `length` is the announced size of
    the body, if any. `read` returns the next piece of the body, or b"" at its end. It raises CheckFailed and
    OSError."""

    status: int
    headers: dict[str, list[str]]
    length: int | None
    read: Callable[[], Awaitable[bytes]]

    def header(self, name: str) -> str:
        """Returns the last value of the header `name` (in lower case), or "" if it is absent."""
        return self.headers.get(name, [""])[-1]

    @property
    def media_type(self) -> str:
        """The Content-Type without parameters, such as "text/html". Empty if the header is absent."""
        return self.header("content-type").partition(";")[0].strip().lower()


def list_values(headers: dict[str, list[str]], name: str) -> list[str]:
    """Returns the items of the comma-separated header `name`, in lower case."""
    values = (part.strip().lower() for line in headers.get(name, ()) for part in line.split(","))
    return [value for value in values if value]


def group_headers(fields: Iterable[tuple[bytes, bytes]]) -> dict[str, list[str]]:
    """Groups raw header fields by lower-case name, decoding them as Latin-1."""
    headers: dict[str, list[str]] = {}
    for name, value in fields:
        headers.setdefault(name.decode("latin-1").lower(), []).append(value.strip(b" \t").decode("latin-1"))
    return headers


def refuse_contradictions(headers: dict[str, list[str]]) -> None:
    """Raises CheckFailed for conflicting duplicate headers, which browsers treat as a forged response."""
    lengths = set(list_values(headers, "content-length"))
    if len(lengths) > 1 or any(len(set(headers.get(name, ()))) > 1 for name in _UNAMBIGUOUS):
        raise CheckFailed("headers not valid")


def announced_length(headers: dict[str, list[str]]) -> int | None:
    """Returns the Content-Length, or None if it is absent or not a number. Browsers also ignore a bad one."""
    text = next(iter(list_values(headers, "content-length")), "")
    return int(text) if text.isascii() and text.isdigit() and len(text) < 20 else None
