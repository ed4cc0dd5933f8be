"""Applies a random history, and reads its last results."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgspec
from msgspec.structs import replace

from garant import events
from garant.events import POSITION_PENDING, CreditGranted, EmittedEvent, MonthClosed, Source
from garant.events.codec import Undecodable, decode_event
from garant.time import parse_instant
from tests.services.sla.kit.story import Story

Line = tuple[int, events.Event | bytes]


def lines_of(history: list[dict[str, Any]]) -> list[Line]:
    return [(int(parse_instant(line["recorded_at"])), msgspec.json.encode(line["event"])) for line in history]


def record_all(lines: Sequence[Line], story: Story | None = None, *, sourced: bool = False) -> Story:
    story = story or Story()
    for number, (at, event) in enumerate(lines):
        story.at(at).record(event, source=Source("events", 0, number) if sourced else None)
    return story


def last_totals(emitted: list[EmittedEvent]) -> dict[str, int]:
    return {one.credit: int(one.total) for one in emitted if isinstance(one, CreditGranted)}


def last_months(emitted: list[EmittedEvent]) -> dict[tuple[str, str], MonthClosed]:
    """The last revision of each month that has a window, without the number of the revision."""
    months = {(one.subscription, one.month): one for one in emitted if isinstance(one, MonthClosed)}
    return {
        key: replace(month, revision=0, journal=POSITION_PENDING)
        for key, month in months.items()
        if month.window_ms
    }


def decoded_event(data: events.Event | bytes) -> events.Event | None:
    """The event in a line; None for one that is rejected."""
    try:
        return decode_event(data) if isinstance(data, bytes) else data
    except Undecodable:
        return None
