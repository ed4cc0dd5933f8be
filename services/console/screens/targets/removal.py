"""The confirmation page for removing a target, with the subscriptions that would no longer be measured."""

from __future__ import annotations

from fastapi.responses import Response

from garant.client.status.targets import GET_TARGET
from services.console.screens.targets.dependents import read_dependents
from services.console.screens.targets.screen import SCREEN, address_of
from services.console.staff.request import StaffRequest

_NAMED_MOST = 1_000


@SCREEN.get("/{target}/remove")
def ask_before_removal(request: StaffRequest, target: str) -> Response:
    """Names the subscriptions that depend on the target, today or later."""
    details = request.status.call(GET_TARGET, target)
    dependents = read_dependents(request, [target], or_later=True, limit=_NAMED_MOST).get(target)
    return request.render("remove.html", target=details, address=address_of(target), dependents=dependents)
