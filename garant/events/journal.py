"""The entries of the journal: each has an event, when it was recorded, and which record it came from."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, Raw, Struct

from garant.events.fields import Int32, Offset
from garant.events.operations import DowntimeCorrected, MaintenanceAnnounced, MaintenanceCancelled
from garant.events.probe import (
    ProbeEvent,
    RequestsCounted,
    TargetObserved,
    TargetsObserved,
    TargetStateChanged,
)
from garant.events.subscriptions import SubscriptionEvent
from garant.events.terms import AnyTermsPublished
from garant.events.tickets import TicketEvent
from garant.time import Instant


class ClockAdvanced(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """Time has passed. The SLA service records it when something is due and no other event comes, and in the
    place of a dead letter."""


TargetEvent = (
    TargetStateChanged
    | TargetsObserved
    | TargetObserved
    | DowntimeCorrected
    | MaintenanceAnnounced
    | MaintenanceCancelled
    | RequestsCounted
)
Event = ProbeEvent | TargetEvent | SubscriptionEvent | TicketEvent | AnyTermsPublished | ClockAdvanced
"""All events that the journal can hold. What the SLA service emits is an `EmittedEvent`."""


class Source(Struct, frozen=True, gc=False, omit_defaults=True):
    """The record that a journal entry came from. `repair` counts the times that skipped records were added to
    the partition later, for the entries that were added so."""

    topic: Annotated[str, Meta(max_length=249)]
    partition: Int32
    offset: Offset
    repair: Int32 = 0


class JournalEntry(Struct, frozen=True, gc=False):
    """An entry of the journal, with the bytes of the event as they were published."""

    recorded_at: Instant
    source: Source | None
    event: Raw


class DecodedEntry(Struct, frozen=True):
    """The same entry with its event decoded."""

    recorded_at: Instant
    source: Source | None
    event: Event


class ReplayLine(Struct, frozen=True):
    """A line of a replay file: a journal entry whose source may be left out."""

    recorded_at: Instant
    event: Raw
    source: Source | None = None
    stated: Any = None
    """True: the state or observation is not the probes' own. False: it is. Any other value says nothing."""
