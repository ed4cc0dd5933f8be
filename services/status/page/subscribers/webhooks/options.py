"""A webhook's options: which announcements and alerts it receives, and their format and language."""

from __future__ import annotations

from msgspec import Struct

from garant.choices import AlertKind, Language
from garant.client.status.webhooks import WebhookFormat


class WebhookOptions(Struct, frozen=True):
    """What a webhook receives, and in which format. By default it gets only public announcements, because it
    may belong to a customer. `language` applies to chat messages."""

    announcements: bool = True
    alerts: tuple[AlertKind, ...] | None = None
    format: WebhookFormat = "json"
    language: Language = "en"


PUBLIC_JSON = WebhookOptions()
