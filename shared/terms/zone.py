"""Fetches the accepted terms' time zone for the console and commands, which have no copy of the terms."""

from __future__ import annotations

from contextlib import suppress

from garant.client import STATUS, SUPPORT, RequestRefused
from garant.client.status.terms import LIST_TERMS
from garant.client.support.setup import GET_SETUP
from garant.client.tokens import TokenMissing
from garant.terms import BUILT_IN
from shared.profile.reader import KnownProfile

_TIMEOUT_S = 3.0


def ask_working_zone() -> str:
    """Returns the terms' time zone, or else the zone in the vendor's profile, or else the built-in zone."""
    return ask_zone() or KnownProfile(SUPPORT.call).read().zone or BUILT_IN.zone


def ask_zone() -> str | None:
    """Asks the status service for the terms' time zone, or support if the status service is unreachable.
    Returns None if no terms were accepted yet, or if neither service answers."""
    with suppress(RequestRefused, TokenMissing):
        versions = STATUS.call(LIST_TERMS, timeout_s=_TIMEOUT_S)
        return next((one.zone for one in versions if one.effective_on and one.verdict == "accepted"), None)
    with suppress(RequestRefused, TokenMissing):
        return SUPPORT.call(GET_SETUP, timeout_s=_TIMEOUT_S).terms_zone
    return None
