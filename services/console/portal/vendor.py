"""Whose portal it is, as support knows it."""

from __future__ import annotations

from contextlib import suppress

from msgspec import Struct

from shared.clock import Clock
from shared.contracts.client import RequestRefused, ServiceClient
from shared.contracts.support.portal import GET_VENDOR
from shared.security.tokens import TokenMissing
from shared.terms.model import BUILT_IN
from shared.time import SECOND

_ASK_AFTER_MS = 10 * SECOND
_TIMEOUT_S = 3.0


class Vendor(Struct, frozen=True):
    """The vendor's name, the address that customers write to, and the time zone of the terms."""

    name: str = ""
    address: str = ""
    zone: str = BUILT_IN.zone


class KnownVendor:
    """Keeps support's last answer, so that pages have a name also while support is away."""

    def __init__(self, support: ServiceClient, clock: Clock) -> None:
        self._support, self._clock = support._replace(timeout_s=_TIMEOUT_S), clock
        self._vendor: Vendor | None = None
        self._ask_at = 0

    def read(self) -> Vendor:
        """The vendor. Now and then it waits for support."""
        if self._vendor is None or self._clock() >= self._ask_at:
            self._ask_at = self._clock() + _ASK_AFTER_MS
            with suppress(RequestRefused, TokenMissing):
                found = self._support.call(GET_VENDOR)
                self._vendor = Vendor(found.name, found.address, found.zone)
        return self._vendor or Vendor()
