"""The Kafka header `origin`, by which consumers recognise a record that was published twice.

A consumer stores the highest origin that it has seen in each stream, and drops every record whose origin is
not higher.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

ORIGIN = "origin"
"""The name of the Kafka header that identifies the cause of a record. Its value is an `Origin` as text."""


class Origin(NamedTuple):
    """Identifies the input that caused a published record, by the input's partition and offset in `stream`.
    The stream is usually a Kafka topic. If one input causes several records, `step` numbers them."""

    stream: str
    partition: int
    offset: int
    step: int = 0

    @property
    def stream_partition(self) -> str:
        """The stream and partition, as "STREAM/PARTITION". Origins can be compared by position only if this
        value is equal."""
        return f"{self.stream}/{self.partition}"

    @property
    def position(self) -> tuple[int, int]:
        """The offset and the step, which order the origins within one partition of a stream."""
        return self.offset, self.step

    def __str__(self) -> str:
        return f"{self.stream}/{self.partition}/{self.offset}/{self.step}"


_ORIGIN = re.compile(r"(.{1,249})/([0-9]{1,9})/([0-9]{1,18})/([0-9]{1,9})", re.DOTALL)
"""Matches an origin as text. The number of digits is limited so that each number fits into the integer types
of snapshots and databases."""


def parse_origin(text: str) -> Origin:
    """Parses the value of an `origin` header. Raises ValueError if it is malformed."""
    match = _ORIGIN.fullmatch(text)
    if match is None:
        raise ValueError(f"{text[:60]!r} is not an origin; it is written STREAM/PARTITION/OFFSET/STEP")
    return Origin(match[1], int(match[2]), int(match[3]), int(match[4]))


def origin_of(headers: Iterable[tuple[str, bytes | None]]) -> Origin | None:
    """Returns the origin in a record's headers, or None if the record has no `origin` header.

    Raises ValueError if the header is malformed. If the header occurs twice, the last value is used, as it is
    for all other headers.
    """
    values = [value for name, value in headers if name == ORIGIN]
    return parse_origin((values[-1] or b"").decode()) if values else None


def remember_origin(highest: dict[str, tuple[int, int]], topic: str, origin: Origin) -> bool:
    """Stores `origin` in `highest` and returns True if it is the highest origin so far of its stream on
    `topic`. Otherwise returns False, which means that the record is a duplicate.

    Origins are tracked separately for each topic. If they were not, a producer with access to one topic could
    publish a very high origin there, and make consumers drop all records of another topic.
    """
    name = f"{topic}/{origin.stream_partition}"
    if origin.position <= highest.get(name, (-1, -1)):
        return False
    highest[name] = origin.position
    return True
