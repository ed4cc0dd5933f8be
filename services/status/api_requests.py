"""What staff send to the HTTP API about incidents, maintenance and webhooks. Each field is checked."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    ValidationInfo,
    WithJsonSchema,
    field_validator,
)

from services.status.site.model import Impact, Status
from services.status.subscribers.webhook_addresses import URL_MOST
from services.status.subscribers.webhook_options import WebhookFormat
from shared.alerts.kinds import AlertKind
from shared.locales.locale import Language
from shared.time import parse_instant

TITLE_LENGTH, TEXT_LENGTH = 300, 20_000


def _check_instant(value: Any) -> int:
    if not isinstance(value, str):
        raise ValueError("an instant is text, such as 2026-11-01T08:00:00.000Z (UTC)")
    return parse_instant(value)


def _check_texts(texts: dict[Language, str]) -> dict[Language, str]:
    texts = {language: text.replace("\r\n", "\n").strip() for language, text in texts.items()}
    if not texts or not all(texts.values()):
        raise ValueError('write it in at least one language, such as {"fr": "..."}, and leave out empty ones')
    if any(len(text) > TEXT_LENGTH for text in texts.values()):
        raise ValueError(f"a text has at most {TEXT_LENGTH:,} characters")
    if any(not (one.isprintable() or one in "\n\t") for text in texts.values() for one in text):
        raise ValueError("write plain text, without control characters")
    return texts


def _check_title(title: dict[Language, str]) -> dict[Language, str]:
    if any(len(text) > TITLE_LENGTH or not text.isprintable() for text in title.values()):
        raise ValueError(f"write it in one line of at most {TITLE_LENGTH} characters")
    return title


Texts = Annotated[dict[Language, str], AfterValidator(_check_texts)]
Title = Annotated[Texts, AfterValidator(_check_title)]
Components = Annotated[
    tuple[str, ...], Field(max_length=1_000), AfterValidator(lambda ids: tuple(dict.fromkeys(ids)))
]
InstantText = Annotated[
    int,
    BeforeValidator(_check_instant),
    WithJsonSchema({"type": "string", "format": "date-time", "examples": ["2026-11-01T08:00:00.000Z"]}),
]


class _Request(BaseModel):
    model_config = ConfigDict(extra="forbid")


class NewIncident(_Request):
    title: Title
    text: Texts
    impact: Impact
    components: Components = ()
    status: Status = "investigating"
    at: InstantText | None = Field(default=None, description="When it began; by default now")


class NewUpdate(_Request):
    """What is left out stays as it is."""

    text: Texts
    status: Status | None = None
    impact: Impact | None = None
    components: Components | None = None
    at: InstantText | None = Field(default=None, description="By default now")


class MaintenancePlan(_Request):
    """What is done, and when."""

    title: Title
    text: Texts = Field(description="What is done, and what visitors will notice of it")
    starts_at: InstantText
    ends_at: InstantText

    @field_validator("ends_at")
    @classmethod
    def _check_end(cls, ends_at: int, info: ValidationInfo) -> int:
        if ends_at <= info.data.get("starts_at", 0):
            raise ValueError("it must end after it begins")
        return ends_at


class NewMaintenance(MaintenancePlan):
    components: Components = Field(description="Public ids of what may be interrupted, at least one")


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
    format: WebhookFormat = Field(default="json", description="slack: for Slack and Mattermost")
    language: Language | None = Field(default=None, description="Of the format slack; left out: the page's")
