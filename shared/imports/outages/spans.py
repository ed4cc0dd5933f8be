"""What a former monitor observed. Instants are in ms, and spans are half-open."""

from __future__ import annotations

from msgspec import Struct

from garant.events import ImportBatch, State


class ObservedSpan(Struct, frozen=True):
    """A target's state during a span, as the former monitor saw it. "unmeasured" spans are not imported."""

    target: str
    starts_at: int
    ends_at: int
    state: State
    reason: str = ""
    batch: ImportBatch | None = None
