"""Puts counts of requests into a batch, so that the SLA projection restates a closed month only once."""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import sha256
from typing import TypeVar

from msgspec.structs import replace

from garant.events import ImportBatch, RequestsCounted
from garant.events.codec import encode
from garant.time import HOUR

E = TypeVar("E")


def is_backfill(events: Sequence[object], now: int) -> bool:
    """Whether several counts among `events` ended over an hour before `now` (ms), and none has a batch yet.
    Timely counts need no batch, and must not wait for an interrupted one of another target."""
    counts = [one for one in events if isinstance(one, RequestsCounted)]
    return sum(one.until < now - HOUR for one in counts) > 1 and not any(one.batch for one in counts)


def batch_counts(events: Sequence[E]) -> list[E | RequestsCounted]:
    """Returns `events` in order, with all their counts in one new batch; a single count gets none.

    Of equal counts only the last is kept: it replaces the others, and would come after the batch is complete.
    The same counts always get the same id, so that publishing them again completes an interrupted batch.
    """
    last = {replace(one, batch=None): at for at, one in enumerate(events) if isinstance(one, RequestsCounted)}
    batch = ImportBatch(sha256(encode(list(last))).hexdigest()[:16], len(last)) if len(last) > 1 else None
    kept = set(last.values())
    return [
        replace(one, batch=batch) if isinstance(one, RequestsCounted) else one
        for at, one in enumerate(events)
        if at in kept or not isinstance(one, RequestsCounted)
    ]
