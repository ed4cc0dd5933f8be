"""Records that a customer has asked for a credit."""

from __future__ import annotations

from datetime import date
from typing import Any

from garant.client.billing.credits import CLAIM_CREDIT
from services.console.screens.credits.screen import read_reason
from services.console.staff.request import RequestContext


def read_claim(request: RequestContext, first_day: date | None, last_day: str | None) -> dict[str, Any]:
    """Reads the form's claim. It must not predate `first_day`. A claim after `last_day` needs a reason."""
    form = request.form
    asked_on, reason = form.day("asked_on"), read_reason(form, "reason", required=False)
    if asked_on and asked_on > request.today:
        form.refuse("asked_on", "claim_in_future")
    elif asked_on and first_day and asked_on < first_day:
        form.refuse("asked_on", "claim_too_early", day=request.locale.short_day(first_day))
    elif asked_on and last_day and asked_on > date.fromisoformat(last_day) and not reason:
        form.refuse("reason", "claim_is_late", day=request.locale.short_day(date.fromisoformat(last_day)))
    reference = form.line("claim_reference", 200, required=False)
    return {"asked_on": str(asked_on), "reference": reference or None, "reason": reason or None}


def send_claim(request: RequestContext, subscription: str, credit: str, claim: dict[str, Any]) -> None:
    """Sends the claim to billing, which records it. Raises RequestRefused."""
    body = {"claim": f"console-{request.form.key}", "credit": credit, "author": request.person.id, **claim}
    request.billing.call(CLAIM_CREDIT, subscription, body=body)
    request.announce("credits")
