"""Live previews of a post as visitors will see it. The status service renders the page."""

from __future__ import annotations

from typing import Any

from fastapi.responses import Response

from garant.choices import LANGUAGES
from garant.client import RequestRefused, quote_path
from garant.time import HOUR, format_instant
from services.console.screens.status_page.incidents import IMPACTS, STATUSES
from services.console.screens.status_page.screen import SCREEN, WRITERS, read_components
from services.console.staff.request import RequestContext, StaffRequest

ASSETS = "/status-page/preview"
_UNWRITTEN = "…"


@SCREEN.get("/preview/{name}")
def stylesheet(request: StaffRequest, name: str) -> Response:
    """A stylesheet or the logo of the public page."""
    found = request.status.request("GET", f"/previews/{quote_path(name)}")
    headers = {"Cache-Control": "public, max-age=31536000, immutable"}  # changed content gets a new name
    return Response(found.body, media_type=found.headers["Content-Type"], headers=headers)


@SCREEN.post("/preview/incident", *WRITERS, is_routine=True)
def preview_incident(request: StaffRequest) -> Response:
    """Previews a new incident."""
    return _render(request, "/previews/incidents", _incident(request) | {"title": _texts(request, "title")})


@SCREEN.post("/preview/incidents/{incident}", *WRITERS, is_routine=True)
def preview_update(request: StaffRequest, incident: str) -> Response:
    """Previews an incident with the update that is being typed."""
    return _render(request, f"/previews/incidents/{quote_path(incident)}", _incident(request))


@SCREEN.post("/preview/incidents/{incident}/post-mortem", *WRITERS, is_routine=True)
def preview_post_mortem(request: StaffRequest, incident: str) -> Response:
    """Previews an incident with the post-mortem that is being typed."""
    path = f"/previews/incidents/{quote_path(incident)}/post-mortem"
    return _render(request, path, {"text": _texts(request, "text")})


@SCREEN.post("/preview/maintenance", *WRITERS, is_routine=True)
def preview_maintenance(request: StaffRequest) -> Response:
    """Previews planned maintenance."""
    starts_at = request.form.moment("starts_at", request.zone) or request.now
    ends_at = request.form.moment("ends_at", request.zone) or starts_at + HOUR
    body = {
        "title": _texts(request, "title"),
        "text": _texts(request, "text"),
        "components": read_components(request.form),
        "starts_at": format_instant(starts_at),
        "ends_at": format_instant(ends_at),
    }
    return _render(
        request, "/previews/maintenance", body, maintenance=request.form.values.get("maintenance", "")
    )


def _incident(request: RequestContext) -> dict[str, Any]:
    return {
        "text": _texts(request, "text"),
        "impact": request.form.choice("impact", IMPACTS),
        "status": request.form.choice("status", STATUSES),
        "components": read_components(request.form),
    }


def _texts(request: RequestContext, name: str) -> dict[str, str]:
    """Returns the texts in the field `name` by language, or a placeholder if none is typed yet."""
    typed = {one: request.form.values.get(f"{name}-{one}", "").strip() for one in LANGUAGES}
    return {language: text for language, text in typed.items() if text} or {"en": _UNWRITTEN}


def _render(request: RequestContext, path: str, body: dict[str, Any], **more: str) -> Response:
    chosen = request.form.values.get("language")
    query = {"language": chosen if chosen in LANGUAGES else LANGUAGES[0], "assets": ASSETS, **more}
    try:
        page = request.status.request("POST", path, body, query=query).text
    except RequestRefused:
        return Response(status_code=204)  # the form is incomplete, so keep the last preview
    return request.render("preview.html", 200, page=page)
