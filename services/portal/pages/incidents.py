"""An incident as a customer may see it. The status service decides whether it concerns the customer."""

from __future__ import annotations

from datetime import date

from fastapi import APIRouter
from fastapi.responses import Response

from garant.client.status.account_month import AccountMonth, Outage
from garant.client.status.own_incidents import GET_OWN_INCIDENT, LIST_OWN_INCIDENTS, OwnIncident, OwnIncidents
from garant.time import parse_instant
from services.portal.customer_request import CustomerContext, CustomerRequest
from services.portal.pages.tickets import ask_status
from shared.calendar import day_start, next_month
from shared.web.markdown import render_markdown

ROUTES = APIRouter()


@ROUTES.get("/incidents/{incident}")
def show_incident(request: CustomerRequest, incident: str) -> Response:
    found = request.status.call(
        GET_OWN_INCIDENT, *request.own_ids(incident), language=request.locale.language
    )
    return request.render("incident.html", incident=found, markdown=render_markdown)


def read_incidents(request: CustomerContext, month: date, figures: AccountMonth) -> OwnIncidents | None:
    """Returns the incidents during a month and during its outages, which may extend into other months.
    Returns None if the status service is unreachable."""
    times = [day_start(month, figures.zone), day_start(next_month(month), figures.zone)]
    outages = (outage for subscription in figures.subscriptions for outage in subscription.outages)
    times += [at for outage in outages for at in (outage.starts_at, outage.ends_at)]
    query = {"since": min(times), "until": max(times), "language": request.locale.language}
    return request.unless_away(lambda: ask_status(request, LIST_OWN_INCIDENTS, **query))


def explains(incident: OwnIncident, outage: Outage) -> bool:
    """Whether the incident explains `outage`: it has an outage of the same target at an overlapping time."""
    return any(
        part.target in outage.targets
        and parse_instant(part.starts_at) < outage.ends_at
        and (part.ends_at is None or outage.starts_at < parse_instant(part.ends_at))
        for part in incident.outages
    )
