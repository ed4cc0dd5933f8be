"""The form that adds an agent on another machine, or another monitor, as a location."""

from __future__ import annotations

import re

from fastapi.responses import Response

from garant.choices import Role
from garant.client.status.locations import ADD_LOCATION, GET_RECEIVER, LIST_LOCATIONS
from services.console.screens.customers.target_picker import TargetPicker
from services.console.screens.locations.screen import SCREEN, is_local, read_settings, show_token
from services.console.staff.request import RequestContext, StaffRequest
from shared.locations.formats import FORMATS
from shared.targets.checks import TARGET

_KINDS = ("agent", *FORMATS)


@SCREEN.get("/new")
def begin(request: StaffRequest) -> Response:
    """Shows the form for a new location, or explains how to switch the receiver on if it is off."""
    return _render_form(request, TargetPicker(request, sources=("console",)))


@SCREEN.post("/new", Role.ADMIN)
def add(request: StaffRequest) -> Response:
    """Adds the location, and shows its token."""
    form, picker = request.form, TargetPicker(request, sources=("console",))
    name, kind = form.line("location"), form.choice("kind", _KINDS)
    if name == "new" or not re.fullmatch(TARGET, name):
        form.refuse("location", "name_wrong")
    if any(one.location == name for one in request.status.call(LIST_LOCATIONS)):
        form.refuse("location", "name_taken")  # also if the response with the token was lost
        return _render_form(request, picker, taken=name)
    monitor = kind if kind in FORMATS else None
    body = {"location": name, "monitor": monitor} | read_settings(request, picker, is_monitor=bool(monitor))
    if not form.errors:
        with form.sending():
            return show_token(request, request.status.call(ADD_LOCATION, body=body))
    return _render_form(request, picker)


def _render_form(request: RequestContext, picker: TargetPicker, taken: str = "") -> Response:
    url = request.status.call(GET_RECEIVER).url
    return request.render(
        "new.html", kinds=_KINDS, url=url, is_local=is_local(url), picker=picker, taken=taken
    )
