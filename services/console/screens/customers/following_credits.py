"""The credits that would follow from changes to subscriptions."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from garant.errors import OperatorError
from garant.events import Event
from services.audit.previews.credit_preview import preview_credits
from services.console.staff.request import RequestContext
from shared.kafka.wait import wait_for_broker
from shared.previews.fetch_preview import mark_held
from shared.settings import KafkaSettings


def describe_credits(request: RequestContext, events: Sequence[Event]) -> dict[str, Any]:
    """Returns template values: the `credits` that `events` would cause, or an error as `credits_unknown`."""
    kafka: KafkaSettings = request.request.app.state.kafka
    try:
        wait_for_broker(kafka.model_copy(update={"wait_s": 0.0}))
        return {"credits": mark_held(request.billing, preview_credits(kafka, events))}
    except OperatorError as error:
        return {"credits_unknown": str(error)}
