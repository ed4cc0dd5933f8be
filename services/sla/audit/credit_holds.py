"""What a preview of credits needs from billing: that it has published its subscriptions, and which credits
its daily limits would hold."""

from __future__ import annotations

import time

from msgspec.structs import replace

from services.sla.audit.credit_preview import CreditPreview
from shared.api_client import ServiceClient
from shared.errors import OperatorError
from shared.money import format_amount

_ROUTE = "/credit-limits/preview"
_WAIT_S = 30.0


def wait_for_subscriptions(billing: ServiceClient, wait_s: float = _WAIT_S) -> int | None:
    """Waits until billing has published what it knows of subscriptions: a preview only sees what is on Kafka.
    Returns how many events are still missing, and None where billing cannot be asked."""
    deadline = time.monotonic() + wait_s
    try:
        while True:
            missing = int(billing.post(_ROUTE, {"revisions": []})["unpublished_events"])
            if not missing or time.monotonic() >= deadline:
                return missing
            time.sleep(0.2)
    except OperatorError:
        return None


def mark_held(billing: ServiceClient, preview: CreditPreview) -> CreditPreview:
    """Returns the preview with the credits marked that billing would hold today. Where billing cannot be
    asked, `knows_holds` stays False."""
    revisions = [
        [each.account, each.credit, each.currency, format_amount(each.amount)] for each in preview.revisions
    ]
    try:
        held = set(billing.post(_ROUTE, {"revisions": revisions})["held"]) if revisions else set()
    except OperatorError:
        return preview
    # A credit that needs a claim uses up the limits when it is booked, but is held only from its claim on.
    changes = [replace(one, held=one.credit in held and not one.needs_claim) for one in preview.changes]
    return replace(preview, changes=changes, knows_holds=True)
