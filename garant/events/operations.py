"""What operators state about a target: maintenance, and corrections of its downtime."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct

from garant.choices import State
from garant.events.fields import Id, Text
from garant.time import Instant


class MaintenanceAnnounced(Struct, frozen=True, tag=True, tag_field="type"):
    target: Id
    maintenance: Id
    starts_at: Instant
    ends_at: Instant
    announced_at: Instant


class MaintenanceCancelled(Struct, frozen=True, tag=True, tag_field="type"):
    target: Id
    maintenance: Id
    at: Instant


class ImportBatch(Struct, frozen=True):
    """So many different corrections, or counts of requests, have this `id`. They take effect together once
    all have arrived, or five minutes after the last that did."""

    id: Id
    size: Annotated[int, Meta(ge=1, le=2**31 - 1)]


class DowntimeCorrected(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """`imported`: it is history from a former monitor. It is no news to anybody, and counts the same, except
    that counted requests overrule it."""

    target: Id
    starts_at: Instant
    ends_at: Instant
    state: State
    reason: Text
    author: Text
    at: Instant
    imported: bool = False
    batch: ImportBatch | None = None
