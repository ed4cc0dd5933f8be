"""Formats instants and excluded downtime for people."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from garant.client.status.explanations import ExcludedDowntime
from garant.text import blank_unprintable
from garant.time import SECOND
from shared.calendar import zone
from shared.locales.durations import format_duration
from shared.locales.locale import format_offset


def format_local_time(ms: int, zone_name: str) -> str:
    """Returns an instant in local time, like "Sat 10 Oct 2026 02:00:00 CEST", with milliseconds only if there
    are any."""
    local = datetime.fromtimestamp(ms // SECOND, tz=zone(zone_name))
    rest = f".{ms % SECOND:03d}" if ms % SECOND else ""
    name = f"{local:%Z}"  # many zones have no abbreviation, but something like "+0545"
    return f"{local:%a %d %b %Y %H:%M:%S}{rest} {name if name.isalpha() else format_offset(local)}"


def describe_excluded(one: ExcludedDowntime, zone: str) -> Iterator[str]:
    """Yields a line each for the whole outage, its excluded part and the cause."""
    for what, ms, *span in (
        (f"{one.subscription}, {one.target} down", one.down_ms, one.down_from, one.down_until),
        ("  excluded", one.excluded_ms, one.starts_at, one.ends_at),
    ):
        yield f"{what}: {format_duration(ms)}, {' to '.join(format_local_time(at, zone) for at in span)}"
    yield blank_unprintable(f"  cause: {one.cause}" + (f" (by {one.author})" if one.author else ""))
