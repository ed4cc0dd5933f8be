"""The webhooks to which the status service posts announcements and alerts, and the log of their
deliveries."""

from __future__ import annotations

import re
from types import NoneType
from typing import Literal

from garant.choices import AlertKind, Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText

WebhookFormat = Literal["json", "slack", "teams"]
URL_MOST = 2_000


def is_workflow_url(url: str) -> bool:
    """Whether `url` is the trigger URL of a Microsoft workflow. Only the path is checked, as hosts vary."""
    return re.search(r"/workflows/[^/]+/triggers/[^/]+/paths/invoke", url) is not None


def lacks_signature(url: str) -> bool:
    """Whether `url` is a Microsoft workflow URL that lacks the secret `sig`, which is needed to call it."""
    return is_workflow_url(url) and not re.search(r"[?&]sig=[^&]", url)


def hide_signature(url: str) -> str:
    """Returns `url` with its query replaced by "..." if the query contains the secret parameter `sig`."""
    return re.sub(r"\?.*\bsig\b.*", "?...", url)


class WebhookResponse(Answer):
    hook: str
    url: str = Field(description="The webhook's URL, without its secret query string if the format is teams")
    components: list[str] | None = Field(
        description="The status page components whose announcements the webhook receives, or null for all "
        "components"
    )
    created_at: TimeText
    stopped: str | None = Field(
        description="Why the service has stopped posting to the webhook, or null if it has not. A test call "
        "resumes posting"
    )
    waiting: int = Field(description="The number of calls that still have to be delivered to the webhook")
    given_up: int = Field(
        description="The number of calls in the last 30 days that were abandoned, because the webhook did "
        "not accept them within a day"
    )
    announcements: bool = Field(
        default=True, description="Whether the webhook receives the status page's announcements"
    )
    alerts: list[AlertKind] | None = Field(
        default=None,
        description="The kinds of staff alerts that the webhook receives, or null if it receives none",
    )
    format: WebhookFormat = "json"
    language: Language = Field(
        default="en", description="The language of the messages, unless `format` is json"
    )
    warning: str | None = Field(default=None, description="Why the webhook is probably set up wrongly")


class AddedWebhookResponse(WebhookResponse):
    secret: str = Field(
        description="The secret for verifying the signatures of calls (Standard Webhooks). It is shown "
        "again only if the request is repeated with the same Idempotency-Key"
    )


class WebhookCallResponse(Answer):
    call: str = Field(description="The id of the call, which is sent in the header webhook-id")
    announcement: str = Field(
        description="The id of the announcement that was posted, such as change/... It is the same for all "
        "webhooks"
    )
    created_at: TimeText
    state: str = Field(description="waiting, delivered or given up")
    attempts: int
    next_attempt_at: TimeText | None
    ended_at: TimeText | None
    reason: str


class WebhookWithCallsResponse(WebhookResponse):
    calls: list[WebhookCallResponse] = Field(description="The webhook's latest 50 calls, the newest first")


class TestCallResponse(Answer):
    call: str


LIST_WEBHOOKS = Endpoint("GET", "/hooks", list[WebhookResponse])
GET_WEBHOOK = Endpoint("GET", "/hooks/{hook}", WebhookWithCallsResponse)
ADD_WEBHOOK = Endpoint("POST", "/hooks", AddedWebhookResponse)
TEST_WEBHOOK = Endpoint("POST", "/hooks/{hook}/test", TestCallResponse)
REMOVE_WEBHOOK = Endpoint("DELETE", "/hooks/{hook}", NoneType)
