"""Removes a target, after a preview of the subscriptions that lose it."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import Role
from garant.client.status.targets import GET_TARGET, TargetDetailsResponse
from services.console.screens.customers.target_picker import TargetPicker
from services.console.screens.targets.screen import SCREEN, address_of
from services.console.staff.request import RequestContext, StaffRequest
from shared.targets.removal import TargetUses, fetch_uses, remove_target

_NAMED_MOST = 100


@SCREEN.get("/{target}/remove")
def ask_before_removal(request: StaffRequest, target: str) -> Response:
    """Names the subscriptions that depend on the target, today or later."""
    details = request.status.call(GET_TARGET, target)
    return _render(request, details, fetch_uses(request.billing, details))


@SCREEN.post("/{target}/remove", Role.OPERATIONS)
def remove(request: StaffRequest, target: str) -> Response:
    """Takes the target out of its subscriptions and ends its probing. If the number of subscriptions has
    changed since the preview, the preview is shown again."""
    form, details = request.form, request.status.call(GET_TARGET, target)
    uses, picked = fetch_uses(request.billing, details), TargetPicker(request).read()
    if details.source == "file":
        form.refuse("", "remove_from_file")
    elif uses.subscriptions and form.values.get("seen") != str(len(uses.subscriptions)):
        form.refuse("", "remove_outdated")
    elif target in picked or len(picked) > 1:
        form.refuse("targets", "replacement_wrong")
    elif uses.needs_replacement and not picked and "no_replacement" not in form.values:
        form.refuse("targets", "replacement_needed")
    if not form.errors:
        with form.sending():
            remove_target(request.billing, request.status, uses, next(iter(picked), None))
            return request.redirect("/targets", request.locale.text("removed", target=target))
    return _render(request, details, uses)


def _render(request: RequestContext, details: TargetDetailsResponse, uses: TargetUses) -> Response:
    listed = sorted(uses.subscriptions, key=uses.is_last_of, reverse=True)[:_NAMED_MOST]
    return request.render(
        "remove.html", target=details, address=address_of(uses.target), uses=uses, listed=listed
    )
