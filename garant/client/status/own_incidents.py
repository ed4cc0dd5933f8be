"""Incidents and maintenance as one customer may see them in the portal: in one language, with only that
customer's targets, and without authors."""

from __future__ import annotations

from garant.client.answer import Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.status.figures import Figures
from garant.client.status.incidents import Impact, IncidentOutage, Status


class OwnPost(Figures):
    text: str
    at: Time
    edited_at: Time | None


class OwnUpdate(OwnPost):
    status: Status


class OwnIncident(Figures):
    incident: str
    title: str
    impact: Impact
    opened_at: Time
    resolved_at: Time | None
    edited_at: Time | None = Field(description="When the title was last edited")
    targets: dict[str, str] = Field(description="The names of the customer's affected targets, by id")
    outages: list[IncidentOutage] = Field(description="The outages of the customer's targets, oldest first")
    updates: list[OwnUpdate] = Field(
        description="The updates, the newest first. A list of incidents has only the newest"
    )
    post_mortem: OwnPost | None = Field(description="The post-mortem in Markdown; null in an incident list")
    recovered: dict[str, str] = Field(
        default={}, description="The entries of `targets` that have recovered while the incident is open"
    )


class OwnMaintenance(Figures):
    title: str = Field(description="The title, or empty if only the time was announced")
    text: str
    starts_at: Time
    ends_at: Time
    targets: dict[str, str] = Field(description="The names of the customer's affected targets, by id")
    overrunning: bool = Field(default=False, description="Whether a target is still down after the end")


class OwnIncidents(Figures):
    incidents: list[OwnIncident] = Field(description="The customer's incidents, the newest first")
    maintenance: list[OwnMaintenance] = Field(description="Ongoing and upcoming maintenance, earliest first")
    planned_down: list[str] = Field(default=[], description="The targets that are down only for maintenance")


LIST_OWN_INCIDENTS = Endpoint("GET", "/portal/accounts/{account}/incidents", OwnIncidents)
GET_OWN_INCIDENT = Endpoint("GET", "/portal/accounts/{account}/incidents/{incident}", OwnIncident)
