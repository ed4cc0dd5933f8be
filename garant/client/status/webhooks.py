"""The webhooks to which the status service posts announcements and alerts, and the log of their
deliveries."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.choices import AlertKind, Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText

WebhookFormat = Literal["json", "slack"]
URL_MOST = 2_000


class WebhookResponse(Answer):
    hook: str
    url: str
    components: list[str] | None = Field(description="null: all")
    created_at: TimeText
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


class WebhookCallResponse(Answer):
    call: str = Field(description="The header webhook-id")
    announcement: str = Field(description="What was posted, such as change/...; the same for all webhooks")
    created_at: TimeText
    state: str = Field(description="waiting, delivered or given up")
    attempts: int
    next_attempt_at: TimeText | None
    ended_at: TimeText | None
    reason: str


class WebhookWithCallsResponse(WebhookResponse):
    calls: list[WebhookCallResponse] = Field(description="The latest 50, the newest first")


class TestCallResponse(Answer):
    call: str


LIST_WEBHOOKS = Endpoint("GET", "/hooks", list[WebhookResponse])
GET_WEBHOOK = Endpoint("GET", "/hooks/{hook}", WebhookWithCallsResponse)
ADD_WEBHOOK = Endpoint("POST", "/hooks", AddedWebhookResponse)
TEST_WEBHOOK = Endpoint("POST", "/hooks/{hook}/test", TestCallResponse)
REMOVE_WEBHOOK = Endpoint("DELETE", "/hooks/{hook}", NoneType)
