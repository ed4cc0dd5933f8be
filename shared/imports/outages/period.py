"""Parses what people type for the period that a former monitor observed: its time zone and its end."""

from __future__ import annotations

from shared import calendar
from shared.user_input.dates import DateOrder, read_date, read_moment
from shared.user_input.errors import UnreadableValue


def read_zone(text: str) -> str:
    """Returns the proper spelling of a time zone's name, ignoring case. Raises UnreadableValue if unknown."""
    try:
        return calendar.spell_zone(text.strip())
    except calendar.UnknownZone:
        raise UnreadableValue(
            "zone", text, "is not a time zone; write it like UTC or Europe/Zurich"
        ) from None


def read_period_end(text: str, zone: str, now: int, order: DateOrder | None = None) -> int:
    """Parses the end of the observed period (ms). A date without a time includes that whole day, except that
    today ends at `now`. Raises UnreadableValue."""
    instant = read_moment(text, zone, order=order)
    if ":" in text:
        return instant
    try:
        day = read_date(text, order=order)
    except UnreadableValue:
        return instant
    return now if day == calendar.local_date(now, zone) else calendar.next_day_start(day, zone)
