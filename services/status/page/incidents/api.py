"""The routes that open, update, edit, withdraw and list incidents."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Annotated, Any

from fastapi import APIRouter, Path, Query, Response
from msgspec.structs import asdict
from sqlalchemy import Engine

from garant.client.status.incidents import IncidentResponse
from garant.errors import InvalidRequest
from garant.time import DAY
from services.status.page.content.api import PublicIds, describe_components
from services.status.page.content.config import PageConfig
from services.status.page.content.model import Incident
from services.status.page.incidents.store import (
    all_incidents_since,
    choose_outage,
    edit_title,
    edit_update,
    find_incident,
    keep_scope,
    open_incident,
    read_authors,
    set_withdrawal,
    update_incident,
    write_post_mortem,
)
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.status.page import (
    ChosenOutage,
    EditedTitle,
    EditedUpdate,
    NewIncident,
    NewPostMortem,
    NewUpdate,
)
from shared.web.api import IdempotencyKey
from shared.web.markdown import UnrenderableText, render_whole

IncidentId = Annotated[str, Path(pattern=r"^[a-z0-9]{1,40}$")]


def incident_routes(
    engine: Engine,
    clock: Clock,
    page: Callable[[], PageConfig],
    public_ids: PublicIds,
    check_targets: Callable[[Collection[str]], None] = lambda _: None,
    removed: Callable[[], Mapping[str, int]] = dict,
) -> APIRouter:
    """The staff's routes for incidents. `check_targets` raises an error if a target is unknown, and
    `removed` returns when staff removed which target (ms)."""
    routes = APIRouter(tags=["incidents"])
    page_url = f"{page().url}/{page().language}"

    def apply(change: Callable[..., Incident], *arguments: Any) -> IncidentResponse:
        with write_transaction(engine) as connection:
            changed = change(connection, *arguments)
            return incident_response(changed, read_authors(connection, [changed]), page_url)

    @routes.post("/incidents", status_code=201)
    def open_(new: NewIncident, response: Response, key: IdempotencyKey = None) -> IncidentResponse:
        """Opens an incident; it is on the page a second later, unless it is private."""
        check_targets([*new.targets, *(outage.target for outage in new.outages)])
        with write_transaction(engine) as connection:
            incident, is_new = open_incident(connection, new, public_ids(new.components), clock, key)
            incident = keep_scope(connection, incident.id, page(), removed())
            authors = read_authors(connection, [incident])
        response.status_code = 201 if is_new else 200
        return incident_response(incident, authors, page_url)

    @routes.post("/incidents/{incident}/updates", status_code=201)
    def update(
        incident: IncidentId, new: NewUpdate, response: Response, key: IdempotencyKey = None
    ) -> IncidentResponse:
        """Adds an update. The status `resolved` ends the incident, and any other status reopens it."""
        check_targets(new.targets or ())
        with write_transaction(engine) as connection:
            found, is_new = update_incident(connection, incident, new, public_ids(new.components), clock, key)
            found = keep_scope(connection, incident, page(), removed())
            authors = read_authors(connection, [found])
        response.status_code = 201 if is_new else 200
        return incident_response(found, authors, page_url)

    @routes.patch("/incidents/{incident}")
    def retitle(incident: IncidentId, new: EditedTitle) -> IncidentResponse:
        """Edits the title. Readers see that it was edited, and nobody is notified."""
        return apply(edit_title, incident, new.title, clock())

    @routes.patch("/incidents/{incident}/updates/{update}")
    def reword(incident: IncidentId, update: IncidentId, new: EditedUpdate) -> IncidentResponse:
        """Edits the text of an update. Readers see that it was edited, and nobody is notified."""
        return apply(edit_update, incident, update, new.text, clock())

    @routes.post("/incidents/{incident}/withdrawal")
    def withdraw(incident: IncidentId) -> IncidentResponse:
        """Takes the incident off the page, the feeds and the portal. Measured outages and credits stay."""
        return apply(set_withdrawal, incident, clock())

    @routes.delete("/incidents/{incident}/withdrawal")
    def reinstate(incident: IncidentId) -> IncidentResponse:
        """Shows a withdrawn incident again."""
        return apply(set_withdrawal, incident, None)

    @routes.put("/incidents/{incident}/post-mortem")
    def put_post_mortem(incident: IncidentId, new: NewPostMortem) -> IncidentResponse:
        """Publishes the incident's post-mortem, or edits it. A text that cannot be shown whole is refused."""
        for language, text in new.text.items():
            try:
                render_whole(text)
            except UnrenderableText as error:
                raise InvalidRequest(f"The post-mortem ({language}) was not saved. {error}") from None
        return apply(write_post_mortem, incident, new, clock)

    @routes.post("/incidents/{incident}/outages")
    def choose(incident: IncidentId, outage: ChosenOutage) -> IncidentResponse:
        """Adds a measured outage to the incident, or removes it. Figures and credits are not affected."""
        check_targets([outage.target])
        return apply(choose_outage, incident, outage, clock())

    @routes.get("/incidents")
    def list_(
        open: bool = False,
        days: Annotated[int, Query(ge=1, le=3_650)] = 90,
        withdrawn: bool = False,
        private: bool = False,
    ) -> list[IncidentResponse]:
        """All open incidents and those of the last `days`, newest first. `open` lists only open ones.
        `withdrawn` and `private` also list withdrawn and private incidents, which the public must not see."""
        with read_transaction(engine) as connection:
            found = all_incidents_since(connection, clock() - days * DAY)
            shown = (one for one in found if withdrawn or one.withdrawn_at is None)
            listed = [
                one
                for one in shown
                if (private or not one.is_private) and (not open or one.resolved_at is None)
            ]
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
    """Builds the API's response for an incident. `authors` is keyed by update id. `page_url` is the status
    page's URL in its default language."""
    updates = [asdict(one) | {"update": one.id, "author": authors[one.id]} for one in incident.updates]
    fields = {"incident": incident.id, "status": incident.updates[0].status, "updates": updates}
    details = {"component_details": describe_components(incident.scope)}
    url = "" if incident.is_private else f"{page_url}/incidents/{incident.id}/"
    return IncidentResponse.model_validate(asdict(incident) | fields | details | {"url": url})
