"""The question before a target is removed, with the subscriptions that would no longer be measured."""

from __future__ import annotations

from functools import partial

from fastapi.responses import Response

from services.console.screens.targets.screen import SCREEN, address_of
from services.console.staff.request import StaffRequest

_NAMED_MOST = 1_000


@SCREEN.get("/{target}/remove")
def ask_before_removal(request: StaffRequest, target: str) -> Response:
    """Names the subscriptions that depend on the target, today or later."""
    details = request.status.get(address_of(target))
    read = partial(request.billing.get, "/dependents", target=target, or_later=True, limit=_NAMED_MOST)
    dependents = next(iter(request.call_all({"dependents": read})["dependents"] or ()), None)
    request.customers.read_names(one["account"] for one in (dependents or {}).get("subscriptions", ()))
    return request.render("remove.html", target=details, address=address_of(target), dependents=dependents)
