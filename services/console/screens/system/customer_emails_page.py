"""The page where staff switch two kinds of emails to customers on or off: statements and credit notices."""

from __future__ import annotations

from fastapi.responses import Response

from garant.client.billing.customer_emails import GET_CUSTOMER_EMAILS, SWITCH_CUSTOMER_EMAILS
from services.console.staff.request import StaffRequest

_KINDS = ("statements", "credits")


def show_customer_emails(request: StaffRequest) -> Response:
    return request.render("customer_emails.html", switches=request.billing.call(GET_CUSTOMER_EMAILS))


def save_customer_emails(request: StaffRequest) -> Response:
    request.billing.call(SWITCH_CUSTOMER_EMAILS, body={kind: kind in request.form.values for kind in _KINDS})
    return request.redirect("/system", request.locale.text("emails_saved"))
