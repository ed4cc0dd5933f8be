"""The time zone in which the console shows times and interprets the times that people type."""

from __future__ import annotations

from garant.time import MINUTE, SECOND
from services.console.settings import ConsoleSettings
from shared.clock import Clock
from shared.terms.zone import ask_zone

_ASK_AFTER_MS = 5 * SECOND
"""How often to ask the services for the time zone while there are no terms. Once the first terms are
published, only a restore can change the zone."""
_CHECK_AFTER_MS = 10 * MINUTE


class ConsoleZone:
    """Provides the console's time zone: GARANT_CONSOLE_ZONE if it is set, or else the zone of the terms."""

    def __init__(self, settings: ConsoleSettings, clock: Clock) -> None:
        self._settings, self._clock = settings, clock
        self._of_terms: str | None = None
        self._ask_at = self._doubt_until = 0

    def read(self, chosen: str = "") -> str:
        """Returns the first of these that is set: GARANT_CONSOLE_ZONE, the zone of the terms, `chosen`, the
        default. Blocks now and then to ask the services for the zone of the terms."""
        if "zone" in self._settings.model_fields_set:
            return self._settings.zone
        now = self._clock()
        if now >= self._ask_at or (self._of_terms is None and now < self._doubt_until):
            self._of_terms = ask_zone() or self._of_terms
            self._ask_at = self._clock() + (_CHECK_AFTER_MS if self._of_terms else _ASK_AFTER_MS)
        return self._of_terms or chosen or self._settings.zone

    def doubt(self) -> None:
        """Makes `read` bypass its cache for five seconds if no terms are known yet. Use it when a form is
        submitted, which may contain a time or publish the first terms."""
        self._doubt_until = self._clock() + _ASK_AFTER_MS
