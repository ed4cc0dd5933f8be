"""The credits that would follow from changes to subscriptions."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from garant.errors import OperatorError
from garant.events import Event
from services.console.staff.request import RequestContext
from shared.previews.fetch_preview import fetch_preview


def describe_credits(request: RequestContext, events: Sequence[Event]) -> dict[str, Any]:
    """Returns template values: the `credits` that `events` would cause, or an error as `credits_unknown`."""
    try:
        return {"credits": fetch_preview(request.status, request.billing, events)}
    except OperatorError as error:
        return {"credits_unknown": str(error)}
