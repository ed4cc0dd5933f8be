"""Functions for restatements. A restatement is an event that the SLA service publishes once after an upgrade,
if the new release calculates another result for a month or a credit than an earlier release published.

A restatement repeats the last revision of the month or credit, with the newly calculated result. Restatements
are not part of the history or of its digest. The restatement of a credit has revision 0 and amount 0, so that
no consumer books it as a further revision.
"""

from __future__ import annotations

from msgspec.structs import replace

from garant.events import Credit, EmittedEvent
from garant.events.codec import encode

FIRST_RESTATED_INDEX = 2**30
"""The lowest `journal.index` of a restatement. No journal entry causes this many events, so a restatement
never has the same position as an ordinary event."""


def is_restatement(event: EmittedEvent) -> bool:
    """Whether the SLA service published `event` to restate a result of an earlier release, and not because of
    a journal entry."""
    return event.journal.index >= FIRST_RESTATED_INDEX


def encode_without_digest(credit: Credit) -> bytes:
    """Encodes a revision of a credit with `journal.digest` and `journal.index` cleared. Those two fields
    depend on other events, so they would get in the way of comparing revisions."""
    return encode(replace(credit, journal=replace(credit.journal, index=0, digest="")))
