"""Defines the Locations screen, and helpers for the modules that add pages to it."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlsplit

from fastapi.responses import Response

from garant.client import quote_path
from garant.client.status.locations import LocationToken
from services.console.screens.customers.target_picker import TargetPicker
from services.console.staff.request import RequestContext
from services.console.staff.screen import Screen
from shared.locations.protocol import MONITOR_PATH
from shared.security.ip_addresses import is_loopback_host

SCREEN = Screen("locations", position=6, shortcut="l", parent="targets")


def address_of(location: str) -> str:
    return f"/locations/{quote_path(location)}"


def is_local(url: str | None) -> bool:
    """Whether the receiver's URL is a loopback address, which other machines cannot reach."""
    return url is not None and is_loopback_host(urlsplit(url).hostname or "")


def read_settings(request: RequestContext, picker: TargetPicker, *, is_monitor: bool) -> dict[str, Any]:
    """Reads the fields shared by the forms that add and change a location, for the status service."""
    form = request.form
    # An agent can only probe a target that has a check.
    every = [one.target for one in picker.offered if is_monitor or one.checks] if "all" in form.values else []
    if "all" in form.values and picker.is_away:  # an empty list would take all targets from the location
        form.refuse("targets", "targets_away")
    settings: dict[str, Any] = {"targets": every if "all" in form.values else picker.read()}
    if is_monitor:
        minutes = form.number("silent_after_minutes", 1, 10_080) if "sign_of_life" in form.values else 0
        settings |= {"trusted": "trusted" in form.values, "silent_after_minutes": minutes}
    if (repeats := "repeats_every_minutes") in form.values:
        settings[repeats] = form.number(repeats, 0, 1_440) if form.values[repeats].strip() else 0
    return settings


def show_token(request: RequestContext, answer: LocationToken) -> Response:
    """Renders the only page that shows a token. A reload opens the location's page, where an admin can
    replace the token if it was lost."""
    address, url = address_of(answer.location.location), answer.receiver_url
    page = request.render(
        "token.html",
        answer=answer,
        address=address,
        is_local=is_local(url),
        monitor_address=f"{url}{MONITOR_PATH}/{answer.token}",
    )
    page.headers["HX-Push-Url"] = address
    return page
