"""Reads events as release 0.6.0 did, wherever that keeps the bytes of a stored history (docs/adr/0046)."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from garant import events
from services.sla.projections.engine.history import History, InvalidEvent

_NEW_FIELDS: dict[type, dict[str, Any]] = {
    events.SubscriptionStarted: {"predecessor": None},
    events.SubscriptionStartedV2: {"predecessor": None},
    events.SubscriptionCancelled: {"successor": None},
    events.TicketOpened: {"moved": False, "restores": None},
    events.TicketWithdrawn: {"merged_into": None, "void": False},
}
"""The fields that release 0.6.0 did not know, with their defaults."""

_UNKNOWN_TYPE = "Invalid value 'RulesCorrected' - at `$.type`"
"""The words in which release 0.6.0 rejected this type. They are part of the running digest."""


def effective_event(history: History, event: events.Event, source: events.Source | None) -> events.Event:
    """Returns the event of a journal entry as the projection applies it: before the marker `RulesCorrected`,
    without its new fields. Raises InvalidEvent for a marker that somebody published on an input topic."""
    if source is not None and type(event) is events.RulesCorrected:
        raise InvalidEvent(_UNKNOWN_TYPE)
    return event if history.rules_corrected else without_new_fields(event)


def without_new_fields(event: events.Event) -> events.Event:
    """Returns `event` with the defaults in the fields that release 0.6.0 did not know."""
    defaults = _NEW_FIELDS.get(type(event))
    return event if defaults is None else replace(event, **defaults)
