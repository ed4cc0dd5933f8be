"""The time zone in which the console shows instants, and reads those that people type."""

from __future__ import annotations

from garant.time import MINUTE, SECOND
from services.console.settings import ConsoleSettings
from shared.clock import Clock
from shared.terms.zone import ask_zone

_ASK_AFTER_MS = 5 * SECOND
"""While no terms are known. The first ones fix the zone, and only a restore can undo that."""
_CHECK_AFTER_MS = 10 * MINUTE


class ConsoleZone:
    """GARANT_CONSOLE_ZONE where it is set, else the zone of the terms."""

    def __init__(self, settings: ConsoleSettings, clock: Clock) -> None:
        self._settings, self._clock = settings, clock
        self._of_terms: str | None = None
        self._ask_at = self._doubt_until = 0

    def read(self, chosen: str = "") -> str:
        """The zone; before the first terms, the `chosen` one. Now and then it waits for the services."""
        if "zone" in self._settings.model_fields_set:
            return self._settings.zone
        now = self._clock()
        if now >= self._ask_at or (self._of_terms is None and now < self._doubt_until):
            self._of_terms = ask_zone() or self._of_terms
            self._ask_at = self._clock() + (_CHECK_AFTER_MS if self._of_terms else _ASK_AFTER_MS)
        return self._of_terms or chosen or self._settings.zone

    def doubt(self) -> None:
        """Makes `read` ask each time for a moment, unless terms are known: a form may have a time in it, or
        publish the first ones."""
        self._doubt_until = self._clock() + _ASK_AFTER_MS
