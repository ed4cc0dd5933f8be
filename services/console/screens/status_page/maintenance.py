"""The pages that plan, change and cancel maintenance."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fastapi.responses import Response

from garant.client import quote_path
from garant.client.status.maintenance import (
    CANCEL_MAINTENANCE,
    CHANGE_MAINTENANCE,
    GET_MAINTENANCE,
    PLAN_MAINTENANCE,
    MaintenanceResponse,
    Phase,
)
from garant.client.status.page import GET_PAGE
from garant.time import DAY, HOUR, format_instant, parse_instant
from services.console.pages.forms import local_moment
from services.console.screens.status_page.audience import read_audience, read_notify
from services.console.screens.status_page.screen import (
    SCREEN,
    TEXT_MOST,
    TITLE_MOST,
    WRITERS,
    Chosen,
    form_values,
    pick,
    pick_targets,
    read_components,
    read_texts,
)
from services.console.staff.request import RequestContext, StaffRequest
from shared.calendar import day_start, local_date

_OVER = (Phase.DONE, Phase.CANCELLED)
_MAX_NAMED = 20
_USUAL_MOST_MS = 7 * DAY
"""Longer maintenance needs confirmation: the date may be mistyped, and subscribers are emailed at once."""


@SCREEN.get("/maintenance/new")
def begin(request: StaffRequest, component: Chosen = (), target: Chosen = ()) -> Response:
    """Shows the form for new maintenance, preset to the evening in two days, with each `component` and
    `target` chosen."""
    evening = day_start(local_date(request.now + 2 * DAY, request.zone), request.zone) + 20 * HOUR
    return _render_form(request, None, evening, evening + 2 * HOUR, component, target)


@SCREEN.post("/maintenance/new", *WRITERS)
def plan(request: StaffRequest) -> Response:
    """Announces maintenance."""
    body = _read_plan(request) | {
        "components": read_components(request.form),
        "targets": pick_targets(request),
    }
    if not body["components"] and not body["targets"]:
        request.form.refuse("components", "form_choose")
    if not request.form.errors:
        with request.form.sending():
            planned = request.status.call(PLAN_MAINTENANCE, body=body, key=request.form.key)
            request.announce("status-page", planned.maintenance)
            return request.redirect(_address(planned.maintenance), request.locale.text("announced"))
    return begin(request)


@SCREEN.get("/maintenance/{maintenance}")
def show(request: StaffRequest, maintenance: str) -> Response:
    """Shows a maintenance, which can be edited until it is over."""
    details = request.status.call(GET_MAINTENANCE, maintenance)
    return _render_form(request, details, parse_instant(details.starts_at), parse_instant(details.ends_at))


@SCREEN.post("/maintenance/{maintenance}", *WRITERS)
def change(request: StaffRequest, maintenance: str) -> Response:
    """Saves a maintenance's new texts and times."""
    body, stored = _read_plan(request), dict(request.status.call(GET_MAINTENANCE, maintenance))
    # The fields have no seconds, so an untouched time must not be read back from them.
    body |= {name: stored[name] for name in ("starts_at", "ends_at") if request.form.is_unchanged(name)}
    if not request.form.errors and not _is_over(request, maintenance):
        with request.form.sending():
            request.status.call(CHANGE_MAINTENANCE, maintenance, body=body)
            request.announce("status-page", maintenance)
            return request.redirect(_address(maintenance), request.locale.text("saved"))
    return show(request, maintenance)


@SCREEN.post("/maintenance/{maintenance}/cancel", *WRITERS)
def cancel(request: StaffRequest, maintenance: str) -> Response:
    """Cancels the maintenance, or ends it now if it has begun."""
    if not _is_over(request, maintenance):
        with request.form.sending():
            request.status.call(CANCEL_MAINTENANCE, maintenance, **read_notify(request.form))
            request.announce("status-page", maintenance)
            return request.redirect(_address(maintenance), request.locale.text("cancelled"))
    return show(request, maintenance)


def _render_form(
    request: RequestContext,
    maintenance: MaintenanceResponse | None,
    starts_at: int,
    ends_at: int,
    chosen: Sequence[str] = (),
    targets: Sequence[str] = (),
) -> Response:
    written = [*maintenance.title, *maintenance.text] if maintenance else []
    kept = maintenance.component_details if maintenance else ()
    return request.render(
        "maintenance.html",
        **form_values(request, request.status.call(GET_PAGE), written, kept),
        maintenance=maintenance,
        chosen=chosen,
        targets=request.pickers["targets"].read_names(
            maintenance.targets[:_MAX_NAMED] if maintenance else targets
        ),
        reach=read_audience(request, chosen, targets, maintenance),
        title=pick(request, maintenance.title) if maintenance else "",
        text=pick(request, maintenance.text) if maintenance else "",
        address=_address(maintenance.maintenance) if maintenance else "/status-page/maintenance/new",
        is_over=maintenance is not None and maintenance.phase in _OVER,
        starts_at=local_moment(starts_at, request.zone)[:16],  # to the minute
        ends_at=local_moment(ends_at, request.zone)[:16],
    )


def _read_plan(request: RequestContext) -> dict[str, Any]:
    form = request.form
    starts_at, ends_at = form.moment("starts_at", request.zone), form.moment("ends_at", request.zone)
    if starts_at is not None and ends_at is not None:
        if ends_at <= starts_at:
            form.refuse("ends_at", "ends_before")
        elif ends_at <= request.now:
            form.refuse("ends_at", "ends_in_past")
        elif ends_at - starts_at > _USUAL_MOST_MS:
            days = request.locale.duration(ends_at - starts_at)
            form.ask("ends_at", days, "unusually_long", duration=days)
    return {
        **read_notify(form),
        "title": read_texts(form, "title", TITLE_MOST),
        "text": read_texts(form, "text", TEXT_MOST),
        "starts_at": None if starts_at is None else format_instant(starts_at),
        "ends_at": None if ends_at is None else format_instant(ends_at),
    }


def _is_over(request: RequestContext, maintenance: str) -> bool:
    """Whether the maintenance is over. If so, adds a form error, which says who cancelled it, if anybody
    did."""
    details = request.status.call(GET_MAINTENANCE, maintenance)
    if details.phase not in _OVER:
        return False
    last = next(iter(details.changes), None)
    if last is not None and last.action == "cancelled":
        who = request.who_and_when(last.author, last.at)
        request.form.errors[""] = request.locale.text("cancelled_already", **who)
    else:
        request.form.errors[""] = request.locale.text("over_already")
    return True


def _address(maintenance: str) -> str:
    return f"/status-page/maintenance/{quote_path(maintenance)}"
