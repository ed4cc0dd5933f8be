"""Validates time zone names, and suggests the zone that somebody probably meant."""

from __future__ import annotations

from shared.calendar import list_zones
from shared.user_input.errors import UnreadableValue
from shared.user_input.words import nearest, word_keys

_ABBREVIATIONS = {
    "America/Los_Angeles": ("PT", "PST", "PDT", "Pacific", "Pacific Time", "San Francisco"),
    "America/Denver": ("MT", "MDT", "Mountain Time"),
    "America/Chicago": ("CT", "CST", "CDT", "Central Time"),
    "America/New_York": ("ET", "EDT", "Eastern", "Eastern Time"),
    "Asia/Kolkata": ("IST",),
    "Asia/Tokyo": ("JST",),
    "Australia/Sydney": ("AEST", "AEDT"),
    "Europe/London": ("BST",),
    "Europe/Zurich": ("CEST", "MEZ", "MESZ"),
}
"""Informal zone names found on SLA pages. Some are ambiguous, so they are used only for suggestions."""


def read_zone(text: str) -> str:
    """Returns `text` if it is a time zone's exact name. Raises UnreadableValue, with a suggestion if any."""
    if text in list_zones():
        return text
    suggestion = suggest_zone(text)
    advice = f"did you mean {suggestion}?" if suggestion else "use a name like Europe/Zurich"
    raise UnreadableValue("zone", text, f"is not a time zone; {advice}")


def suggest_zone(typed: str) -> str | None:
    """The zone that "europe/berlin", "New York", "PST" or "Europe/Zurick" may stand for."""
    keys, zones = word_keys(typed[:200]), list_zones()
    cities = {name.rpartition("/")[2]: name for name in zones[::-1]}
    short = {one: name for name, some in _ABBREVIATIONS.items() for one in some}
    names = short | {name: name for name in zones}
    if any(sign in typed for sign in "+-") and any(map(str.isdigit, typed)):
        return None  # Etc/GMT+1 looks like GMT+1, and is an hour behind UTC
    for some in (names, cities):
        if found := next((name for one, name in some.items() if keys & word_keys(one)), None):
            return found
    return cities.get(nearest(typed.rpartition("/")[2], cities) or "")
