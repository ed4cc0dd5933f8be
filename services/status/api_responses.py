"""What the HTTP API for staff answers."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated

from msgspec.structs import asdict
from pydantic import BaseModel, BeforeValidator, Field

from services.status.site.model import Impact, Incident, Status
from services.status.subscribers.webhook_options import WebhookFormat
from shared.alerts.kinds import AlertKind
from shared.locales.locale import Language
from shared.time import format_instant

Time = Annotated[str, BeforeValidator(lambda at: format_instant(at) if isinstance(at, int) else at)]
"""An instant (ms), written as text."""


class ComponentResponse(BaseModel):
    component: str
    name: dict[Language, str]


class PageResponse(BaseModel):
    url: str = Field(description="Where people read it, empty where that is not configured")
    language: Language = Field(description="In which people read it by default")
    components: list[ComponentResponse]


class UpdateResponse(BaseModel):
    update: str
    at: Time
    status: Status
    text: dict[Language, str]
    author: str | None = Field(description="Staff id; null: a program. The page does not show it")


class IncidentResponse(BaseModel):
    incident: str
    title: dict[Language, str]
    impact: Impact
    status: Status
    components: list[str]
    opened_at: Time
    resolved_at: Time | None = Field(description="null: it is still open")
    updates: list[UpdateResponse] = Field(description="The newest first")
    url: str = Field(description="Where people read it")


class WebhookResponse(BaseModel):
    hook: str
    url: str
    components: list[str] | None = Field(description="null: all")
    created_at: Time
    stopped: str | None = Field(description="Why nothing is posted any more; a test starts it again")
    waiting: int = Field(description="Calls still to be posted")
    given_up: int = Field(description="Calls of the last 30 days that nobody accepted within a day")
    announcements: bool = Field(default=True, description="Whether it gets the page's")
    alerts: list[AlertKind] | None = Field(
        default=None, description="Those to staff that it gets; null: none"
    )
    format: WebhookFormat = "json"
    language: Language = Field(default="en", description="Of the format slack")


class AddedWebhookResponse(WebhookResponse):
    secret: str = Field(
        description="Verifies signatures (Standard Webhooks); shown again only for the same Idempotency-Key"
    )


class WebhookCallResponse(BaseModel):
    call: str = Field(description="The header webhook-id")
    announcement: str = Field(description="What was posted, such as change/...; the same for all webhooks")
    created_at: Time
    state: str = Field(description="waiting, delivered or given up")
    attempts: int
    next_attempt_at: Time | None
    ended_at: Time | None
    reason: str


class WebhookWithCallsResponse(WebhookResponse):
    calls: list[WebhookCallResponse] = Field(description="The latest 50, the newest first")


class TestCallResponse(BaseModel):
    call: str


def incident_response(
    incident: Incident, authors: Mapping[str, str | None], page_url: str
) -> IncidentResponse:
    """`authors` by the ids of updates; `page_url` is the page in the language in which people read it by
    default."""
    updates = [asdict(one) | {"update": one.id, "author": authors[one.id]} for one in incident.updates]
    fields = {"incident": incident.id, "status": incident.updates[0].status, "updates": updates}
    url = f"{page_url}/incidents/{incident.id}/"
    return IncidentResponse.model_validate(asdict(incident) | fields | {"url": url})
