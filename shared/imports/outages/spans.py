"""What a former monitor observed. Instants are in ms, and spans are half-open."""

from msgspec import Struct

from garant.events import DowntimeCorrected, ImportBatch, State
from garant.time import Instant


class ObservedSpan(Struct, frozen=True):
    """A target's state during a span, as the former monitor saw it. "unmeasured" spans are not imported."""

    target: str
    starts_at: int
    ends_at: int
    state: State
    reason: str = ""
    batch: ImportBatch | None = None


def correction_event(span: ObservedSpan, at: int) -> DowntimeCorrected:
    """Builds the correction event for a preview. Author and reason stay empty, as they affect no credit."""
    times = Instant(span.starts_at), Instant(span.ends_at)
    return DowntimeCorrected(span.target, *times, span.state, "", "", Instant(at), batch=span.batch)
