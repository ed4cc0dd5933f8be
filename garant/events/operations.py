"""The events that operators publish about a target: maintenance, corrections and exclusions."""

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
    """Marks a correction or a request count as part of the batch `id`, which has `size` different events.

    The events of a batch take effect together once all have arrived. An incomplete batch takes effect about
    five minutes after its latest event arrived.
    """

    id: Id
    size: Annotated[int, Meta(ge=1, le=2**31 - 1)]


class DowntimeCorrected(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """A person states that the target was in `state` from `starts_at` to `ends_at`, whatever the probes
    measured.

    `imported` marks history from a former monitor. Imported history counts like any other correction, except
    that subscribers are not notified and that request counts for the same time take precedence.
    """

    target: Id
    starts_at: Instant
    ends_at: Instant
    state: State
    reason: Text
    author: Text
    at: Instant
    imported: bool = False
    batch: ImportBatch | None = None


class DowntimeExcluded(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """A person decides that the target's downtime from `starts_at` to `ends_at` does not count. The
    measurement stays as it is. The exclusion applies to `subscriptions`, or to all if that field is missing.

    Customers read `cause`, and only staff see `author`. A later event with the same `exclusion` and `target`
    replaces this one.
    """

    exclusion: Id
    target: Id
    starts_at: Instant
    ends_at: Instant
    cause: Text
    author: Text
    at: Instant
    subscriptions: Annotated[tuple[Id, ...], Meta(min_length=1, max_length=10_000)] | None = None


class ExclusionWithdrawn(Struct, frozen=True, tag=True, tag_field="type"):
    """A person takes an exclusion back, so that all of its downtime counts again."""

    exclusion: Id
    target: Id
    author: Text
    at: Instant
