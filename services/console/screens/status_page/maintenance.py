"""The pages that plan, change and cancel maintenance."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fastapi.responses import Response

from garant.choices import Role
from garant.client import quote_path
from garant.client.status.maintenance import (
    CANCEL_MAINTENANCE,
    CHANGE_MAINTENANCE,
    GET_MAINTENANCE,
    GET_MAINTENANCE_COST,
    PLAN_MAINTENANCE,
    RESTORE_MAINTENANCE,
    REVIEW_MAINTENANCE,
    MaintenanceCost,
    MaintenanceResponse,
    Phase,
)
from garant.client.status.page import GET_PAGE
from garant.time import DAY, HOUR, format_instant, parse_instant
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
from shared.pages.forms import local_moment
from shared.web.refusals import ignore_refusal

_OVER = (Phase.DONE, Phase.CANCELLED)
_MAX_NAMED = 20
_TIMES = ("starts_at", "ends_at")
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
            request.announce("status-page")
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
    details = request.status.call(GET_MAINTENANCE, maintenance)
    body = _read_plan(request, details)
    if not request.form.errors and (details.awaits_recovery or not _is_over(request, maintenance)):
        with request.form.sending():
            request.status.call(CHANGE_MAINTENANCE, maintenance, body=body)
            request.announce("status-page")
            return request.redirect(_address(maintenance), request.locale.text("saved"))
    return show(request, maintenance)


@SCREEN.post("/maintenance/{maintenance}/cancel", *WRITERS)
def cancel(request: StaffRequest, maintenance: str) -> Response:
    """Cancels the maintenance, or ends it now if it has begun."""
    if not _is_over(request, maintenance):
        with request.form.sending():
            request.status.call(CANCEL_MAINTENANCE, maintenance, **read_notify(request.form))
            request.announce("status-page")
            return request.redirect(_address(maintenance), request.locale.text("cancelled"))
    return show(request, maintenance)


@SCREEN.post("/maintenance/{maintenance}/restore", *WRITERS)
def restore(request: StaffRequest, maintenance: str) -> Response:
    """Undoes the cancellation or early end of the maintenance."""
    with request.form.sending():
        request.status.call(RESTORE_MAINTENANCE, maintenance, body=read_notify(request.form))
        request.announce("status-page")
        return request.redirect(_address(maintenance), request.locale.text("restored"))
    return show(request, maintenance)


@SCREEN.post("/maintenance/{maintenance}/review", Role.OPERATIONS)
def review(request: StaffRequest, maintenance: str) -> Response:
    """Excludes the time that lost its notice under an earlier release, or lets its downtime stand."""
    with request.form.sending():
        request.status.call(REVIEW_MAINTENANCE, maintenance, exclude="exclude" in request.form.values)
        request.announce("status-page")
        return request.redirect(_address(maintenance), request.locale.text("saved"))
    return show(request, maintenance)


@SCREEN.post("/maintenance/{maintenance}/cost", *WRITERS, is_routine=True)
def show_cost(request: StaffRequest, maintenance: str) -> Response:
    """Renders the part of the form that says what the typed times would cost."""
    plan = _read_plan(request, request.status.call(GET_MAINTENANCE, maintenance))
    times = {name: plan[name] for name in _TIMES}
    if None in times.values() or times["ends_at"] <= times["starts_at"]:
        return Response()
    return request.render("maintenance_cost.html", 200, cost=_read_cost(request, maintenance, **times))


def _read_cost(request: RequestContext, maintenance: str, **times: Any) -> MaintenanceCost | None:
    with ignore_refusal(503):  # the status service is still reading the journal
        return request.status.call(GET_MAINTENANCE_COST, maintenance, **times)
    return None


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
        is_over=maintenance is not None and maintenance.phase in _OVER and not maintenance.awaits_recovery,
        cost=_read_cost(request, maintenance.maintenance) if maintenance and maintenance.lost_ms else None,
        starts_at=local_moment(starts_at, request.zone)[:16],  # to the minute
        ends_at=local_moment(ends_at, request.zone)[:16],
    )


def _read_plan(request: RequestContext, stored: MaintenanceResponse | None = None) -> dict[str, Any]:
    form = request.form
    # The fields have no seconds, so an untouched time must not be read back from them.
    kept = {name: getattr(stored, name) for name in _TIMES if stored and form.is_unchanged(name)}
    starts_at, ends_at = (
        parse_instant(kept[name]) if name in kept else form.moment(name, request.zone) for name in _TIMES
    )
    if starts_at is not None and ends_at is not None and len(kept) < len(_TIMES):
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
