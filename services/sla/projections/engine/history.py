"""The state of the SLA projection for one journal partition, with a running hash of its input and output."""

from __future__ import annotations

from hashlib import sha256

import msgspec
from msgspec import Struct

from garant.events import Source
from services.sla.projections.engine.held_corrections import HeldCorrections
from services.sla.projections.engine.ticket_store import TicketStore
from services.sla.projections.engine.timeline_store import TimelineStore
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from shared.terms.versions import TermsVersions

STATE_VERSION = 9
"""Version of `History` in a snapshot. A snapshot of another version is ignored: the journal is replayed."""

EMPTY_DIGEST = sha256(b"").digest()
"""The running digest before the first journal entry."""


def extend_digest(digest: bytes, data: bytes) -> bytes:
    """Returns the running digest after `data`: a journal entry, or an event that the projection emitted."""
    return sha256(digest + data).digest()


def note_source(sources: dict[str, int], source: Source) -> bool:
    """Notes an entry's `source` in `sources`, which is like `History.sources`. Returns False if the entry
    repeats an earlier one."""
    partition = f"{source.topic}/{source.partition}"
    if source.repair:  # a repair's records have older offsets, so track them separately
        partition += f"/repair/{source.repair}"
    if source.offset <= sources.get(partition, -1):
        return False
    sources[partition] = source.offset
    return True


class InvalidEvent(ValueError):
    """An event that contradicts the history before it. The message says how; the event changes nothing."""


class History(Struct):
    """Everything the SLA projection remembers of one journal partition."""

    partition: int = 0
    position: int = -1
    """Offset of the last journal entry applied."""
    recorded_at: int = 0
    """When the last applied journal entry was recorded (ms)."""
    digest: bytes = EMPTY_DIGEST
    sources: dict[str, int] = {}
    """For each source "topic/partition", the highest offset applied so far. It is used to skip duplicates."""
    terms: TermsVersions = msgspec.field(default_factory=TermsVersions)
    notified_accounts: dict[str, set[str]] = {}
    """For each version of the terms, the accounts for which `TermsNoticeDue` was emitted."""
    targets: TimelineStore = msgspec.field(default_factory=TimelineStore)
    subscriptions: dict[str, SubscriptionHistory] = {}
    tickets: TicketStore = msgspec.field(default_factory=TicketStore)
    held: HeldCorrections | None = None
    """The corrections and request counts that wait for an import or a backfill to finish; otherwise None."""
    rules_corrected: bool = False
    """Whether the marker `RulesCorrected` has been applied. Until then the rules of release 0.6.0 hold, and
    the fields that it did not know, such as `predecessor` and `successor`, must be ignored."""
    marker_offset: int = -1
    marker_at: int = 0
    """When the marker was recorded (ms)."""

    def is_held(self, offset: int) -> bool:
        """Whether the journal entry at `offset` waits in `held` for its import or backfill to finish."""
        return self.held is not None and offset in self.held.corrections
