"""The form for a customer's billing details: the company, and the address that its invoices go to."""

from __future__ import annotations

from typing import Any

from fastapi.responses import Response

from garant.choices import Role
from garant.client import RequestRefused
from garant.client.billing.customers import GET_CUSTOMER, GET_VAT_RATE, PUT_CUSTOMER, Customer
from garant.client.billing.seller import SALES_TAX
from services.console.screens.customers.screen import (
    LANGUAGE_CHOICES,
    SCREEN,
    address_of,
    comes_from_stripe,
    unless_missing,
)
from services.console.staff.request import RequestContext, StaffRequest
from shared.user_input.countries import country_names

_EXPLAINED = ("vat_number", "email")
"""The fields that have their own error message when billing refuses their value."""


def read_address(request: RequestContext, account: str) -> Customer | None:
    """The billing details of a customer, or None if there are none yet."""
    return unless_missing(lambda: request.billing.call(GET_CUSTOMER, account))


@SCREEN.get("/{account}/address")
def show_address(request: StaffRequest, account: str) -> Response:
    """The form with the billing details."""
    return _render_form(request, account, None)


@SCREEN.get("/{account}/address/vat")
def show_vat(request: StaffRequest, country: str = "") -> Response:
    """The part of the form that says which VAT follows from the country."""
    return request.render("vat.html", vat=describe_vat(request, country))


def describe_vat(request: RequestContext, country: str, *, has_number: bool = False) -> str:
    """Describes the VAT for a customer in `country`. Returns "" if Garant does not invoice or cannot tell."""
    name = country_names(request.locale.language).get(country) if request.uses("invoicing") else None
    try:
        rate = request.start(lambda: request.billing.call(GET_VAT_RATE, country=country))() if name else None
    except RequestRefused:  # the seller's details are invalid, which the Today page reports
        return ""
    if rate is None:
        return ""
    if (percent := rate.percent) is None:
        return request.locale.text("vat_none")
    abroad = "vat_business_abroad" if has_number else "vat_abroad"
    message = abroad if percent == "0" else "vat_charged"
    return request.locale.text(message, country=name, percent=request.locale.percent(percent))


def _render_form(request: RequestContext, account: str, country: str | None, printed: str = "") -> Response:
    """Renders the billing details form. `country` is the submitted country, if any. If the details have
    characters that PDFs cannot print, `printed` is the text that will be printed instead."""
    details, text = read_address(request, account), request.locale.text
    details = details or Customer.model_construct(name="", country=request.region.country or "CH")
    if country:
        request.form.values = {**request.form.values, "country": country}
    return request.render(
        "address.html",
        from_stripe=comes_from_stripe(request, account),
        account=account,
        details=details,
        printed=printed,
        home=request.region.country,
        has_vat=request.region.country not in SALES_TAX,
        language_choices=[("", text("language_of_subscription")), *LANGUAGE_CHOICES],
        countries=[("", "–"), *country_names(request.locale.language).items()],
        vat=describe_vat(
            request, request.form.values.get("country", details.country), has_number=bool(details.vat_number)
        ),
    )


@SCREEN.post("/{account}/address", Role.BILLING)
def save_address(request: StaffRequest, account: str) -> Response:
    """Saves the billing details. Invoices that were issued stay as they are."""
    form = request.form
    schema = Customer.model_json_schema()
    body: dict[str, Any] = {
        name: form.line(name, field.get("maxLength", 70), required=name in schema["required"])
        for name, field in schema["properties"].items()
        if name not in ("country", "email")
    }
    body |= {"country": form.country("country"), "email": _read_email(request)}
    if not form.errors:
        with form.sending():
            try:
                stored = request.billing.call(
                    PUT_CUSTOMER, account, body={**body, "language": body["language"] or None}
                )
                request.announce("subscriptions")
                if printed := ", ".join(stored.printed_as.values()):
                    form.values = {}  # further edits start from what was saved
                    return _render_form(request, account, None, printed)
                return request.redirect(address_of(account), request.locale.text("address_saved"))
            except RequestRefused as refusal:
                if not refusal.fields:
                    raise
                for name in refusal.fields:
                    form.refuse(name, f"wrong_{name}" if name in _EXPLAINED else "cannot_be_on_invoice")
    return _render_form(request, account, body["country"])


def _read_email(request: RequestContext) -> str:
    found = request.form.addresses("email", required=False) or []
    if len(found) > 1:
        request.form.refuse("email", "one_email_only")
    return found[0].address if found else ""
