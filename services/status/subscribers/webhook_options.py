"""What a webhook gets, and in which form."""

from __future__ import annotations

from msgspec import Struct

from garant.choices import AlertKind
from garant.client.status.webhooks import WebhookFormat
from shared.locales.locale import Language


class WebhookOptions(Struct, frozen=True):
    """By default only what is public: a webhook may be a customer's. `language` is that of chat messages."""

    announcements: bool = True
    alerts: tuple[AlertKind, ...] | None = None
    format: WebhookFormat = "json"
    language: Language = "en"


PUBLIC_JSON = WebhookOptions()
