"""The headers of every record: CloudEvents 1.0 in Kafka's binary mode, and `origin`.

The id is derived from the record's content or origin, never random: a record that is published twice has the
same id.
"""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256

from garant.events.origin import ORIGIN, Origin, parse_origin
from garant.time import format_instant
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES

AUTHOR = "author"
"""The header with the staff id of whoever caused the event. Only staff see it."""
PRODUCER = "producer"
"""The header of a journal entry that has the `ce_source` of the record which the entry was copied from."""
CLAIM_UNTIL = "claim_until"
"""The header that renews a credit's claim deadline. It is set if a staff decision gave rise to the credit."""
IMPORTED = "imported"
"""The header of a credit, or of its restated period, that would be smaller without imported downtime."""
PUBLISH_SOURCE = "/garant/publish"
"""The `ce_source` of the events that commands publish."""
DEAD_LETTER_REASON = "reason"
"""The header of dead letters that says why the record could not be used."""


def author_of(headers: Iterable[tuple[str, bytes | None]]) -> str | None:
    """The staff id in a record's author header, if any."""
    return read_name(headers, AUTHOR)


def read_name(headers: Iterable[tuple[str, bytes | None]], header: str) -> str | None:
    """The name of a person or a program in a record's `header`, if any. Any producer can write headers, so
    the name is cut to 200 characters, and unprintable characters are replaced."""
    text = (dict(headers).get(header) or b"")[:800].decode(errors="replace")[:200]
    return "".join(one if one.isprintable() else "\ufffd" for one in text) or None


def source_of(headers: Iterable[tuple[str, bytes]]) -> Origin:
    """Reads the origin of a journal entry's event from the entry's headers. Raises ValueError or KeyError."""
    return parse_origin(dict(headers)["ce_id"].decode())


def origin_scope(topic: str, partition: int, origin: Origin, journal_partition: int = 0) -> str:
    """Returns the key under which a record is checked for duplicates. Pass it to `remember_origin` as the
    `topic`. Kafka orders records only within a partition, so each partition gets its own key, such as
    "ticket.events@3". For a record in the partition where Garant itself would put it, the key is the plain
    topic name, because existing snapshots use that key."""
    usual = {UPTIME_CHANGES.name: origin.partition, TERMS_EVENTS.name: 0}.get(topic, journal_partition)
    return topic if partition == usual else f"{topic}@{partition}"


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
