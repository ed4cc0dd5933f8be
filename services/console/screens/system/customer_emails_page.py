"""The page that switches the emails with statements and about credits on and off."""

from __future__ import annotations

from typing import Any

from fastapi.responses import Response

from services.console.staff.request import RequestContext, StaffRequest
from shared.contracts.client import RequestRefused

_KINDS = ("statements", "credits")


def read_switches(request: RequestContext) -> dict[str, Any] | None:
    """None where billing is away, or of a release without these emails."""
    try:
        switches: dict[str, Any] = request.billing.get("/customer-emails")
    except RequestRefused:
        return None
    return switches


def show_customer_emails(request: StaffRequest) -> Response:
    return request.render("customer_emails.html", switches=request.billing.get("/customer-emails"))


def save_customer_emails(request: StaffRequest) -> Response:
    request.billing.put("/customer-emails", {kind: kind in request.form.values for kind in _KINDS})
    return request.redirect("/system", request.locale.text("emails_saved"))
