"""Who a customer is: the company, and the address that its invoices go to."""

from __future__ import annotations

from functools import partial
from typing import Any

from fastapi.responses import Response

from services.console.access.people import Role
from services.console.screens.customers.screen import LANGUAGE_CHOICES, SCREEN, address_of
from services.console.staff.request import RequestContext, StaffRequest
from shared.contracts.client import RequestRefused, quote_path
from shared.user_input.countries import country_names

_REQUIRED = ("name",)
_OPTIONAL = ("street", "building_number", "postal_code", "town", "vat_number", "reference", "language")
_LONGEST = {"building_number": 16, "postal_code": 16, "town": 35, "vat_number": 30}
"""What has less room on a QR-bill than the usual 70 characters."""
_EXPLAINED = ("vat_number", "email")
"""What has a text of its own for a value that billing refuses."""


def read_address(request: RequestContext, account: str) -> dict[str, Any] | None:
    """The billing details of a customer; None where there are none yet."""
    try:
        details: dict[str, Any] = request.billing.get(_path(account))
        return details
    except RequestRefused as refusal:
        if refusal.status != 404:
            raise
        return None


@SCREEN.get("/{account}/address")
def show_address(request: StaffRequest, account: str) -> Response:
    """The form with the billing details."""
    return _render_form(request, account, None)


@SCREEN.get("/{account}/address/vat")
def show_vat(request: StaffRequest, country: str = "") -> Response:
    """The part of the form that says which VAT follows from the country."""
    return request.render("vat.html", vat=describe_vat(request, country))


def describe_vat(request: RequestContext, country: str) -> str:
    """Which VAT a customer in this country is charged; "" where billing cannot say."""
    name = country_names(request.locale.language).get(country)
    try:
        found = (
            request.call_all({"vat": partial(request.billing.get, "/vat", country=country)}) if name else {}
        )
    except RequestRefused:  # the seller's details have a mistake, which Today names
        return ""
    if not found.get("vat"):
        return ""
    if (percent := found["vat"]["percent"]) is None:
        return request.locale.text("vat_none")
    message = "vat_abroad" if percent == "0" else "vat_charged"
    return request.locale.text(message, country=name, percent=request.locale.percent(percent))


def _render_form(request: RequestContext, account: str, country: str | None, printed: str = "") -> Response:
    """`country` is the one that was sent, and `printed` what PDFs make of a script that they lack."""
    empty = dict.fromkeys((*_REQUIRED, *_OPTIONAL, "email"), "") | {"country": "CH"}
    details, text = read_address(request, account) or empty, request.locale.text
    if country:
        request.form.values = {**request.form.values, "country": country}
    return request.render(
        "address.html",
        account=account,
        details=details,
        printed=printed,
        language_choices=[("", text("language_of_subscription")), *LANGUAGE_CHOICES],
        countries=[("", "–"), *country_names(request.locale.language).items()],
        vat=describe_vat(request, request.form.values.get("country", details["country"])),
    )


@SCREEN.post("/{account}/address", Role.BILLING)
def save_address(request: StaffRequest, account: str) -> Response:
    """Saves the billing details. Invoices that were issued stay as they are."""
    form = request.form
    body: dict[str, Any] = {
        name: form.line(name, _LONGEST.get(name, 70), required=name in _REQUIRED)
        for name in (*_REQUIRED, *_OPTIONAL)
    }
    body |= {"country": form.country("country"), "email": _read_email(request)}
    if not form.errors:
        with form.sending():
            try:
                stored = request.billing.put(_path(account), {**body, "language": body["language"] or None})
                request.announce("subscriptions", account)
                if printed := ", ".join(stored.get("printed_as", {}).values()):
                    return _render_form(request, account, body["country"], printed)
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


def _path(account: str) -> str:
    return f"/customers/{quote_path(account)}"
