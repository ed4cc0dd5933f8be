"""One location: what it has reported, and the forms that change it."""

from __future__ import annotations

from typing import Any

from fastapi.responses import Response

from garant.choices import Role
from garant.client.status.locations import (
    CHANGE_LOCATION,
    GET_LOCATION,
    GET_RECEIVER,
    REMOVE_LOCATION,
    REPLACE_LOCATION_TOKEN,
)
from garant.client.status.targets import ADD_TARGET
from services.console.screens.customers.target_picker import TargetPicker
from services.console.screens.locations.screen import SCREEN, address_of, is_local, read_settings, show_token
from services.console.staff.request import RequestContext, StaffRequest
from shared.locations.monitors import remove_test_prefix
from shared.locations.setup import describe_setup
from shared.targets.names import TargetNames


@SCREEN.get("/{location}")
def show(request: StaffRequest, location: str) -> Response:
    """Shows a location's page, which never includes its token."""
    details, url = request.status.call(GET_LOCATION, location), request.status.call(GET_RECEIVER).url
    return request.render(
        "location.html",
        location=details,
        address=address_of(location),
        url=url,
        is_local=is_local(url),
        target_names=TargetPicker(request, sources=("console",)).probed,
        remove_test_prefix=remove_test_prefix,
        setup=describe_setup(details.monitor, url or "", "•" * 12, details.repeats_every_minutes),
    )


@SCREEN.get("/{location}/change")
def edit(request: StaffRequest, location: str) -> Response:
    """Shows the form for the location's targets and, for a monitor, whether its reports are trusted."""
    details = request.status.call(GET_LOCATION, location)
    picker = TargetPicker(request, details.targets, sources=("console",))
    return request.render("change.html", location=details, address=address_of(location), picker=picker)


@SCREEN.post("/{location}/change", Role.ADMIN)
def change(request: StaffRequest, location: str) -> Response:
    """Saves the location's targets and settings."""
    details = request.status.call(GET_LOCATION, location)
    picker = TargetPicker(request, details.targets, sources=("console",))
    settings = read_settings(request, picker, is_monitor=details.monitor is not None)
    return _save(request, location, settings) or edit(request, location)


@SCREEN.post("/{location}/names", Role.ADMIN)
def assign_name(request: StaffRequest, location: str) -> Response:
    """Maps a name used in a monitor's reports to one of Garant's targets, or removes that mapping. If the
    person asks for a new target, the target is created without checks."""
    form, known = request.form, TargetNames(TargetPicker(request, sources=("console",)).probed)
    name, then, target = form.values.get("name", ""), form.values.get("then"), None
    if then == "add":
        # A second click finds the target that the first one has added.
        with form.sending():
            body = {"name": form.line("name", 200), "locations": [location]}
            target = known.find(name) or request.status.call(ADD_TARGET, body=body).target
    elif then != "undo":
        target = request.pickers["console-targets"].read_one("target")
    return _save(request, location, {"names": {name: target}}) or show(request, location)


@SCREEN.post("/{location}/settle", Role.OPERATIONS, Role.ADMIN)
def settle(request: StaffRequest, location: str) -> Response:
    """Ends outages that a monitor never reported as over: the one named in `clear`, or all that the monitor
    has stopped repeating. `dismiss` lists suggested corrections, or warnings of untested targets, to hide."""
    body = {"dismiss": request.form.values.get("dismiss", "").split()}
    if name := request.form.values.get("clear"):
        body["clear"] = [name]
    if "clear_expired" in request.form.values:
        names = request.status.call(GET_LOCATION, location).names
        body["clear"] = [one.name for one in names if one.has_expired]
    return _save(request, location, body) or show(request, location)


def _save(request: RequestContext, location: str, body: dict[str, Any]) -> Response | None:
    """Saves a change to the location and redirects to its page. Returns None if the form has errors."""
    if not request.form.errors:
        with request.form.sending():
            request.status.call(CHANGE_LOCATION, location, body=body)
            done = request.locale.text("outage_ended" if "clear" in body else "location_saved")
            return request.redirect(address_of(location), done)
    return None


@SCREEN.get("/{location}/token")
@SCREEN.get("/{location}/remove")
def ask_first(request: StaffRequest, location: str) -> Response:
    """Shows the confirmation page for replacing the token or removing the location."""
    details, action = request.status.call(GET_LOCATION, location), request.request.url.path.rpartition("/")[2]
    return request.render("question.html", location=details, address=address_of(location), action=action)


@SCREEN.post("/{location}/token", Role.ADMIN)
def replace_token(request: StaffRequest, location: str) -> Response:
    """Replaces the location's token and shows the new one. The old token stops working."""
    with request.form.sending():
        return show_token(request, request.status.call(REPLACE_LOCATION_TOKEN, location))
    return ask_first(request, location)


@SCREEN.post("/{location}/remove", Role.ADMIN)
def remove(request: StaffRequest, location: str) -> Response:
    """Removes the location, also from its targets."""
    with request.form.sending():
        request.status.call(REMOVE_LOCATION, location)
        return request.redirect("/locations", request.locale.text("location_removed", location=location))
    return ask_first(request, location)
