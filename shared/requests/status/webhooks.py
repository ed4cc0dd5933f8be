"""The request that adds a webhook."""

from __future__ import annotations

from typing import Annotated

from pydantic import BaseModel, Field, ValidationInfo, field_validator

from garant.choices import AlertKind, Language
from garant.client.status.webhooks import URL_MOST, WebhookFormat, lacks_signature


class NewWebhook(BaseModel):
    url: str = Field(max_length=URL_MOST, description="https://..., of a public address")
    components: list[Annotated[str, Field(max_length=40)]] | None = Field(
        default=None, min_length=1, max_length=1_000, description="Public ids; left out: all"
    )
    alerts: list[AlertKind] = Field(
        default=[], description="The alerts to staff that it gets: not for customers"
    )
    announcements: bool | None = Field(
        default=None,
        description="Whether it gets the page's; left out: unless it has `alerts` and no `components`",
    )
    format: WebhookFormat = Field(
        default="json",
        description="slack: for Slack and Mattermost. teams: for Microsoft Teams",
    )
    language: Language | None = Field(default=None, description="Of chat messages; left out: the page's")

    @field_validator("format")
    @classmethod
    def _check_signature(cls, format: WebhookFormat, info: ValidationInfo) -> WebhookFormat:
        if format == "teams" and lacks_signature(info.data.get("url", "")):
            raise ValueError(
                'teams needs a URL with sig=. In the workflow, set "Who can trigger the flow?" to "Anyone", '
                "and copy the whole URL again"
            )
        return format
