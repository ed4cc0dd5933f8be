"""The header `origin`, by which readers recognise a record that was published twice.

A reader remembers the highest origin of each stream, and drops every record whose origin is not higher.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

ORIGIN = "origin"
"""The header that says which record this one was caused by: an `Origin` as text."""


class Origin(NamedTuple):
    """Where in a stream the cause of a record is. One cause may lead to several records: `step` counts
    them."""

    stream: str
    partition: int
    offset: int
    step: int = 0

    @property
    def stream_partition(self) -> str:
        """The part of the stream that is in order: "STREAM/PARTITION"."""
        return f"{self.stream}/{self.partition}"

    @property
    def position(self) -> tuple[int, int]:
        """The offset and step in that part. Readers remember the highest ones."""
        return self.offset, self.step

    def __str__(self) -> str:
        return f"{self.stream}/{self.partition}/{self.offset}/{self.step}"


_ORIGIN = re.compile(r"(.{1,249})/([0-9]{1,9})/([0-9]{1,18})/([0-9]{1,9})", re.DOTALL)
"""Numbers are so short that every snapshot and every database can hold them."""


def parse_origin(text: str) -> Origin:
    """The origin written in a header. Raises ValueError."""
    match = _ORIGIN.fullmatch(text)
    if match is None:
        raise ValueError(f"{text[:60]!r} is not an origin; it is written STREAM/PARTITION/OFFSET/STEP")
    return Origin(match[1], int(match[2]), int(match[3]), int(match[4]))


def origin_of(headers: Iterable[tuple[str, bytes | None]]) -> Origin | None:
    """The origin in a record's headers; None where it has none. Raises ValueError for one that cannot be
    read. Of two such headers the last counts, as for every reader of `Record.headers`."""
    values = [value for name, value in headers if name == ORIGIN]
    return parse_origin((values[-1] or b"").decode()) if values else None


def remember_origin(highest: dict[str, tuple[int, int]], topic: str, origin: Origin) -> bool:
    """Remembers the highest origin of each stream on `topic`, in `highest`. Returns False where `origin` is
    not beyond it: then the record is a repeat.

    Each topic has its own highest origins. Otherwise whoever may write to one topic could publish a high
    number there under the stream of another, and readers would drop everything on that one.
    """
    name = f"{topic}/{origin.stream_partition}"
    if origin.position <= highest.get(name, (-1, -1)):
        return False
    highest[name] = origin.position
    return True
