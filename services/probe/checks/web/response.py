"""An answer, whichever version of HTTP brought it, and the ways in which there is none."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple

from services.probe.checks.check_result import Outcome

MAX_HEAD_BYTES = 256 * 1_024
"""What Chromium allows for status line and headers."""
_UNAMBIGUOUS = ("location", "content-disposition")


class CheckFailed(Exception):
    """The check is not up. The message is the stable reason: never a part of a request or an answer."""

    def __init__(self, reason: str, outcome: Outcome = "down") -> None:
        super().__init__(reason)
        self.outcome: Outcome = outcome


class Response(NamedTuple):
    """`headers` has names in lower case, and bytes as Latin-1. `length` is the body's, if it was announced.

    `read` returns the next piece of the body, and nothing at its end. It raises CheckFailed and OSError.
    """

    status: int
    headers: dict[str, list[str]]
    length: int | None
    read: Callable[[], Awaitable[bytes]]

    def header(self, name: str) -> str:
        """The last value of the header, or nothing."""
        return self.headers.get(name, [""])[-1]

    @property
    def media_type(self) -> str:
        """Like "text/html"; empty if there is none."""
        return self.header("content-type").partition(";")[0].strip().lower()


def list_values(headers: dict[str, list[str]], name: str) -> list[str]:
    """The members of a header that is a list with commas, in lower case."""
    values = (part.strip().lower() for line in headers.get(name, ()) for part in line.split(","))
    return [value for value in values if value]


def group_headers(fields: Iterable[tuple[bytes, bytes]]) -> dict[str, list[str]]:
    """Returns the values of each header."""
    headers: dict[str, list[str]] = {}
    for name, value in fields:
        headers.setdefault(name.decode("latin-1").lower(), []).append(value.strip(b" \t").decode("latin-1"))
    return headers


def refuse_contradictions(headers: dict[str, list[str]]) -> None:
    """Raises CheckFailed for the contradictions that browsers take for a forged answer."""
    lengths = set(list_values(headers, "content-length"))
    if len(lengths) > 1 or any(len(set(headers.get(name, ()))) > 1 for name in _UNAMBIGUOUS):
        raise CheckFailed("headers not valid")


def announced_length(headers: dict[str, list[str]]) -> int | None:
    """The Content-Length. Browsers ignore one that is no number."""
    text = next(iter(list_values(headers, "content-length")), "")
    return int(text) if text.isascii() and text.isdigit() and len(text) < 20 else None
