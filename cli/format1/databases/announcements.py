"""Finds today's keys of what the status page has announced. Those of maintenance and of corrections have
changed: without the new ones, subscribers would hear again of the last three days."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import date, timedelta

from garant.events import DowntimeCorrected, MaintenanceAnnounced
from garant.time import HOUR
from services.status.history.conditions import public_id
from shared.calendar import day_start, next_month

_ANY_ZONE_MS = 14 * HOUR


def find_new_keys(announced: Mapping[str, int], events: Iterable[object]) -> dict[str, int]:
    """Returns the keys for those of the `events` that were announced. Like `announced`, which has
    the old keys, it says when (ms)."""
    corrected = [
        (*_parse_correction(key), at) for key, at in announced.items() if key.startswith("corrected/")
    ]
    keys = {}
    for event in events:
        if isinstance(event, MaintenanceAnnounced):
            for phase in ("announced", "running"):
                if (key := f"maintenance/{public_id('maintenance', event.maintenance)}/{phase}") in announced:
                    keys[f"{key}/{event.announced_at:d}"] = announced[key]
        elif isinstance(event, DowntimeCorrected):
            # Only the page's file says which components have the target. A key too many does no harm.
            for component, start, end, at in corrected:
                if event.starts_at < end and start < event.ends_at:
                    keys[f"corrected/{component}/{event.at:d}/{event.starts_at:d}-{event.ends_at:d}"] = at
    return keys


def _parse_correction(key: str) -> tuple[str, int, int]:
    """Returns the component, and the instants between which the corrected day or month lies."""
    _, component, period, _ = key.split("/")
    is_month = len(period) == len("2026-06")
    first = date.fromisoformat(f"{period}-01" if is_month else period)
    after = next_month(first) if is_month else first + timedelta(days=1)
    return component, day_start(first, "UTC") - _ANY_ZONE_MS, day_start(after, "UTC") + _ANY_ZONE_MS
