"""The time zone of the accepted terms, for those who have no copy of them: the console and commands."""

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
    """The zone of the terms, or before the first ones that of the vendor's profile."""
    return ask_zone() or KnownProfile(SUPPORT.call).read().zone or BUILT_IN.zone


def ask_zone() -> str | None:
    """The zone, as the status service knows it, or support while that is away. None where no terms were
    accepted yet, or neither says so."""
    with suppress(RequestRefused, TokenMissing):
        versions = STATUS.call(LIST_TERMS, timeout_s=_TIMEOUT_S)
        return next((one.zone for one in versions if one.effective_on and one.verdict == "accepted"), None)
    with suppress(RequestRefused, TokenMissing):
        return SUPPORT.call(GET_SETUP, timeout_s=_TIMEOUT_S).terms_zone
    return None
