"""Describes a rejected or unreadable event for staff, from a record of `sla.rejected` or `dead.letters`.

One event is reported many times: by every journal partition if it concerns all accounts, by every service
that cannot read it, and again after a crash. All its reports have the same `digest`.
"""

from __future__ import annotations

import re
from hashlib import sha256
from typing import Any

import msgspec
from msgspec import Struct

from garant.client.support.rejections import RejectionKind
from garant.events import Source
from garant.events.codec import compact, type_of

_IDS = ("type", "account", "subscription", "ticket", "target", "version")
"""The only fields of an event that are stored. The rest of another program's record may be personal data."""
_ID_LENGTH, _REASON_LENGTH = 200, 1_000
_UNSTORABLE = re.compile("[\x00\ud800-\udfff]")


class NewRejection(Struct, frozen=True):
    """A rejection to store. `at` is its time (ms). `source` is None for events imported into the journal."""

    digest: str
    kind: RejectionKind
    at: int
    reason: str
    source: Source | None
    ids: dict[str, str | None]


def describe_rejection(
    kind: RejectionKind, event: bytes, source: Source | None, reason: str, at: int
) -> NewRejection:
    """Builds the rejection to store for `event`, which may be any bytes."""
    fields: dict[str, Any] = {}
    if type_of(event) is not None:
        event = compact(event)  # as the journal has it
        fields = msgspec.json.decode(event)
    position = at if source is None else (source.topic, source.partition, source.offset)
    # The digest includes the bytes, because a restored Kafka can give the same offset to another event.
    digest = sha256(msgspec.json.encode(position) + event).hexdigest()
    ids = {
        name: _storable(value, _ID_LENGTH) if isinstance(value := fields.get(name), str) and value else None
        for name in _IDS
    }
    return NewRejection(digest, kind, at, _storable(reason, _REASON_LENGTH), source, ids)


def _storable(text: str, length: int) -> str:
    return _UNSTORABLE.sub("\ufffd", text[:length])
