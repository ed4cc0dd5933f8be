"""Converts the keys that record what the status page has announced. Keys for maintenance and corrections have
changed since format 1. Without this, subscribers would get the last three days' news again."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import date, timedelta

from garant.events import DowntimeCorrected, MaintenanceAnnounced
from garant.time import HOUR
from services.status.page.history.component_states import public_id
from shared.calendar import day_start, next_month

_ANY_ZONE_MS = 14 * HOUR


def find_new_keys(announced: Mapping[str, int], events: Iterable[object]) -> dict[str, int]:
    """Returns the new-format keys of the `events` that the status page has already announced. Both the result
    and `announced`, which has the old keys, map a key to the time of the announcement (ms)."""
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
            # Only the page's file says which components have the target, so try all. Extra keys do no harm.
            for component, start, end, at in corrected:
                if event.starts_at < end and start < event.ends_at:
                    keys[f"corrected/{component}/{event.at:d}/{event.starts_at:d}-{event.ends_at:d}"] = at
    return keys


def _parse_correction(key: str) -> tuple[str, int, int]:
    """Parses the old key of a correction, which names a component and a day or month. Returns the component,
    and a start and end (ms) that enclose that day or month in any time zone."""
    _, component, period, _ = key.split("/")
    is_month = len(period) == len("2026-06")
    first = date.fromisoformat(f"{period}-01" if is_month else period)
    after = next_month(first) if is_month else first + timedelta(days=1)
    return component, day_start(first, "UTC") - _ANY_ZONE_MS, day_start(after, "UTC") + _ANY_ZONE_MS
