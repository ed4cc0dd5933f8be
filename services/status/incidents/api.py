"""The routes that open, update and list incidents."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Annotated

from fastapi import APIRouter, Path, Query, Response
from msgspec.structs import asdict
from sqlalchemy import Engine

from garant.client.status.incidents import IncidentResponse
from garant.time import DAY
from services.status.incidents.store import (
    find_incident,
    incidents_since,
    open_incident,
    read_authors,
    update_incident,
)
from services.status.site.api import PublicIds
from services.status.site.config import PageConfig
from services.status.site.model import Incident
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.status.page import NewIncident, NewUpdate
from shared.web.api import IdempotencyKey

IncidentId = Annotated[str, Path(pattern=r"^[a-z0-9]{1,40}$")]


def incident_routes(
    engine: Engine, clock: Clock, page: Callable[[], PageConfig], public_ids: PublicIds
) -> APIRouter:
    routes = APIRouter(tags=["incidents"])
    page_url = f"{page().url}/{page().language}"

    @routes.post("/incidents", status_code=201)
    def open_(new: NewIncident, response: Response, key: IdempotencyKey = None) -> IncidentResponse:
        """Opens an incident; it is on the page a second later."""
        with write_transaction(engine) as connection:
            incident, is_new = open_incident(connection, new, public_ids(new.components), clock, key)
            authors = read_authors(connection, [incident])
        response.status_code = 201 if is_new else 200
        return incident_response(incident, authors, page_url)

    @routes.post("/incidents/{incident}/updates", status_code=201)
    def update(
        incident: IncidentId, new: NewUpdate, response: Response, key: IdempotencyKey = None
    ) -> IncidentResponse:
        """Adds an update. The status resolved ends the incident, any other opens a resolved one again."""
        with write_transaction(engine) as connection:
            found, is_new = update_incident(connection, incident, new, public_ids(new.components), clock, key)
            authors = read_authors(connection, [found])
        response.status_code = 201 if is_new else 200
        return incident_response(found, authors, page_url)

    @routes.get("/incidents")
    def list_(open: bool = False, days: Annotated[int, Query(ge=1, le=3_650)] = 90) -> list[IncidentResponse]:
        """The incidents of the last `days` and all that are open, the newest first. `open`: only these."""
        with read_transaction(engine) as connection:
            found = incidents_since(connection, clock() - days * DAY)
            listed = [one for one in found if not open or one.resolved_at is None]
            authors = read_authors(connection, listed)
        return [incident_response(one, authors, page_url) for one in listed]

    @routes.get("/incidents/{incident}")
    def show(incident: IncidentId) -> IncidentResponse:
        """An incident with all its updates."""
        with read_transaction(engine) as connection:
            found = find_incident(connection, incident)
            return incident_response(found, read_authors(connection, [found]), page_url)

    return routes


def incident_response(
    incident: Incident, authors: Mapping[str, str | None], page_url: str
) -> IncidentResponse:
    """`authors` by the ids of updates; `page_url` is the page in the language in which people read it by
    default."""
    updates = [asdict(one) | {"update": one.id, "author": authors[one.id]} for one in incident.updates]
    fields = {"incident": incident.id, "status": incident.updates[0].status, "updates": updates}
    url = f"{page_url}/incidents/{incident.id}/"
    return IncidentResponse.model_validate(asdict(incident) | fields | {"url": url})
