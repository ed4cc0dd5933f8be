"""The headers of every record: CloudEvents 1.0 in Kafka's binary mode, and `origin`.

The id is derived from the record's content or origin, never random: a record that is published twice has the
same id. Readers remember the highest `origin` of each stream, and drop the records that are not beyond it:
those are repeats.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from hashlib import sha256
from typing import NamedTuple

from shared.time import format_instant
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES

ORIGIN = "origin"
"""The header that says which record this one was caused by: an `Origin` as text."""
AUTHOR = "author"
"""The header with the staff id of whoever caused the event. Only staff see it."""
PUBLISH_SOURCE = "/garant/publish"
"""The `ce_source` of the events that commands publish."""
DEAD_LETTER_REASON = "reason"
"""The header of dead letters that says why the record could not be used."""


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


def author_of(headers: Iterable[tuple[str, bytes | None]]) -> str | None:
    """The staff id in a record's headers, if any. Any producer can write it, so it is cut to 200 characters,
    and those that cannot be printed are replaced."""
    text = (dict(headers).get(AUTHOR) or b"")[:800].decode(errors="replace")[:200]
    return "".join(one if one.isprintable() else "\ufffd" for one in text) or None


def source_topic_of(headers: Iterable[tuple[str, bytes]]) -> str:
    """The topic that a journal entry's event came from, by the entry's headers. Raises ValueError and
    KeyError for the headers of other records."""
    return source_of(headers).stream


def source_of(headers: Iterable[tuple[str, bytes]]) -> Origin:
    """The record that a journal entry's event came from, by the entry's headers. Raises like
    `source_topic_of`."""
    return parse_origin(dict(headers)["ce_id"].decode())


def origin_scope(topic: str, partition: int, origin: Origin, journal_partition: int = 0) -> str:
    """What `remember_origin` is given as the topic, for a record in this `partition` of an input topic.

    Kafka keeps records in order only within a partition, so origins of different ones must not be compared.
    The partition that our own producers choose has the plain name, under which snapshots know it.
    """
    usual = {UPTIME_CHANGES.name: origin.partition, TERMS_EVENTS.name: 0}.get(topic, journal_partition)
    return topic if partition == usual else f"{topic}@{partition}"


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


def event_headers(
    data: bytes,
    *,
    type_name: str,
    source: str,
    time_ms: int,
    origin: Origin | None = None,
    author: str | None = None,
) -> dict[str, str]:
    """The headers of a record with the value `data`, published by `source` ("/garant/billing"); `time_ms` is
    when its event was recorded."""
    headers = {
        "ce_specversion": "1.0",
        "ce_id": str(origin) if origin is not None else sha256(data).hexdigest()[:32],
        "ce_source": source,
        "ce_type": f"garant.{type_name}",
        "ce_time": format_instant(time_ms),
        "content-type": "application/json",
    }
    if origin is not None:
        headers[ORIGIN] = str(origin)
    if author:
        headers[AUTHOR] = author
    return headers
