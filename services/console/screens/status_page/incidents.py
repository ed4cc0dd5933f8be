"""Incidents: write about a new one, update and resolve it."""

from __future__ import annotations

from fastapi.responses import Response

from garant.client import quote_path
from garant.client.status.incidents import GET_INCIDENT, OPEN_INCIDENT, UPDATE_INCIDENT
from garant.client.status.page import GET_PAGE
from services.console.pages.forms import name_choices
from services.console.screens.status_page.screen import (
    SCREEN,
    TEXT_MOST,
    TITLE_MOST,
    WRITERS,
    Chosen,
    form_values,
    pick,
    read_components,
    read_texts,
)
from services.console.staff.request import RequestContext, StaffRequest

IMPACTS = ("minor", "major", "critical", "none")
STATUSES = ("investigating", "identified", "monitoring", "resolved")


@SCREEN.get("/incidents/new")
def begin(request: StaffRequest, component: Chosen = ()) -> Response:
    """An empty form, in which each `component` is ticked."""
    return request.render(
        "new_incident.html",
        **form_values(request, request.status.call(GET_PAGE)),
        chosen=component,
        impacts=name_choices(request.locale, "impact", IMPACTS),
        statuses=name_choices(request.locale, "status", STATUSES),
    )


@SCREEN.post("/incidents/new", *WRITERS)
def open_incident(request: StaffRequest) -> Response:
    """Puts a new incident on the page, and has its subscribers notified."""
    form = request.form
    body = {
        "title": read_texts(form, "title", TITLE_MOST),
        "text": read_texts(form, "text", TEXT_MOST),
        "impact": form.choice("impact", IMPACTS),
        "status": form.choice("status", STATUSES),
        "components": read_components(form),
    }
    if not form.errors:
        with form.sending():
            opened = request.status.call(OPEN_INCIDENT, body=body, key=form.key)
            request.announce("status-page", opened.incident)
            return request.redirect(_address(opened.incident), request.locale.text("published"))
    return begin(request)


@SCREEN.get("/incidents/{incident}")
def show(request: StaffRequest, incident: str) -> Response:
    """An incident with its updates, and a form for the next one."""
    details = request.status.call(GET_INCIDENT, incident)
    return request.render(
        "incident.html",
        **form_values(request, request.status.call(GET_PAGE)),
        incident=details,
        title=pick(request, details.title),
        texts={one.update: pick(request, one.text) for one in details.updates},
        address=_address(incident),
        chosen=() if request.form.values else details.components,
        impacts=name_choices(request.locale, "impact", IMPACTS),
        statuses=name_choices(request.locale, "status", STATUSES),
    )


@SCREEN.post("/incidents/{incident}", *WRITERS)
def update(request: StaffRequest, incident: str) -> Response:
    """Adds an update; `then` may say that it resolves the incident."""
    form = request.form
    resolves = form.values.get("then") == "resolve"
    status = "resolved" if resolves else form.choice("status", STATUSES)
    body = {
        "text": read_texts(form, "text", TEXT_MOST),
        "status": None if status == form.values.get("status_before") else status,  # it stays as it is
        "impact": form.choice("impact", IMPACTS),
        "components": read_components(form),
    }
    if not form.errors and not _was_updated_meanwhile(request, incident):
        with form.sending():
            request.status.call(UPDATE_INCIDENT, incident, body=body, key=form.key)
            request.announce("status-page", incident)
            return request.redirect(_address(incident), request.locale.text("published"))
    return show(request, incident)


def _was_updated_meanwhile(request: RequestContext, incident: str) -> bool:
    """Whether a colleague has written since the person opened the page. The text then stays, to be read again
    beside what is new."""
    latest = request.status.call(GET_INCIDENT, incident).updates[0]
    seen = request.form.values.get("seen", "")
    if seen in ("", latest.update) or latest.author == request.person.id:
        return False
    who = request.who_and_when(latest.author, latest.at)
    request.form.errors[""] = request.locale.text("updated_meanwhile", **who)
    return True


def _address(incident: str) -> str:
    return f"/status-page/incidents/{quote_path(incident)}"
