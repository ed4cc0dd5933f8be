"""The support service's response to a webhook call from Zammad."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint


class DeliveryResult(Answer):
    """The result of processing one webhook call from Zammad: the affected ticket, and the events that were
    recorded."""

    ticket: str | None
    events: list[str] = Field(description="The names of the events that were recorded, in order")
    reason: str
    warnings: list[str] = Field(
        default=[],
        description="The parts of Zammad's call that support could not interpret, each with advice on what "
        "to change",
    )


DELIVER_ZAMMAD_WEBHOOK = Endpoint("POST", "/zammad", DeliveryResult)
