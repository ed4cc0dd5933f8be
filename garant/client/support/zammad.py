"""Support's answer to a webhook from Zammad."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint


class DeliveryResult(Answer):
    """What a delivery changed."""

    ticket: str | None
    events: list[str] = Field(description="The names of the events that were recorded, in order")
    reason: str
    warnings: list[str] = Field(default=[], description="What was not understood, and what to change")


DELIVER_ZAMMAD_WEBHOOK = Endpoint("POST", "/zammad", DeliveryResult)
