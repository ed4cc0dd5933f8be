"""Restatements: what the SLA service publishes, once, where an earlier release concluded something else.

One repeats the last revision of a month or a credit by the present rules. It is not part of the history or
its digest. That of a credit has revision 0 and amount 0, so that no reader takes it for a further revision.
"""

from __future__ import annotations

from msgspec.structs import replace

from garant.events import Credit, EmittedEvent
from garant.events.codec import encode

FIRST_RESTATED_INDEX = 2**30
"""No journal entry causes so many events, so a restatement never has the position of one."""


def is_restatement(event: EmittedEvent) -> bool:
    """Whether the event is a restatement, which no journal entry has caused."""
    return event.journal.index >= FIRST_RESTATED_INDEX


def encode_without_digest(credit: Credit) -> bytes:
    """Encodes a revision without what other events decide of it: its digest, and its index among them."""
    return encode(replace(credit, journal=replace(credit.journal, index=0, digest="")))
