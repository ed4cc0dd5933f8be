"""Reads the vendor's profile from support."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from garant.client import RequestRefused
from garant.client.support.profile import GET_PROFILE, Profile
from garant.client.tokens import TokenMissing
from shared.clock import Clock, wall_clock
from shared.locales.locale import format_for_country
from shared.web.peer_client import PeerAway

ASK_EVERY_S = 10
_TIMEOUT_S = 3.0


class KnownProfile:
    """Caches the vendor's profile, so that it stays available while the support service is unreachable. `ask`
    makes the request: pass `SUPPORT.call` in the console and commands, and `PeerClient.get` in a service.
    `last` is the cached profile, or None until support has answered."""

    def __init__(self, ask: Callable[..., Any], clock: Clock = wall_clock) -> None:
        self._ask, self._clock, self._ask_at = ask, clock, 0
        self.last: Profile | None = None

    def keep(self, profile: Profile) -> None:
        """Caches the profile, and makes this process format numbers and dates for its country."""
        self.last = profile
        format_for_country(profile.country)

    def read(self) -> Profile:
        """Returns the profile, which is empty until support has answered. At most once in `ASK_EVERY_S`
        seconds, a call blocks while it asks support again."""
        if self._clock() >= self._ask_at:
            self._ask_at = self._clock() + ASK_EVERY_S * 1_000
            with suppress(RequestRefused, PeerAway, TokenMissing):
                self.keep(self._ask(GET_PROFILE, timeout_s=_TIMEOUT_S))
        return self.last or GET_PROFILE.read({})
