"""Works out whether the journal accepted or rejected each version of the terms.

Every journal partition records the terms separately and judges them by its own `recorded_at`, so around
midnight some may accept terms that others reject. This module judges nothing itself: it gives the entries
with terms to the SLA projection, which needs no other entries for this.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.terms import Verdict
from garant.events import AnyTermsPublished, EventRejected, Source, TermsPublished
from garant.events.codec import decode_entry_with_event
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.terms.versions import TermsVersions, publish_terms
from shared.topics import TERMS_EVENTS


class TermsRecords(Struct):
    """The terms that were read from Kafka. `published` has the terms on `terms.events` by offset. `entries`
    maps each journal partition to (offset, entry) pairs that contain terms. `known_form` is the latest
    schema version of the terms that was known to the release that saved this state. It reveals whether that
    release may have skipped terms. `knows_v2` has no effect, but is part of stored snapshots."""

    published: dict[int, AnyTermsPublished] = {}
    entries: dict[int, list[tuple[int, bytes]]] = {}
    knows_v2: bool = False
    known_form: int = 0


class JudgedTerms(Struct):
    """Published terms and the verdict of each journal partition, of which there are `partitions`. `accepted`
    maps a partition to when it recorded the terms (ms), and `rejected` maps a partition to its reason."""

    event: TermsPublished
    partitions: int
    accepted: dict[int, int] = msgspec.field(default_factory=dict)
    rejected: dict[int, str] = msgspec.field(default_factory=dict)

    @property
    def is_judged(self) -> bool:
        """Whether every journal partition has accepted or rejected the terms."""
        return 0 < self.partitions <= len(self.accepted) + len(self.rejected)

    @property
    def verdict(self) -> Verdict:
        """The overall verdict. Terms are "accepted" only once they apply to every customer."""
        if self.rejected:
            return "partly rejected" if self.accepted else "rejected"
        return "accepted" if self.is_judged else "not judged yet"

    @property
    def reason(self) -> str | None:
        """The SLA projection's reason for rejecting the terms, or None if no partition rejected them."""
        return self.rejected[min(self.rejected)] if self.rejected else None


def has_terms(entry: bytes) -> bool:
    """Whether a journal entry may contain terms. Few do, and this test is much quicker than decoding."""
    return TERMS_EVENTS.name.encode() in entry or TermsPublished.__name__.encode() in entry


def judge_terms(records: TermsRecords) -> list[JudgedTerms]:
    """All terms with their verdicts, in journal order. Terms that have not reached the journal come last."""
    judged: dict[Source | bytes, JudgedTerms] = {}
    for partition, entries in sorted(records.entries.items()):
        history = History(partition=partition)
        projection = SlaProjection(history)
        for offset, data in entries:
            known = len(history.terms.accepted)
            emitted = projection.apply(offset, data)
            entry = decode_entry_with_event(data)
            if entry is None or not isinstance(entry.event, TermsPublished):
                continue
            key = replace(entry.source, repair=0) if entry.source else msgspec.json.encode(entry.event)
            terms = judged.setdefault(key, JudgedTerms(entry.event, len(records.entries)))
            if len(history.terms.accepted) > known:
                terms.accepted[partition] = history.recorded_at
                # Move repaired terms to the end: of two versions for the same date, the later one counts.
                if entry.source is not None and entry.source.repair:
                    judged[key] = judged.pop(key)
            for event, _ in emitted:
                if isinstance(event, EventRejected) and partition not in terms.accepted:
                    terms.rejected[partition] = event.reason
    for offset, published in records.published.items():
        judged.setdefault(Source(TERMS_EVENTS.name, 0, offset), JudgedTerms(published, len(records.entries)))
    return list(judged.values())


def accepted_terms(judged: Iterable[JudgedTerms]) -> TermsVersions:
    """The versions that every partition has accepted."""
    versions = TermsVersions()
    for one in judged:
        if one.verdict == "accepted":
            publish_terms(versions, one.event, min(one.accepted.values()))
    return versions
