"""The entries of the journal. Each entry holds an event, the time at which it was recorded, and the position
of the Kafka record that it came from."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, Raw, Struct

from garant.events.fields import Int32, Offset
from garant.events.operations import (
    DowntimeCorrected,
    DowntimeExcluded,
    ExclusionWithdrawn,
    MaintenanceAnnounced,
    MaintenanceCancelled,
)
from garant.events.probe import (
    ProbeEvent,
    RequestsCounted,
    TargetObserved,
    TargetsObserved,
    TargetStateChanged,
)
from garant.events.subscriptions import SubscriptionEvent, UsageCharged
from garant.events.terms import AnyTermsPublished
from garant.events.tickets import TicketEvent
from garant.time import Instant


class ClockAdvanced(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """A journal event that only advances the time.

    The SLA service records it when a timer is due and no other event has arrived. The service also records it
    in place of an unreadable record that was sent to the dead letters.
    """


class RulesCorrected(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The marker from which a journal partition follows the corrected rules. Earlier entries keep the rules
    of release 0.6.0, so that they replay to the same bytes.

    The SLA service records it once in each partition, without a source. A second marker changes nothing, and
    a marker that came from a topic is rejected.
    """


TargetEvent = (
    TargetStateChanged
    | TargetsObserved
    | TargetObserved
    | DowntimeCorrected
    | MaintenanceAnnounced
    | MaintenanceCancelled
    | RequestsCounted
    | DowntimeExcluded
    | ExclusionWithdrawn
)
Event = (
    ProbeEvent
    | TargetEvent
    | SubscriptionEvent
    | UsageCharged
    | TicketEvent
    | AnyTermsPublished
    | ClockAdvanced
    | RulesCorrected
)
"""Any event that the journal can hold. The events that the SLA service emits have the type `EmittedEvent`
instead."""


class Source(Struct, frozen=True, gc=False, omit_defaults=True):
    """The position of the Kafka record that a journal entry was copied from.

    `repair` is 0 for an ordinary entry. If `garant journal repair` added the entry later, `repair` is the
    number of that repair in the journal partition.
    """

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
    recorded_at: Instant
    source: Source | None
    event: Event


class ReplayLine(Struct, frozen=True):
    """A line of a replay file: a journal entry whose source may be left out."""

    recorded_at: Instant
    event: Raw
    source: Source | None = None
    stated: Any = None
    """Where a target's state or observation came from: False if Garant's probes measured it, and True if
    another source, such as a person, stated it. Any other value is treated as if the field were missing."""
