"""The form section in which staff choose a post's recipients, and see their number before sending."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fastapi.responses import Response
from msgspec import Struct

from garant.client import RequestRefused
from garant.client.status.audience import GET_AUDIENCE, Audience
from garant.client.status.incidents import IncidentResponse
from garant.client.status.maintenance import MaintenanceResponse
from garant.time import format_instant
from services.console.screens.status_page.screen import SCREEN, WRITERS, read_components, read_targets
from services.console.staff.request import RequestContext, StaffRequest
from shared.pages.forms import Form


class Reach(Struct, frozen=True):
    """The recipients of a post. `audience` is None if they cannot be counted now. `fixed` holds the hidden
    form fields that describe the post's incident or maintenance."""

    audience: Audience | None
    is_private: bool
    fixed: dict[str, str]


def read_audience(
    request: RequestContext,
    components: Sequence[str] = (),
    targets: Sequence[str] = (),
    post: IncidentResponse | MaintenanceResponse | None = None,
) -> Reach:
    """Counts the recipients of a post about `components` and `targets`, or about those selected in the form
    if it was submitted."""
    values = request.form.values
    if "asks_audience" in values:
        components, targets = read_components(request.form), read_targets(request.form)
    fixed = {
        name: values[name]
        for name in ("private", "since", "until", "incident", "maintenance")
        if name in values
    }
    if isinstance(post, MaintenanceResponse):
        fixed = {"since": post.starts_at, "until": post.ends_at, "maintenance": post.maintenance}
        fixed["private"] = "" if post.components else "yes"
    elif post:
        fixed = {"since": post.opened_at, "until": post.resolved_at or ""}
        fixed["incident"] = post.incident
        fixed["private"] = "yes" if post.is_private else ""
    is_private = bool(fixed.get("private", (targets or values.get("targets")) and not components))
    if request.request.method == "GET" and "garant-live" in request.request.headers:
        return Reach(None, is_private, fixed)  # a self-reloading page keeps its earlier count
    form = Form(values, request.locale)  # a copy, so that an unfinished date of maintenance shows no error
    times = {
        name: format_instant(at) if (at := form.moment(name, request.zone)) else fixed.get(hidden) or None
        for name, hidden in (("starts_at", "since"), ("ends_at", "until"))
    }
    query: dict[str, Any] = {"component": components, "target": targets, "private": is_private, **times}
    query |= {name: fixed.get(name) for name in ("incident", "maintenance")}
    try:
        audience = request.status.call(GET_AUDIENCE, **query)
    except RequestRefused:  # staff must still be able to notify customers
        return Reach(None, is_private, fixed)
    request.customers.read_names(one.account for one in audience.unreachable[:5])
    return Reach(audience, is_private, fixed)


def read_notify(form: Form) -> dict[str, Any]:
    """Returns a post's `notify_subscribers` and `notify_customers`, or {} if the form did not ask."""
    names = ("notify_subscribers", "notify_customers") if "asks_audience" in form.values else ()
    return {name: name in form.values for name in names}


@SCREEN.post("/audience", *WRITERS, is_routine=True)
def count(request: StaffRequest) -> Response:
    """Counts the recipients again after a field has changed, and renders only that part of the form."""
    return request.render(
        "audience.html", reach=read_audience(request), id=request.form.values.get("sent", "")
    )
