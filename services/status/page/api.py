"""The routes that preview staff's drafts as visitors would see them. Nothing is stored."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated

from fastapi import APIRouter, Path, Query
from fastapi.responses import HTMLResponse, Response
from msgspec.structs import replace
from sqlalchemy import Engine

from garant.choices import Language
from garant.errors import NotFound, Unavailable
from garant.events import MaintenanceAnnounced
from garant.time import Instant
from services.sla.projections.measures.timeline import change_maintenance
from services.status.page.content.model import (
    Incident,
    MaintenanceText,
    PostMortem,
    Site,
    Update,
    in_every_language,
)
from services.status.page.history.maintenance import combine_parts
from services.status.page.history.projection import PageProjection
from services.status.page.history.public_terms import public_terms
from services.status.page.incidents.store import find_incident
from services.status.page.rendering.renderer import PageRenderer, asset, asset_name
from services.status.registry.terms.api import read_new_terms
from shared.database import Clock, read_transaction
from shared.profile.brand_files import brand_files
from shared.requests.status.page import NewIncident, NewMaintenance, NewPostMortem, NewUpdate
from shared.requests.status.terms import NewTerms
from shared.terms.versions import TermsVersions, publish_terms
from shared.terms.wording.locale import terms_locale
from shared.web.api import AnyId

_ID = "preview"

_Assets = Annotated[
    str,
    Query(
        pattern="^(/[a-z0-9-]+)*$",
        max_length=200,
        description="Where whoever shows the page has its stylesheet",
    ),
]


def preview_routes(
    engine: Engine, projection: PageProjection, site: Callable[[], Site | None], clock: Clock
) -> APIRouter:
    """Builds the preview routes. `site` returns the latest status page, or None if there is none yet."""
    routes = APIRouter(tags=["previews"])

    def render(template: str, language: Language, assets: str, **content: object) -> Response:
        if (page := site()) is None:
            raise Unavailable("Events are still being read; try again soon.")
        shown = replace(page, url=assets)  # links begin with `url`
        return HTMLResponse(PageRenderer().page(shown, language, template, None, has_times=False, **content))

    @routes.post("/previews/incidents", response_class=HTMLResponse)
    def preview_incident(new: NewIncident, language: Language, assets: _Assets = "") -> Response:
        """The page that `POST /incidents` would make."""
        at = new.at or clock()
        update = Update(_ID, at, new.status, in_every_language(new.text))
        resolved_at = at if new.status == "resolved" else None
        title = in_every_language(new.title)
        incident = Incident(_ID, title, new.impact, new.components, at, resolved_at, (update,))
        return render("incident.html", language, assets, incident=incident)

    @routes.post(
        "/previews/incidents/{incident}",
        response_class=HTMLResponse,
    )
    def preview_update(incident: AnyId, new: NewUpdate, language: Language, assets: _Assets = "") -> Response:
        """Previews the incident's page with this update added."""
        with read_transaction(engine) as connection:
            found = find_incident(connection, incident)
        at, status = new.at or clock(), new.status or found.updates[0].status
        updated = replace(
            found.with_components(new.components),
            impact=new.impact or found.impact,
            resolved_at=(found.resolved_at or at) if status == "resolved" else None,
            updates=(Update(_ID, at, status, in_every_language(new.text)), *found.updates),
        )
        return render("incident.html", language, assets, incident=updated)

    @routes.post("/previews/incidents/{incident}/post-mortem", response_class=HTMLResponse)
    def preview_post_mortem(
        incident: AnyId, new: NewPostMortem, language: Language, assets: _Assets = ""
    ) -> Response:
        """Previews the incident's page with this post-mortem."""
        with read_transaction(engine) as connection:
            found = find_incident(connection, incident)
        times = (found.post_mortem.at, clock()) if found.post_mortem else (clock(), None)
        written = PostMortem(in_every_language(new.text), *times)
        return render("incident.html", language, assets, incident=replace(found, post_mortem=written))

    @routes.post("/previews/maintenance", response_class=HTMLResponse)
    def preview_maintenance(
        new: NewMaintenance, language: Language, assets: _Assets = "", maintenance: str = ""
    ) -> Response:
        """What `POST /maintenance` would add to the page, or what a change of `maintenance` would show."""
        now, state = clock(), projection.state
        event = MaintenanceAnnounced("", _ID, Instant(new.starts_at), Instant(new.ends_at), Instant(now))
        known = [one.timeline.maintenance.get(maintenance) for one in [*state.targets.values()]]
        parts = [change_maintenance(one, event) for one in known if one] or [change_maintenance(None, event)]
        text = MaintenanceText(new.title, new.text, now)
        window = combine_parts(_ID, parts, new.components, now, now, state.terms, text)
        return render("maintenance.html", language, assets, work=window)

    @routes.post("/previews/terms", response_class=HTMLResponse)
    def preview_terms(new: NewTerms, language: Language, assets: _Assets = "", plan: str = "") -> Response:
        """Previews the SLA page as of the terms' first day. `plan` selects a plan, even a non-public one."""
        event = read_new_terms(new)
        if plan and plan not in event.terms.plans:
            raise NotFound(f"the terms have no plan {plan}")
        versions = TermsVersions()
        publish_terms(versions, event, clock())
        default = page.brand.default_language(projection.config.language) if (page := site()) else language
        document = public_terms(versions.accepted, [plan] if plan else [], default)[-1]
        shown = {"document": document, "version": document.versions[0], "today": event.effective_on}
        wording = terms_locale(language)
        return render("sla.html", language, assets, wording=wording, offered=[], is_dated=False, **shown)

    @routes.get("/previews/{name}")
    def stylesheet(name: Annotated[str, Path(max_length=100)]) -> Response:
        """Returns a stylesheet or logo that the previews link to."""
        for file in brand_files(page.brand).values() if (page := site()) else ():
            if file.name == name:
                return Response(file.content, media_type=file.media_type)
        if name != asset_name("style.css"):
            raise NotFound(f"no file {name}")
        return Response(asset("style.css"), media_type="text/css")

    return routes
