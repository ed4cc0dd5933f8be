"""The Tickets screen, to which this package's modules add their pages."""

from __future__ import annotations

from garant.time import MINUTE
from services.console.staff.request import RequestContext
from services.console.staff.screen import Screen
from shared.pages.errors import SignInNeeded

SCREEN = Screen("tickets", position=2, shortcut="t", needs="tickets", is_routine=True)

SEVERITIES = ("down", "serious", "moderate", "limited")
KINDS = ("account", "bug", "global", "unclassified")
_CLOCK_SKEW_MS = 5 * MINUTE
"""How far in the future a typed time may be, since a watch can be fast. Support then checks it again."""


def read_customer(request: RequestContext, *, required: bool = True) -> str | None:
    """The customer who was chosen in the field `account`."""
    return request.pickers["customers"].read_one("account", required=required)


def read_past_moment(request: RequestContext, name: str) -> int | None:
    """Reads a time (ms) from the field `name`, and refuses a future time. Returns None if it is empty.
    Raises SignInNeeded in a restricted session, because backdating can cause a credit or take one back."""
    at = request.form.moment(name, request.zone, required=False)
    if at is not None and request.is_restricted:
        raise SignInNeeded
    if at is not None and at > request.now + _CLOCK_SKEW_MS:
        request.form.refuse(name, "in_the_future")
    return at
