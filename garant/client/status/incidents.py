"""Incidents on the status page, and their updates."""

from __future__ import annotations

from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText

Impact = Literal["none", "minor", "major", "critical"]
Status = Literal["investigating", "identified", "monitoring", "resolved"]


class UpdateResponse(Answer):
    update: str
    at: TimeText
    status: Status
    text: dict[Language, str]
    author: str | None = Field(
        description="The staff id of the person who wrote the update, or null for a program. The status "
        "page does not show the author"
    )


class IncidentResponse(Answer):
    incident: str
    title: dict[Language, str]
    impact: Impact
    status: Status
    components: list[str]
    opened_at: TimeText
    resolved_at: TimeText | None = Field(
        description="When the incident was resolved, or null if it is still open"
    )
    updates: list[UpdateResponse] = Field(description="The incident's updates, the newest first")
    url: str = Field(description="The URL of the incident on the status page")


LIST_INCIDENTS = Endpoint("GET", "/incidents", list[IncidentResponse])
GET_INCIDENT = Endpoint("GET", "/incidents/{incident}", IncidentResponse)
OPEN_INCIDENT = Endpoint("POST", "/incidents", IncidentResponse)
UPDATE_INCIDENT = Endpoint("POST", "/incidents/{incident}/updates", IncidentResponse)
