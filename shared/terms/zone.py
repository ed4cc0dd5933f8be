"""The time zone of the accepted terms, for those who have no copy of them: the console and commands."""

from __future__ import annotations

from contextlib import suppress

from shared.contracts.client import STATUS, SUPPORT, RequestRefused
from shared.security.tokens import TokenMissing

_TIMEOUT_S = 3.0


def ask_zone() -> str | None:
    """The zone, as the status service knows it, or support while that is away. None where no terms were
    accepted yet, or neither says so."""
    with suppress(RequestRefused, TokenMissing):
        versions = STATUS._replace(timeout_s=_TIMEOUT_S).get("/terms")
        published = (one for one in versions if one["effective_on"] is not None)
        return next(
            (one["terms"]["zone"] for one in published if one.get("verdict", "accepted") == "accepted"), None
        )
    with suppress(RequestRefused, TokenMissing):
        zone: str | None = SUPPORT._replace(timeout_s=_TIMEOUT_S).get("/setup").get("terms_zone")
        return zone
    return None
